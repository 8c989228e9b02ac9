/**
 * An event that survives V8's young collections is copied twice, and makes full collections more frequent. A `WeakRef` cannot show that,
 * since only a full collection clears it. So each event gets a large array, and the tests measure how much of those the heap keeps.
 */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../src/index.ts';
import { useStores } from './stores.testkit.ts';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as (options?: { readonly type: 'minor' }) => void;

const start = useStores();
const [events, ballastBytes] = [100, 100_000];
const orders = defineTopic('orders', { events: { placed: z.object({ channel: z.string().default('web') }) } });
const addBallast = (value: unknown): void =>
  void Object.assign(value as object, { ballast: Array(ballastBytes / 8).fill(0.5) });

/** The share of the ballast that survives a young collection. A first run of `work` compiles the code, which also takes heap. */
async function survivingShare(work: () => unknown): Promise<number> {
  await work();
  collect();
  const before = getHeapStatistics().used_heap_size;
  await work();
  collect({ type: 'minor' });
  return (getHeapStatistics().used_heap_size - before) / (events * ballastBytes);
}

it('a young collection frees a typed event whose schema has filled in a default', async () => {
  const share = await survivingShare(() => {
    for (let count = 0; count < events; count++) addBallast(orders.event('placed', {}).value);
  });
  expect(share).toBeLessThan(0.5);
});

it('a young collection frees the value of an event whose transaction has committed', async () => {
  const { sendonce, idle } = await start('Postgres');
  await sendonce.consume({ groupId: 'billing', topics: [orders], handle: ({ value }) => addBallast(value) });
  const share = await survivingShare(async () => {
    await sendonce.publish(Array.from({ length: events }, (_, at) => orders.event('placed', {}, { key: `${at}` })));
    await idle();
  });
  expect(share).toBeLessThan(0.5);
});
