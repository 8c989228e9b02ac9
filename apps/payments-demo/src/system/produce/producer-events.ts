import { headerValues } from '@sendonce/consumer-dedup';
import {
  type AttemptInfo,
  type BatchInfo,
  DeliveryError,
  type ProducerHooks,
  type ProducerInfo,
  type ProducerRecord,
  type RecordWatch,
} from '@sendonce/producer-core';
import type { BatchAttempt, BatchNumbers, SystemEventEmitter } from '../events.ts';
import { tryPaymentId } from '../payment.ts';

/** Emits what the producer does, retries above all, as events of the system. */
export function producerEvents(events: SystemEventEmitter): ProducerHooks {
  return {
    onRecord: (record) => watchPayment(record, events),
    onProducerStarted: (producer) => void events.emit('producer-started', idOf(producer)),
    onProducerClosed: (producer) => void events.emit('producer-closed', idOf(producer)),
    onAttemptStarted: (attempt) => void events.emit('attempt-started', attemptOf(attempt)),
    onAttemptEnded: (attempt, { action, errorName, baseOffset }) =>
      void events.emit('attempt-ended', { ...attemptOf(attempt), action, errorName, baseOffset }),
    onBatchSettled: (batch, { deliveryStatus, attempts, baseOffset }) =>
      void events.emit('batch-settled', { ...numbersOf(batch), deliveryStatus, attempts, baseOffset }),
    onEvent: (event) => void events.emit('producer-event', event),
  };
}

function watchPayment({ value, headers }: ProducerRecord, events: SystemEventEmitter): RecordWatch {
  const paymentId = tryPaymentId(Buffer.from(value ?? '')) ?? '';
  const key = String(headerValues(headers, 'idempotency-key')[0]);
  return {
    onSettled(error, stored) {
      if (stored !== null) {
        const { topic, partition, offset } = stored;
        events.emit('payment-stored', { paymentId, key, topic, partition, offset });
      } else {
        const deliveryStatus = error instanceof DeliveryError ? error.deliveryStatus : 'not-stored';
        const isCutOff = error instanceof DeliveryError && error.code === 'PRODUCER_CLOSED';
        events.emit('payment-failed', { paymentId, key, deliveryStatus, reason: error!.message, isCutOff });
      }
    },
  };
}

function idOf(producer: ProducerInfo): { producerId: bigint } {
  return { producerId: BigInt(producer.stats().producerId!) };
}

/** A copy: what hooks get shows the batch as it is when it is read. */
function numbersOf({ topic, partition, producerId, epoch, baseSequence, recordCount }: BatchInfo): BatchNumbers {
  return { topic, partition, producerId, epoch, baseSequence, recordCount };
}

function attemptOf({ batch, number, brokerId }: AttemptInfo): BatchAttempt {
  return { ...numbersOf(batch), attempt: number, brokerId };
}
