import { randomBytes } from 'node:crypto';
import { idBytes } from './value.ts';

const idsPerDraw = 512;
let drawn = '';

/** Returns a random ID for a claim. Generating random bytes takes as long as claiming a key, so they are generated for many IDs at once. */
export function newClaimId(): string {
  if (drawn.length === 0) drawn = randomBytes((idsPerDraw * idBytes * 6) / 8).toString('base64url');
  const id = drawn.slice(0, idBytes);
  drawn = drawn.slice(idBytes);
  return id;
}
