export { type HeldKey, type HeldKeys, heldKeyFinder, heldKeysIn, limitedTo } from './commit-metadata.ts';
