import { outsideCallers, surroundings } from '@sendonce/foundation';
import { type CompressionCodec, loadCodec } from '@sendonce/kafka-protocol/record-batch';
import type { Producer } from '../api/abstract-producer.ts';
import { type CreateProducerOptions, readSignal } from '../api/call-options.ts';
import { hooksOfPool, withHooksOfPool } from '../hooks/pool-hooks.ts';
import {
  type ProducerOptions,
  type ResolvedOptions,
  resolveOptions,
  type TransactionalProducerOptions,
} from '../options.ts';
import type { TransactionalProducer } from '../transaction/abstract-transactional-producer.ts';
import { SessionTransactionalProducer } from '../transaction/transactional-producer.ts';
import { processChurn } from './churn.ts';
import { SessionProducer } from './producer.ts';

async function codecOf({ compression }: ResolvedOptions): Promise<CompressionCodec | null> {
  if (compression === 'none') return null;
  return typeof compression === 'string' ? await loadCodec(compression) : compression;
}

/**
 * Connects a transactional producer. It fences any previous producer with the same `transactionalId` and aborts its open
 * transaction.
 *
 * Rejects as for a non-transactional producer, and with `TransactionError` if the transactional ID cannot be used.
 */
export function createProducer(
  options: TransactionalProducerOptions,
  creating?: CreateProducerOptions,
): Promise<TransactionalProducer>;
/**
 * Connects a producer, and obtains its producer ID.
 *
 * One producer is enough for a process: share it, or use {@link createProducerPool}. With a `transactionalId`, the producer has
 * transactions.
 * @throws A `ConfigError` for invalid or conflicting options.
 * @throws A `TransportError` if Kafka rejects the credentials, or no broker is reachable within `waitForBrokersMs`.
 * @throws `NO_PRODUCER_ID` if the cluster assigns no producer ID within `maxBlockMs`.
 * @throws The reason of `signal`, if that aborts first.
 * @example
 * ```ts
 * import { createProducer } from 'sendonce/producer-core';
 * import { createKafkaTransport } from 'sendonce/transport-kafka';
 *
 * const producer = await createProducer({ transport: createKafkaTransport({ brokers: ['localhost:9092'] }) });
 * await producer.send({ topic: 'payments', key: 'account-7', value: '20.00 EUR' });
 * await producer.close();
 * ```
 */
export function createProducer(options: ProducerOptions, creating?: CreateProducerOptions): Promise<Producer>;
export async function createProducer(
  options: ProducerOptions | TransactionalProducerOptions,
  creating?: CreateProducerOptions,
): Promise<Producer | TransactionalProducer> {
  const signal = readSignal('createProducer', creating);
  const resolved = resolveOptions(options);
  // A test bed's later restarts keep the pool's hooks. The signal belongs to this call alone.
  const poolHooks = hooksOfPool();
  const restart = (own: ProducerOptions) => withHooksOfPool(poolHooks, () => createProducer(own));
  const adopted = surroundings.adopt('producer', options as ProducerOptions, restart);
  if (adopted) return adopted;
  const codec = await codecOf(resolved);
  const producer = new SessionProducer(resolved, codec, processChurn);
  await outsideCallers(() => producer.start(signal));
  const { transactions } = producer;
  if (transactions === null) return producer;
  return new SessionTransactionalProducer(producer, transactions, resolved.deliveryTimeoutMs);
}
