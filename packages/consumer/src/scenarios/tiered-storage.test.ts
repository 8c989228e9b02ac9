import { expect, test } from 'vitest';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';
import { recordBytesIn, tapFetches } from '../testkit/tap-fetches.testkit.ts';

test.each([
  [120, 500, 0],
  [120, 10, 1],
  [900, 2_000, 0],
])('H7: remote reads of %i ms finish with fetchMaxWaitMs %i', async (readMs, fetchMaxWaitMs, interruptedMax) => {
  const group = new SimulatedGroup(1);
  let [handled, reads, interrupted] = [0, 0, 0];
  await group.play(async () => {
    for (const value of numbers(20)) await group.send([value.padEnd(1_000)]);
    // Before Kafka 3.8, a remote read that outlasts the request's wait is discarded, and the response has no records.
    const transport = tapFetches(group.cluster.transport(), async ({ body: { maxWaitMs = 0 }, send }) => {
      const response = await send();
      if (recordBytesIn(response) === 0) return response;
      reads++;
      await group.pause(Math.min(readMs, maxWaitMs));
      if (readMs <= maxWaitMs) return response;
      interrupted++;
      const responses = response.body.responses.map((topic) => ({
        ...topic,
        partitions: topic.partitions.map((partition) => ({ ...partition, records: [] })),
      }));
      return { ...response, body: { ...response.body, responses } };
    });
    const small = { fetchAheadBytes: 4_000, maxDecompressedBytes: 4_000 };
    await group.consume({ transport, fetchMaxWaitMs, ...small, handle: () => handled++ });
    await group.pause(30_000);
  });
  expect(handled).toBe(20);
  expect(reads).toBeGreaterThan(3);
  expect(interrupted).toBeLessThanOrEqual(interruptedMax);
});
