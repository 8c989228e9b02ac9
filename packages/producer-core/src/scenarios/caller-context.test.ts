import { AsyncLocalStorage } from 'node:async_hooks';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createProducer, createProducerPool, createTransactionPool, type ProducerRecord } from '../index.ts';
import { createSimulatedRuntime } from '../testing/index.ts';
import { bench } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';
import { CoordinatedTransport } from '../transaction/scripted-coordinator.testkit.ts';

const tenants = ['a', 'b', 'c'];
const eachInItsOwn = tenants.map((tenant) => [tenant, tenant]);
const logger = { info: () => {}, warn: () => {} };

/** Each tenant makes a call in its own async context. `note` keeps a record's value with the context that is active. */
function callers() {
  const storage = new AsyncLocalStorage<string>();
  onTestFinished(() => storage.disable());
  const seen: unknown[][] = [];
  return {
    seen,
    note: ({ value }: ProducerRecord): undefined => void seen.push([value, storage.getStore()]),
    callAll: (call: (record: ProducerRecord) => unknown): Promise<unknown> =>
      Promise.all(tenants.map((value) => storage.run(value, () => call({ topic: 'payments', value })))),
  };
}

function responding(): ScriptedTransport {
  const transport = new ScriptedTransport();
  transport.onProduce = (request) => request.respond();
  return transport;
}

describe('C17: AsyncLocalStorage context', () => {
  test.each(['send', 'sendBatch', 'partitionFor'] as const)(
    'after pool.%s() has waited for a producer, application callbacks (onRecord, partitioner) run in the caller’s context',
    async (method) => {
      const { seen, note, callAll } = callers();
      const runtime = createSimulatedRuntime({ seed: 1 });
      const observing =
        method === 'partitionFor'
          ? { partitioner: (record: ProducerRecord) => note(record) ?? 0 }
          : { hooks: { onRecord: note } };
      const create = () => createProducer({ transport: responding(), runtime, logger, ...observing });
      const pool = createProducerPool({ runtime, create });
      await runtime.runUntilSettled(
        callAll((record) => (method === 'sendBatch' ? pool.sendBatch([record]) : pool[method](record))),
      );
      await runtime.runUntilSettled(pool.close());
      expect(seen).toEqual(eachInItsOwn);
    },
  );

  test.each(['send', 'enqueue'] as const)(
    'after producer.%s() has waited for metadata, the partitioner runs in the caller’s context',
    async (method) => {
      const { seen, note, callAll } = callers();
      const { producer, runtime } = await bench({ partitioner: (record) => note(record) ?? 0 }, responding());
      await runtime.runUntilSettled(Promise.all([callAll((record) => producer[method](record)), producer.flush()]));
      expect(seen).toEqual(eachInItsOwn);
    },
  );

  test('after pool.transaction() has waited for a free producer, the transaction’s callback runs in the caller’s context', async () => {
    const { seen, note, callAll } = callers();
    const runtime = createSimulatedRuntime({ seed: 1 });
    const create = (transactionalId: string) =>
      createProducer({ transport: new CoordinatedTransport(1), runtime, transactionalId, logger });
    const pool = await runtime.runUntilSettled(
      createTransactionPool({ transactionalIdPrefix: 'billing', size: 1, runtime, create }),
    );
    await runtime.runUntilSettled(callAll((record) => pool.transaction((tx) => note(record) ?? tx.send(record))));
    await runtime.runUntilSettled(pool.close());
    expect(seen).toEqual(eachInItsOwn);
  });
});
