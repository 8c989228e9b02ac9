import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { MemoryBudget } from '../partition/memory-budget.ts';
import { admittedCount, type Connections, planFetches, shortWaitMs } from './fetch-plan.ts';

const options = { fetchMaxWaitMs: 500, fetchMinBytes: 1 };
const idle: Connections = {
  responseBytes: 100_000,
  windowBytes: 200_000,
  sessionWaitMs: null,
  freeBacklogConnections: 2,
  isHandingOver: false,
};

function candidateIn(budget: MemoryBudget, brokerId = 1) {
  const account = budget.open(() => {});
  const sizes = { unreadBytes: 0, backlogBytes: 1e9, batchBytes: 0, mayProbe: false };
  return { brokerId, isInFlight: false, hasBacklog: true, servedAt: 0, account, ...sizes };
}

test('whatever the sizes, memory stays within the budget and every partition that is handled is served', async () => {
  const partition = fc.record({
    brokerId: fc.integer({ min: 1, max: 3 }),
    batchBytes: fc.integer({ min: 70, max: 60_000 }),
    handlesEvery: fc.integer({ min: 1, max: 5 }),
  });
  const property = fc.property(
    fc.array(partition, { minLength: 1, maxLength: 30 }),
    fc.integer({ min: 1, max: 1_000_000 }),
    (partitions, limitBytes) => {
      const budget = new MemoryBudget({ fetchAheadBytes: limitBytes, maxDecompressedBytes: 1 });
      const all = partitions.map(({ brokerId, batchBytes }) => ({ ...candidateIn(budget, brokerId), batchBytes }));
      let served = 0;
      for (let round = 1; round <= 6 * all.length; round++) {
        const { fetches } = planFetches(all, () => idle, budget, options);
        const heldBytes = all.reduce((sum, { account }) => sum + account.fetchedBytes, 0);
        expect(heldBytes).toBeLessThanOrEqual(limitBytes + 2 * 60_000);
        for (const { maxBytes, partitions: planned } of fetches) {
          expect(planned.length === 1 || maxBytes <= idle.responseBytes).toBe(true);
          for (const { candidate, reservedBytes } of planned) {
            candidate.unreadBytes += reservedBytes;
            candidate.servedAt = ++served;
          }
        }
        for (const [index, each] of all.entries()) {
          if (round % partitions[index]!.handlesEvery !== 0) continue;
          budget.change(each.account, -each.unreadBytes);
          each.unreadBytes = 0;
        }
      }
      expect(all.filter(({ servedAt }) => servedAt === 0)).toEqual([]);
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 100 });
});

test('a backlog request lists only what its response can hold, the longest unserved first', () => {
  const budget = new MemoryBudget({ fetchAheadBytes: 64_000_000, maxDecompressedBytes: 1 });
  const all = Array.from({ length: 10_000 }, (_, index) => ({
    ...candidateIn(budget),
    backlogBytes: 20_000,
    batchBytes: 20_000,
    servedAt: -index,
  }));
  const { fetches } = planFetches(all, () => idle, budget, options);
  expect(fetches.map(({ partitions }) => partitions.map(({ candidate }) => -candidate.servedAt))).toEqual([
    [9_999, 9_998],
    [9_997, 9_996],
  ]);
});

test.each<[string, Partial<Connections>, number, unknown[]]>([
  ['long-polls in the session', {}, 1, [['session', 500]]],
  ['keeps the session short while another is about to join', { isHandingOver: true }, 1, [['session', shortWaitMs]]],
  ['is polled separately during a long poll', { sessionWaitMs: 400 }, 1, [['handover', shortWaitMs]]],
  ['waits for a poll that ends soon', { sessionWaitMs: shortWaitMs }, 1, []],
  ['waits if the application prefers large responses', { sessionWaitMs: 400 }, 1_000, []],
])('a partition that is caught up %s', (_, connections, fetchMinBytes, expected) => {
  const budget = new MemoryBudget({ fetchAheadBytes: 1_000_000, maxDecompressedBytes: 1 });
  const candidates = [{ ...candidateIn(budget), hasBacklog: false }];
  const { fetches } = planFetches(candidates, () => ({ ...idle, ...connections }), budget, {
    ...options,
    fetchMinBytes,
  });
  expect(fetches.map(({ kind, maxWaitMs }) => [kind, maxWaitMs])).toEqual(expected);
});

test('an oversized batch is admitted only for a partition with nothing else, while the pool has room', () => {
  const budget = new MemoryBudget({ fetchAheadBytes: 1_000, maxDecompressedBytes: 1 });
  const [first, second, third] = [0, 1, 2].map(() => budget.open(() => {}));
  expect(admittedCount([5_000, 10], first!, 0, budget)).toBe(1);
  budget.change(first!, 5_000);
  expect([first!, second!].map((account) => admittedCount([5_000], account, 0, budget))).toEqual([0, 1]);
  budget.change(second!, 5_000);
  expect([admittedCount([5_000], third!, 0, budget), admittedCount([20, 20, 20], third!, 0, budget)]).toEqual([0, 2]);
});
