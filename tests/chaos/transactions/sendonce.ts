import { createProducer, type TransactionalProducer, TransactionError } from '@sendonce/producer-core';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import type { ReportedOutcome, TransactionalClient, TransactionalSetup, TransactionOrder } from './client.ts';

const closeTimeoutMs = 10_000;

/** With its default options, except for the transaction timeout. */
export async function startSendonce(setup: TransactionalSetup): Promise<TransactionalClient> {
  const { bootstrap, topic, transactionTimeoutMs } = setup;
  const create = (): Promise<TransactionalProducer> =>
    createProducer({
      transport: createKafkaTransport({ brokers: bootstrap, clientId: 'chaos' }),
      transactionalId: topic,
      transactionTimeoutMs,
      logger: { info: () => {}, warn: console.error },
    });
  let producer = await create();

  async function transact({ id, partitions, end }: TransactionOrder): Promise<ReportedOutcome> {
    const wanted = new Error('This one is to be aborted.');
    try {
      // Where no broker responds it rejects: no transaction was opened, and the next transaction tries again.
      if (producer.state === 'fenced') producer = await create();
      await producer.transaction((tx) => {
        for (const [index, partition] of partitions.entries()) tx.send({ topic, partition, value: `${id}:${index}` });
        if (end === 'abort') throw wanted;
      });
      return 'committed';
    } catch (error) {
      if (error !== wanted) console.error(`transaction ${id}: ${error}`);
      return error instanceof TransactionError ? error.outcome : 'aborted';
    }
  }

  return { transact, close: () => producer.close({ timeoutMs: closeTimeoutMs }) };
}
