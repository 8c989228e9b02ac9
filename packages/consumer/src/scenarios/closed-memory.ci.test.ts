import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { describe, expect, test } from 'vitest';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';
import { tapFetches } from '../testkit/tap-fetches.testkit.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

type Handle = () => Promise<void>;

const modes: Record<string, (handle: Handle) => object> = {
  handle: (handle) => ({ handle }),
  concurrency: (handle) => ({ handle, concurrency: 2 }),
  holdKeys: (handle) => ({ handle, holdKeys: true }),
  dedup: (handle) => ({ handle, dedup: createDeduplicator({ store: memoryStore(), namespace: 'ledger' }) }),
  handleBatch: (handle) => ({ maxBatchMessages: 5, handleBatch: handle }),
};

describe.each(Object.entries(modes))('with %s, a closed consumer that is still referenced', (_, optionsOf) => {
  test.each(['a backlog', 'a failing handler', 'an outage'])('keeps no records after %s', async (situation) => {
    const group = new SimulatedGroup(1);
    const fetched: WeakRef<ArrayBufferLike>[] = [];
    const transport = tapFetches(group.cluster.transport(), async ({ send }) => {
      const response = await send();
      for (const { buffer, length } of response.body.responses[0]?.partitions[0]?.records ?? [])
        if (length > 0) fetched.push(new WeakRef(buffer));
      return response;
    });
    let calls = 0;
    const handle: Handle = async () => {
      calls++;
      await group.pause(500);
      if (situation === 'a failing handler') throw new Error('The ledger refuses.');
    };
    await group.play(async () => {
      const send = (id: string) => group.send([id.padEnd(1_000)], 0, { key: 'a', headers: { 'idempotency-key': id } });
      await group.producer();
      await Promise.all(numbers(200).map(send));
      const consumer = await group.consume({ ...optionsOf(handle), transport, hooks: {} });
      await group.until(() => calls > 0);
      if (situation === 'an outage') for (const id of [1, 2, 3]) group.cluster.broker(id).kill();
      await group.until(() => calls > 3);
      await consumer.close();
    });
    const countKept = async () => {
      // A WeakRef keeps its target until the turn ends.
      await nextTurn();
      collectGarbage();
      return fetched.filter((each) => each.deref() !== undefined).length;
    };
    expect(fetched.length).toBeGreaterThan(0);
    // V8's background compiler can hold an object through one collection. What the consumer holds would outlast them all.
    await expect.poll(countKept, { timeout: 10_000 }).toBe(0);
    expect(group.consumers[0]!.health().state).toBe('closed');
  });
});
