import { Kafka, logLevel, type Producer } from 'kafkajs';
import { closeInTime } from '../clients/chaos-client.ts';
import {
  type ReportedOutcome,
  requestTimeoutMs,
  type TransactionalClient,
  type TransactionalSetup,
  type TransactionOrder,
} from './client.ts';

export async function startKafkajs(setup: TransactionalSetup): Promise<TransactionalClient> {
  const { bootstrap, topic, transactionTimeoutMs } = setup;
  const kafka = new Kafka({
    brokers: [...bootstrap],
    clientId: 'chaos',
    requestTimeout: requestTimeoutMs,
    logLevel: logLevel.NOTHING,
  });
  let producer: Producer | null = null;

  async function connected(): Promise<Producer> {
    if (producer !== null) return producer;
    const made = kafka.producer({
      idempotent: true,
      maxInFlightRequests: 1,
      transactionalId: topic,
      transactionTimeout: transactionTimeoutMs,
    });
    await made.connect();
    producer = made;
    return made;
  }

  /** One that could not end its transaction can't begin another. */
  async function replace(): Promise<void> {
    const finished = producer;
    producer = null;
    if (finished !== null) await closeInTime(finished.disconnect());
  }

  async function transact({ id, partitions, end }: TransactionOrder): Promise<ReportedOutcome> {
    let outcome: ReportedOutcome = 'aborted';
    try {
      const transaction = await (await connected()).transaction();
      try {
        const messages = partitions.map((partition, index) => ({ partition, value: `${id}:${index}` }));
        await transaction.send({ topic, acks: -1, messages });
      } catch {
        await transaction.abort();
        return outcome;
      }
      if (end === 'abort') await transaction.abort();
      else {
        outcome = 'unknown';
        await transaction.commit();
        outcome = 'committed';
      }
    } catch {
      await replace();
    }
    return outcome;
  }

  return { transact, close: replace };
}
