import type { Patch } from '../patched-sources.ts';

/** A path with a fault where two parts meet. */
export interface BrokenPath {
  readonly name: string;
  readonly patches: readonly Patch[];
  /** What the audit must report. */
  readonly finding: RegExp;
}

const handlerCall = 'consumer-dedup/src/job/handler-call.ts';
const runCalls = 'client/src/calls/run-calls.ts';
const delayedWrites = 'outbox/src/postgres/delayed-writes.ts';

export const brokenPaths: readonly BrokenPath[] = [
  {
    name: 'a move to a retry topic runs the producer’s idempotencyKey function',
    finding: /^(lost booking|dead-lettered)/,
    patches: [{ file: 'consumer/src/failure/move.ts', find: '.map(forwarded)', replace: '' }],
  },
  {
    name: 'publish gives a random key in a handler',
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
    patches: [{ file: handlerCall, find: 'this.#sourceOf(group)', replace: 'Buffer.from(positionOf(group.message))' }],
  },
  {
    name: 'a branch of a failed Promise.all can publish',
    finding: /^repeated payout/,
    patches: [{ file: 'client/src/publishing/leftovers.ts', find: 'return refuse(run)', replace: 'return work()' }],
  },
  {
    name: 'a key is derived from a trace header',
    finding: /^repeated payout/,
    patches: [{ file: 'outbox/src/model/derived-key.ts', find: 'traceHeader.test(name)', replace: 'false' }],
  },
  {
    name: 'the client stores no offsets by default',
    finding: /^lost (booking|payout)/,
    patches: [{ file: 'client/src/consuming/consume.ts', find: 'dedup.commitOffsets ??', replace: 'false &&' }],
  },
  {
    name: 'concurrency turns stored offsets off',
    finding: /^lost (booking|payout)/,
    patches: [{ file: 'client/src/consuming/consume.ts', find: "'checkpointKeys' in store", replace: 'false' }],
  },
  {
    name: 'publish sends directly to Kafka, whatever becomes of the transaction',
    finding: /^unexpected booking/,
    patches: [
      {
        file: 'client/src/publishing/publisher.ts',
        find: 'await takenDuringCall(',
        replace: 'if (transaction) void Run.own(() => this.#producer.sendBatch(records)); else await takenDuringCall(',
      },
    ],
  },
  {
    name: 'an event that waits for the COMMIT survives the rollback of its savepoint',
    finding: /^unexpected (booking|payout)/,
    patches: [{ file: 'postgres/src/session/pending-writes.ts', find: "action === 'rollback to'", replace: 'false' }],
  },
  {
    name: 'the events of a transaction are written in reverse',
    finding: /^reordered/,
    patches: [{ file: 'postgres/src/session/pending-writes.ts', find: 'added.reverse()', replace: 'added' }],
  },
  {
    name: 'the relay sends a row without its key',
    finding: /^repeated (booking|payout)/,
    patches: [{ file: 'outbox/src/postgres/stored-rows.ts', find: 'decodeHeaders(packed.slice(at))', replace: '[]' }],
  },
  {
    name: 'the relay keeps its cursor after a failover, which assigns the same IDs again',
    finding: /^lost (booking|payout)/,
    patches: [{ file: 'outbox/src/relay/row-forwarder.ts', find: 'this.buffer.rewind();', replace: '' }],
  },
  {
    name: 'the relay sends the newest row first',
    finding: /^reordered/,
    patches: [
      { file: 'outbox/src/postgres/table.ts', find: '(a, b) => a.id - b.id', replace: '(a, b) => b.id - a.id' },
    ],
  },
  {
    name: 'a call gets a random key',
    finding: /^repeated charge/,
    patches: [
      { file: 'client/src/calls/call-sender.ts', find: '= run.keyOf(call.name)', replace: '= crypto.randomUUID()' },
    ],
  },
  {
    name: 'a call ignores its recorded result',
    finding: /^repeated call/,
    patches: [{ file: runCalls, find: 'this.#known?.history.replay(call.name)', replace: 'null' }],
  },
  {
    name: 'a delay loses its whole seconds',
    finding: /^early/,
    patches: [{ file: delayedWrites, find: 'COALESCE(delay, epoch) / 1000', replace: '0' }],
  },
  {
    name: 'cancel reports success and leaves the event',
    finding: /^unexpected payout: reminder/,
    patches: [
      { file: delayedWrites, find: 'AS (DELETE', replace: 'AS (SELECT' },
      { file: delayedWrites, find: ' RETURNING 1)', replace: ')' },
    ],
  },
];
