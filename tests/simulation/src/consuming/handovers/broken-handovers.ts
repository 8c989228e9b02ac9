import type { BrokenConsumer } from '../planted-bug.ts';

const byKey = 'consumer/src/work/by-key.ts';
const groupLoop = 'consumer/src/group-loop.ts';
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
    name: 'a commit forgets what has finished after its offset',
    property: 'a graceful handover repeats no event',
    patches: [{ file: byKey, find: 'finishedAhead.open = this.#open;', replace: ';' }],
  },
  {
    ...handovers,
    name: 'a seek starts a partition before its stored offset is read',
    property: 'the group catches up',
    patches: [{ file: 'consumer/src/start/seeker.ts', find: '!awaitsStore(this.#deps, partition)', replace: 'true' }],
  },
];
