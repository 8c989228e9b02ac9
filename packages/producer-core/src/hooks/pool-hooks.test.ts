import { expect, test, vi } from 'vitest';
import { createProducerPool } from '../pool/producer-pool.ts';
import { createProducer } from '../producer/create-producer.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';
import type { ProducerHooks } from './hooks.ts';

const newHooks = () => ({ onProducerStarted: vi.fn() });
const startsOf = (...all: ReturnType<typeof newHooks>[]) => all.map((each) => each.onProducerStarted.mock.calls.length);

async function create(hooks?: ProducerHooks) {
  await Promise.resolve();
  return createProducer({ transport: new ScriptedTransport(), hooks, logger() {} });
}

test('pools that start at once each give their hooks to their own producer', async () => {
  const [first, second] = [newHooks(), newHooks()];
  await using one = createProducerPool({ create, hooks: first });
  await using other = createProducerPool({ create, hooks: second });
  const [, , alone] = await Promise.all([one.start(), other.start(), create()]);
  await alone.close();
  expect(startsOf(first, second)).toEqual([1, 1]);
});

test('a producer with hooks of its own gets only those', async () => {
  const [shared, ofPool, own] = [newHooks(), newHooks(), newHooks()];
  await using same = createProducerPool({ create: () => create(shared), hooks: shared });
  await using different = createProducerPool({ create: () => create(own), hooks: ofPool });
  await Promise.all([same.start(), different.start()]);
  expect(startsOf(shared, ofPool, own)).toEqual([1, 0, 1]);
});

test('work that outlives a pool’s create does not get its hooks', async () => {
  const hooks = newHooks();
  const started = Promise.withResolvers<void>();
  let later!: ReturnType<typeof create>;
  await using pool = createProducerPool({
    hooks,
    create() {
      later = started.promise.then(() => create());
      return create();
    },
  });
  started.resolve(await pool.start());
  await (await later).close();
  expect(startsOf(hooks)).toEqual([1]);
});
