import { causesOf, fieldOf } from '@sendonce/foundation';

/**
 * Makes an error cheap to keep during a wait. Until its stack has been read, V8 keeps the function and the receiver of each frame, and
 * through them the handler's whole run.
 */
export function releaseFrames(error: unknown): void {
  for (const each of [error, ...causesOf(error)]) fieldOf(each, 'stack');
}
