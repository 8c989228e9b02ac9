import { DeliveryError, type ProducerRecord, type RecordMetadata, type SendonceError } from '@sendonce/producer-core';
import type { ReportedRecord } from '@sendonce/simulation/audit';

/** One run of the payment service, from its start to its end: what the broker takes for one producer. */
export interface ServiceSession {
  readonly session: string;
  readonly send: (record: ProducerRecord) => Promise<RecordMetadata>;
}

export interface PaymentStream {
  readonly topic: string;
  /** Numbers of the payments to send. */
  readonly numbers: readonly number[];
  /** Called after each send, with how many went out: the rate is the caller's. */
  readonly afterEach: (sent: number) => Promise<void>;
}

const accounts = 500;

/** Sends payments without waiting for responses in between, then waits for all, and notes what became of each. */
export async function sendPayments(
  { session, send }: ServiceSession,
  { topic, numbers, afterEach }: PaymentStream,
): Promise<ReportedRecord[]> {
  const sending: Promise<ReportedRecord>[] = [];
  for (const number of numbers) {
    const paymentId = `payment-${number}`;
    const record = {
      topic,
      key: `account-${number % accounts}`,
      value: JSON.stringify({ paymentId, amount: '20.00', currency: 'EUR' }),
      headers: { 'idempotency-key': paymentId, session },
    };
    sending.push(
      send(record).then(
        (metadata) => acknowledged(paymentId, metadata),
        (error) => failed(paymentId, error),
      ),
    );
    await afterEach(sending.length);
  }
  return Promise.all(sending);
}

function acknowledged(id: string, { partition, offset }: RecordMetadata): ReportedRecord {
  return { id, outcome: 'acknowledged', partition, offset };
}

/** Errors that are no `DeliveryError` come before anything was kept of the record. */
function failed(id: string, error: SendonceError): ReportedRecord {
  return { id, outcome: error instanceof DeliveryError ? error.deliveryStatus : 'not-stored' };
}
