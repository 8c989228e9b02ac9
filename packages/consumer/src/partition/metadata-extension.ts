export { withoutExtension } from './commit-metadata.ts';
