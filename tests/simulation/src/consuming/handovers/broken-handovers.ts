import type { BrokenConsumer } from '../planted-bug.ts';

const byKey = 'consumer/src/work/by-key.ts';
const groupLoop = 'consumer/src/group-loop.ts';
const handlerLimit = 'consumer/src/middleware/handler-limit.ts';
const handovers = { rule: 'H5', mode: 'handovers', seedsMax: 600 } as const;

/** Each of these bugs was in a release. */
export const brokenHandovers: readonly BrokenConsumer[] = [
  {
    ...handovers,
    name: 'a heartbeat during an eager drain causes another rebalance',
    property: 'a quiet group stops rebalancing',
    patches: [
      { file: groupLoop, find: 'this.#isRejoinDue = false;', replace: '' },
      {
        file: groupLoop,
        find: 'async #join(): Promise<void> {',
        replace: 'async #join() { this.#isRejoinDue = false;',
      },
    ],
  },
  {
    ...handovers,
    name: 'a drain starts a busy key’s events until it times out',
    property: 'a record key runs in one handler at a time',
    patches: [{ file: byKey, find: 'this.#pace.hasTimeFor(', replace: 'true || this.#pace.hasTimeFor(' }],
  },
  {
    ...handovers,
    name: 'a drain starts the queued events that a seek has skipped',
    property: 'no event before a seek’s position starts',
    patches: [{ file: byKey, find: '!pass.isCounted || ', replace: "partition.state !== 'ending' || " }],
  },
  {
    ...handovers,
    name: 'a seek starts a partition before its stored offset is read',
    property: 'the group catches up',
    patches: [{ file: 'consumer/src/start/seeker.ts', find: '!awaitsStore(this.#deps, partition)', replace: 'true' }],
  },
  {
    ...handovers,
    name: 'an event that was paused during a drain waits for ever',
    property: 'the group catches up',
    patches: [
      { file: handlerLimit, find: 'partition.isPaused && partition.isActive', replace: 'partition.isPaused' },
      { file: 'consumer/src/partition/partition.ts', find: 'this.#pass.cancel();\n    this.wake();', replace: '' },
    ],
  },
  {
    ...handovers,
    name: 'a drain waits for a slot until it times out',
    property: 'a drain ends in time',
    patches: [{ file: handlerLimit, find: ', delivery.isStillWanted', replace: '' }],
  },
];
