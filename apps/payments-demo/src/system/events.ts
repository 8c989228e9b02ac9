import { EventEmitter } from 'node:events';
import type { MessageSource } from '@sendonce/consumer-dedup';
import type { AttemptOutcome, DeliveryStatus, ProducerEvent } from '@sendonce/producer-core';

export type ConsumerName = 'ledger' | 'notifications';

/** Where a record lies. */
export interface RecordPosition {
  readonly topic: string;
  readonly partition: number;
  /** -1n: stored, but no response said where. */
  readonly offset: bigint;
}

export function positionOf({ topic, partition, offset }: MessageSource | RecordPosition): RecordPosition {
  return { topic: topic!, partition: partition!, offset: offset! };
}

/** A batch as the producer numbered it. */
export interface BatchNumbers {
  readonly topic: string;
  readonly partition: number;
  readonly producerId: bigint;
  readonly epoch: number;
  readonly baseSequence: number;
  readonly recordCount: number;
}

/** One attempt to send a batch to a broker. */
export interface BatchAttempt extends BatchNumbers {
  /** From 1; above 1 it is a retry. */
  readonly attempt: number;
  readonly brokerId: number;
}

interface OfPayment {
  readonly paymentId: string;
  readonly key: string;
}

/** What happens in the system, as it happens. One argument each, and plain data. */
export interface SystemEvents {
  'guards-switched': [{ readonly areOn: boolean }];

  /** The API accepted the payment. `replayed`: it had accepted it before, and gave the same response. */
  'payment-accepted': [OfPayment & { readonly replayed: boolean; readonly isInOutbox: boolean }];
  /** The broker acknowledged a record of the payment; again for each time it is sent. */
  'payment-stored': [OfPayment & RecordPosition];
  /** The broker did not acknowledge it in time. `unknown`: it may be stored all the same. With the guards on, the relay sends it again. */
  'payment-failed': [
    OfPayment & {
      readonly deliveryStatus: Exclude<DeliveryStatus, 'stored'>;
      readonly reason: string;
      /** Whether the send failed because its producer was closed, as in a crash of the service. */
      readonly isCutOff: boolean;
    },
  ];

  'producer-started': [{ readonly producerId: bigint }];
  'producer-closed': [{ readonly producerId: bigint }];
  'attempt-started': [BatchAttempt];
  'attempt-ended': [BatchAttempt & Pick<AttemptOutcome, 'action' | 'errorName' | 'baseOffset'>];
  'batch-settled': [
    BatchNumbers & { readonly deliveryStatus: DeliveryStatus; readonly attempts: number; readonly baseOffset: bigint },
  ];
  'producer-event': [ProducerEvent];

  /**
   * What the de-duplication made of one record. `unchecked`: the guards are off, so it was handled. `firstOffset`: where the record
   * lies that was processed before.
   */
  'message-outcome': [
    RecordPosition & {
      readonly consumer: ConsumerName;
      readonly key: string | null;
      readonly status: 'processed' | 'duplicate' | 'conflict' | 'in-progress' | 'failed' | 'unchecked';
      readonly firstOffset: bigint | null;
    },
  ];
  'payment-applied': [
    OfPayment & RecordPosition & { readonly from: string; readonly to: string; readonly amountMinor: number },
  ];
  /** The ledger can't apply it, and says so in its table of refusals. */
  'payment-refused': [RecordPosition & { readonly paymentId: string | null; readonly reason: string }];
  'notification-sent': [OfPayment & RecordPosition];
  /** The provider has acted. A request with a known call key does not make it act. */
  'card-charged': [{ readonly paymentId: string }];
  'email-sent': [{ readonly paymentId: string }];

  'consumer-started': [{ readonly consumer: ConsumerName }];
  /** It died after the effect of this record and before it committed the offset. */
  'consumer-crashed': [RecordPosition & { readonly consumer: ConsumerName }];
  /** A record can't be processed now; it is tried again until it can. */
  'consumer-paused': [
    RecordPosition & { readonly consumer: ConsumerName; readonly reason: string; readonly retryInMs: number },
  ];
  'consumer-resumed': [RecordPosition & { readonly consumer: ConsumerName }];
}

export type SystemEventEmitter = EventEmitter<SystemEvents>;

export function createSystemEvents(): SystemEventEmitter {
  return new EventEmitter<SystemEvents>();
}
