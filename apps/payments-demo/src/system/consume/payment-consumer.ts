import {
  type ConsumeOptions,
  type ConsumerMessage,
  type HandlerContext,
  type SqlClient,
  UnprocessableError,
} from '@sendonce/client';
import type { FailurePolicy } from '@sendonce/consumer';
import type { ConsumerName } from '../events.ts';
import { paymentsTopic } from '../payment.ts';

/** Emits the event of an effect, once that is committed. */
export type Announce = () => void;

export interface PaymentConsumer<Store extends 'postgres' | 'redis'>
  extends Omit<ConsumeOptions<Buffer | null, SqlClient, Store>, 'handle'> {
  readonly groupId: ConsumerName;
  handle(message: ConsumerMessage, context: HandlerContext<SqlClient, Store>): Promise<Announce | null>;
}

/** For both consumers. The times are short, so that a visitor need not wait for a rebalance or a commit. */
export const consuming = {
  topics: [paymentsTopic],
  sessionTimeoutMs: 10_000,
  heartbeatIntervalMs: 1_000,
  commitIntervalMs: 100,
  dedup: {
    // Each client has its own keys. Records of format 1 lack the header; their record key is the payer, who is the client.
    tenant: ({ headers, key }: ConsumerMessage) => headers.get('client') ?? key,
    onMissingKey: 'fail',
    storeTimeoutMs: 5_000,
    // Stored offsets would spare the ledger the redelivery that the demo is there to show.
    commitOffsets: false,
  },
} as const;

/** Retries until the message passes, unless it never can: it has no key, the key of another payment, or no payment in it. */
export function retryOrRefuse(refuse: (message: ConsumerMessage, reason: string) => Promise<void>): FailurePolicy {
  return async ({ message, error }) => {
    if (!(error instanceof UnprocessableError)) return { outcome: 'retry' };
    await refuse(message, error.code === 'CONFLICT' ? 'its key belongs to another payment' : error.message);
    return { outcome: 'dead-lettered' };
  };
}

/** The business key, for events. */
export function keyOf({ headers }: ConsumerMessage): string {
  return String(headers.get('idempotency-key') ?? '');
}
