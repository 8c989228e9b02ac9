import { insertOrder, type Order, type Service, type ServiceParts } from './service.ts';
import { loadSdk } from './setup.ts';

/** The service of the README. */
export async function startSendonce(
  { pool, brokers, topic, book, sdk }: ServiceParts,
  options: { readonly messagesPerTransaction?: number } = {},
): Promise<Service> {
  const sendonce = await loadSdk(sdk).createClient({ postgres: pool, kafka: { brokers } });
  await sendonce.consume({
    ...options,
    groupId: topic,
    topics: [topic],
    decode: (value) => JSON.parse(String(value)) as Order,
    handle: ({ value }, { client }) => book(client, value),
  });
  return {
    accept: (order) =>
      sendonce.transaction(async ({ client, publish }) => {
        await insertOrder(client, order);
        await publish({ topic, key: order.account, value: order });
      }),
    // Variants of a key that the consumer stored, so that they have its size and share its pages.
    addKeys: (count) =>
      pool.query(
        `INSERT INTO sendonce.sendonce_dedup_keys_0 (namespace, key, fingerprint, topic, partition, "offset")
         SELECT namespace, substring(key FOR length(key) - 36) || gen_random_uuid()::text::bytea, fingerprint, topic, partition, "offset"
         FROM (SELECT * FROM sendonce.sendonce_dedup_keys LIMIT 1) stored, generate_series(1, $1)`,
        [count],
      ),
  };
}
