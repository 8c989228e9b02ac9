import type { Patch } from '../patched-sources.ts';
import type { ConsumingMode } from './plan.ts';

/** A seed that found a fault. Any change can alter its run, so it is kept only while it still fails without the fix. */
export interface PinnedSeed {
  readonly name: string;
  readonly mode: ConsumingMode;
  readonly seed: number;
  readonly variant?: number;
  readonly isOnWire?: boolean;
  /** These undo the fix. */
  readonly patches: readonly Patch[];
}

const checker = 'simulation/src/consuming/watch-standstills.ts';

export const pinnedSeeds: readonly PinnedSeed[] = [
  {
    name: 'H1: an open transaction remains the cause while end offset lookups fail',
    mode: 'stalls',
    seed: 30_000_215,
    patches: [
      {
        file: 'consumer/src/progress/partition-progress.ts',
        find: 'explanation = explain({ ...facts, ...known }, false);',
        replace: ';',
      },
    ],
  },
  {
    name: 'X7: a retried offset commit does not reach a recreated topic',
    mode: 'operations',
    seed: 40_001_579,
    variant: 1,
    patches: [
      {
        file: 'producer-core/src/transaction/coordinators.ts',
        find: 'await this.#isAnyMissing(consumedTopics)',
        replace: 'false',
      },
      {
        file: 'consumer/src/attempt/transaction-queue.ts',
        find: 'await this.#requireSameTopic(partition);',
        replace: '',
      },
    ],
  },
  {
    name: 'the checker does not expect a report of a dead member whose delayed heartbeat settled the group',
    mode: 'rough',
    seed: 20_002_531,
    patches: [{ file: checker, find: 'if (isHidden)', replace: 'if (false)' }],
  },
  {
    name: 'the checker accepts idle members while a dead member’s delayed commit keeps it in a classic group',
    mode: 'operations',
    seed: 966_909_705,
    patches: [{ file: checker, find: 'isKept || report()', replace: 'report()' }],
  },
  {
    name: 'the checker accepts a slow revocation as the reason why an added partition has no owner',
    mode: 'operations',
    seed: 517_545_940,
    patches: [
      {
        file: checker,
        find: "(standstill?.cause === 'revoking' && world.plan.groupProtocol === 'classic') ||",
        replace: '',
      },
    ],
  },
  {
    name: 'the checker accepts a lag that a leader reported between the last poll and its death',
    mode: 'stalls',
    seed: 361_090_757,
    patches: [{ file: checker, find: 'Math.max(...lags, latest)', replace: 'Math.max(...lags)' }],
  },
  {
    name: 'the checker accepts a lag from a leader that every later poll found dead',
    mode: 'stalls',
    seed: 30_004_617,
    patches: [
      {
        file: checker,
        find: 'nowMs - (all[index + 1]?.atMs ?? nowMs) < freshMs',
        replace: 'nowMs - all[index].atMs <= freshMs',
      },
    ],
  },
  {
    name: 'H1: a recreated topic that matches a pattern is not reported as truncated',
    mode: 'operations',
    seed: 678_687_604,
    patches: [
      { file: 'consumer/src/cluster/cluster-view.ts', find: 'this.isFollowed(topic)', replace: 'isSubscribed' },
    ],
  },
  {
    name: 'the checker allows for the rebalance after the coordinator was unreachable',
    mode: 'rough',
    seed: 30_001_125,
    patches: [{ file: checker, find: "hasJustEnded('the group')", replace: 'false' }],
  },
  {
    name: 'the checker counts a commit on a connection that was given up as one without a response',
    mode: 'rough',
    seed: 461_833_713,
    patches: [{ file: 'simulation/src/consuming/watch-commits.ts', find: 'options.signal?.aborted', replace: 'false' }],
  },
  {
    name: 'the checker accepts a copy of a produce request that is still waiting',
    mode: 'operations',
    seed: 461_833_557,
    isOnWire: true,
    patches: [{ file: 'simulation/src/wire/arrival-monitor.ts', find: 'if (isCopy) return;', replace: '' }],
  },
  {
    name: 'the checker lets a seek pass over an event that a shared transaction has rolled back',
    mode: 'handovers',
    seed: 261_805_460,
    patches: [
      { file: 'simulation/src/consuming/handovers/ledger.ts', find: 'this.#rollsBack(transaction);', replace: ';' },
    ],
  },
  {
    name: 'further heartbeats do not pile up at a slow coordinator',
    mode: 'slow',
    seed: 16,
    patches: [{ file: 'consumer/src/group/keep-alive.ts', find: 'isDue ? gapMs : intervalMs', replace: 'intervalMs' }],
  },
  {
    name: 'H1: a heartbeat that arrives after it was given up does not swallow an assignment',
    mode: 'operations',
    seed: 637_787_853,
    patches: [{ file: 'consumer/src/group/consumer-member.ts', find: 'this.#mayBeOvertaken = true;', replace: '' }],
  },
];
