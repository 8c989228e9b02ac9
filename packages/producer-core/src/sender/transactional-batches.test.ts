import { type CompressionCodec, readBatchHeader } from '@sendonce/kafka-protocol/record-batch';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import type { SentRequest } from '../testkit/scripted-transport.testkit.ts';
import { CoordinatedTransport, failureOf, run, transactionBench } from '../transaction/scripted-coordinator.testkit.ts';

const invoice = (value: string) => ({ topic: 'invoices', value });

describe('X1: when a transaction fails', () => {
  test('its batch is not bisected, since any invalid record aborts the transaction', async () => {
    const all = await transactionBench(2);
    all.transport.onProduce = (request) => request.refuse('INVALID_RECORD');
    expect(await failureOf(all, (tx) => tx.sendBatch(['a', 'b'].map(invoice)))).toBeInstanceOf(Error);
    expect(all.transport.take()).toHaveLength(1);
  });

  test('a sequence error becomes BATCH_MISSING, and each pending record fails with its own status', async () => {
    const all = await transactionBench(2);
    all.transport.onProduce = () => {};
    const tx = await all.runtime.runUntilSettled(all.producer.begin());
    const records = [
      invoice('refused'),
      { topic: 'payments', partition: 1, value: 'in flight' },
      { topic: 'missing', partition: 3, value: 'waiting' },
    ];
    const sends = records.map((record) => watch(tx.send(record)));
    await all.runtime.advance(10);
    const requests = all.transport.take();
    requests.find(({ brokerId }) => brokerId === 1)!.refuse('OUT_OF_ORDER_SEQUENCE_NUMBER');
    await all.runtime.settle();
    requests.find(({ brokerId }) => brokerId === 2)!.respond();
    const message = expect.stringMatching(/invoices-0.*OUT_OF_ORDER_SEQUENCE_NUMBER/);
    const error = { code: 'TRANSACTION_ABORTED', message, cause: { code: 'BATCH_MISSING', retriable: true } };
    expect(sends).toMatchObject([
      { error: { ...error, deliveryStatus: 'not-stored' } },
      { error: { ...error, deliveryStatus: 'unknown' } },
      { error: { ...error, deliveryStatus: 'not-stored', topic: 'missing', partition: 3, attempts: 0 } },
    ]);
  });

  test('the backoff of its batch does not keep the process alive', async () => {
    const all = await transactionBench(2);
    all.transport.onProduce = (request) => request.refuse('NOT_ENOUGH_REPLICAS');
    const tx = await all.runtime.runUntilSettled(all.producer.begin());
    watch(tx.send(invoice('a')));
    await all.runtime.advance(10);
    await all.runtime.runUntilSettled(tx.abort());
    expect(all.producer.stats().deadlines).toBe(0);
  });

  test('because the codec aborted it, its records are not sent, and their memory is free', async () => {
    const compress = (bytes: Uint8Array): Uint8Array => {
      watch(tx.abort());
      return Buffer.from(bytes);
    };
    const compression: CompressionCodec = { name: 'aborting', id: 1, compress, decompress: (bytes) => bytes };
    const all = await transactionBench(2, { compression, batchSize: 512 });
    const tx = await all.runtime.runUntilSettled(all.producer.begin());
    const sends = ['a', 'b'].map((letter) => watch(tx.send(invoice(letter.repeat(400)))));
    await all.runtime.advance(100);
    expect(sends).toMatchObject(Array(2).fill({ error: { code: 'TRANSACTION_ABORTED' } }));
    expect(all.transport.take()).toEqual([]);
    expect(all.producer.stats()).toMatchObject({
      state: 'ready',
      bufferUsedBytes: 0,
      waitingRecords: 0,
      pendingRecords: 0,
    });
  });
});

describe('X3: on brokers before Kafka 3.6, a late batch could join the next transaction', () => {
  const lose = (request: SentRequest): void => request.lose();
  test.each<[string, number, ((request: SentRequest) => void)[]]>([
    ['a request was lost', 5_000, [lose]],
    [
      'a request was lost, and its retry was refused',
      5_000,
      [lose, (request) => request.refuse('NOT_ENOUGH_REPLICAS')],
    ],
    ['a request was lost, and its retry was stored', 1_000, [lose, (request) => request.respond()]],
    ['no request was sent', 1_000, []],
  ])('when %s, an abort that is called after a second ends at %i ms', async (_, endsAtMs, outcomes) => {
    const transport = Object.assign(new CoordinatedTransport(1, { invoices: [1] }), { addPartitionsVersion: 3 });
    const all = await transactionBench(1, { requestTimeoutMs: 5_000 }, transport);
    const script = [...outcomes];
    all.transport.onProduce = (request) => (script.length > 0 ? script.shift()!(request) : request.lose('no'));
    const tx = await all.runtime.runUntilSettled(all.producer.begin());
    watch(tx.send(invoice('a')));
    await all.runtime.advance(1_000);
    await all.runtime.runUntilSettled(tx.abort());
    expect(all.runtime.monotonicMs()).toBe(endsAtMs);
    all.transport.onProduce = (request) => request.respond();
    await run(all, (next) => next.send(invoice('b')));
  });
});

test('X1: a transaction’s batch is marked as transactional, so that an abort hides its records', async () => {
  const all = await transactionBench(2);
  all.transport.onProduce = () => {};
  const tx = await all.runtime.runUntilSettled(all.producer.begin());
  watch(tx.send(invoice('a')));
  await all.runtime.advance(10);
  expect(readBatchHeader(Buffer.from(all.transport.only().batch.hex, 'hex'))).toMatchObject({ isTransactional: true });
});
