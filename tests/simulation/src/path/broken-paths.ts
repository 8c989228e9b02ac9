import type { Patch } from '../patched-sources.ts';

/** A path with a fault where two parts meet. */
export interface BrokenPath {
  readonly name: string;
  readonly patches: readonly Patch[];
  /** What the audit must report. */
  readonly finding: RegExp;
}

const handlerCall = 'consumer-dedup/src/run/handler-call.ts';

export const brokenPaths: readonly BrokenPath[] = [
  {
    name: 'a move to a retry topic runs the producer’s idempotencyKey function',
    finding: /^(lost booking|dead-lettered)/,
    patches: [{ file: 'consumer/src/failure/move.ts', find: '.map(forwarded)', replace: '' }],
  },
  {
    name: 'outbox.add gives a random key in a handler',
    finding: /^repeated payout/,
    patches: [{ file: 'outbox/src/model/record.ts', find: 'defaultKey?.(each) ?? ', replace: '' }],
  },
  {
    name: 'the records of one message share a key',
    finding: /^lost payout/,
    patches: [{ file: handlerCall, find: 'uuidOf(series + count)', replace: 'uuidOf(series)' }],
  },
  {
    name: 'the key is derived from where the message was read, which a retry topic changes',
    finding: /^repeated payout/,
    patches: [{ file: handlerCall, find: "group.key.toString('base64')", replace: 'positionOf(group.message)' }],
  },
];
