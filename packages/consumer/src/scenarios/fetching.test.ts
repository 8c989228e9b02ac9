import { expect, test } from 'vitest';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';
import { watchFetches } from '../testkit/watch-fetches.testkit.ts';

test('H7: a slow handler holds up its own partition and no other, and memory stays within its limit', async () => {
  const group = new SimulatedGroup(2);
  const large = 'x'.repeat(1_000);
  let fetchedBytes = 0;
  let handled = 0;
  await group.play(async () => {
    for (const _ of numbers(100)) await group.send(numbers(10).map(() => large));
    await group.consume({
      transport: watchFetches(group.cluster.transport(), (records) => {
        fetchedBytes += records.length;
      }),
      fetchAheadBytes: 100_000,
      handle: ({ partition }) => (partition === 0 ? new Promise(() => {}) : handled++),
    });
    await group.pause(10_000);
    // Its half of the limit, and the batch with which it was reached.
    expect(fetchedBytes).toBeGreaterThan(25_000);
    expect(fetchedBytes).toBeLessThan(50_000 + 11_000);
    await group.send(numbers(20), 1);
    await group.until(() => handled === 20);
  });
});
