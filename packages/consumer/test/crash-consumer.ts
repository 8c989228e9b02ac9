import type { ConsumerMessage } from '@sendonce/consumer';
import type { ClientBase } from 'pg';

/** One payment, which was sent twice, and another if they can share a transaction. */
export const paymentsFor = (messagesPerTransaction: number): string[] =>
  messagesPerTransaction > 1 ? ['one', 'one', 'two'] : ['one', 'one'];

/** What all consumers of a topic have in common, so that one may take over from another soon. */
export const optionsFor = (topic: string) => ({
  groupId: topic,
  topics: [topic],
  sessionTimeoutMs: 1_000,
  heartbeatIntervalMs: 200,
  commitIntervalMs: 0,
});

/** No unique constraint: a payment that is applied twice must show. */
export const createApplied = 'CREATE TABLE applied (topic text NOT NULL, payment text NOT NULL)';

export async function applyPayment(
  { topic, value }: ConsumerMessage,
  { client }: { readonly client: Pick<ClientBase, 'query'> },
): Promise<void> {
  await client.query('INSERT INTO applied VALUES ($1, $2)', [topic, String(value)]);
}
