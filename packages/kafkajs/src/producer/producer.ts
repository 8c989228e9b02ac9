import type { TransactionalProducer } from '@sendonce/producer-core';
import type { Logger, Producer } from 'kafkajs-original';
import { disconnected, isProducerIdFailure, nonRetriable, toKafkajsError } from '../errors.ts';
import { Instrumentation } from '../events.ts';
import { type CommittedOffsets, producerEvents as events } from '../original.ts';
import { readCall } from './call.ts';
import type { Config } from './config.ts';
import { adaptPartitioner } from './partitioner.ts';
import { senderOf } from './sender.ts';
import { Session } from './session.ts';
import { createTransaction } from './transaction.ts';

/** kafkajs's producer API. A plain object of closures, because applications destructure it and tracers overwrite its methods. */
export function createKafkajsProducer(config: Config, logger: Logger, committed: CommittedOffsets): Producer {
  const emitter = new Instrumentation('producer', config.producer.clientId, logger);
  const partitionerFor = adaptPartitioner(config.createPartitioner);
  let session: Session | null = null;
  let isConnected = false;
  let closing: Promise<void> | null = null;
  let disconnectCalls = 0;
  /** The session that has an open transaction. */
  let transacting: Session | null = null;
  /** Resolves when the running `finishLast` has ended, or is `null` if none is running. */
  let finishing: Promise<void> | null = null;

  function connected(): Session {
    if (closing !== null) {
      throw nonRetriable("The producer is disconnecting; therefore, it can't safely accept messages anymore");
    }
    if (!isConnected) throw disconnected();
    return session!;
  }

  function open(): Session {
    try {
      session ??= new Session(config, partitionerFor, logger, emitter.onRequest);
      return session;
    } catch (error) {
      throw toKafkajsError(error);
    }
  }

  async function close(): Promise<void> {
    const current = session;
    session = null;
    isConnected = false;
    await current?.close();
  }

  /** The producer repeats an unconfirmed commit before it begins a transaction, so an empty transaction ends the previous one. */
  function finishLast(producer: TransactionalProducer): void {
    if (transacting !== null) return;
    finishing ??= producer
      .begin()
      .then((empty) => empty.commit())
      // The consumer that waits for the outcome asks again.
      .catch(() => {})
      .then(() => {
        finishing = null;
      });
  }

  return {
    ...senderOf((batch) => {
      const call = readCall(batch, config.idempotent, config.createPartitioner);
      const current = connected();
      return current.send(call.options.acks === 0 ? current.unacknowledged : current.idempotent, call);
    }),

    async connect() {
      const disconnectCallsBefore = disconnectCalls;
      if (closing !== null) await closing;
      // A later disconnect() cancels this call. It then resolves, since applications leave it unawaited.
      const isCancelled = (): boolean => disconnectCalls > disconnectCallsBefore;
      if (isCancelled()) return;
      const current = open();
      try {
        await current.idempotent.get().catch((error: unknown) => {
          // kafkajs requests a producer ID only if `idempotent` is set. NestJS connects a producer even if it only consumes.
          if (config.idempotent || !isProducerIdFailure(error)) throw error;
          logger.info(`Connected without a producer ID, which each send requests again: ${error.message}`);
        });
      } catch (error) {
        if (isCancelled()) return;
        if (current === session && !isConnected) await close();
        throw toKafkajsError(error, { ...config, ...config.clientRetry });
      }
      if (isCancelled()) return;
      isConnected = true;
      emitter.emit(events.CONNECT);
    },

    async disconnect() {
      disconnectCalls++;
      closing ??= close().finally(() => {
        closing = null;
      });
      await closing;
      emitter.emit(events.DISCONNECT);
    },

    async transaction() {
      if (config.transactionalId === undefined) {
        throw nonRetriable('Must provide transactional id for transactional producer');
      }
      // As in kafkajs, it can begin before connect() has resolved.
      const current = session ?? (disconnectCalls === 0 ? open() : connected());
      if (transacting === current) {
        throw nonRetriable(
          'There is already an ongoing transaction for this producer. Please end the transaction before beginning another.',
        );
      }
      transacting = current;
      const onEnded = (): void => {
        if (transacting === current) transacting = null;
      };
      try {
        const producer = await current.transactional.get();
        if (finishing !== null) await finishing;
        const finish = (): boolean => {
          if (current === session) finishLast(producer);
          return current === session;
        };
        return createTransaction({ producer, session: current, config, committed, connected, onEnded, finish });
      } catch (error) {
        onEnded();
        throw toKafkajsError(error, config);
      }
    },

    isIdempotent: () => config.idempotent,
    events,
    on: emitter.on,
    logger: () => logger,
  };
}
