import { type Order, placedSchema } from './order.ts';
import { insertOrder, passBacklog, type Service, type ServiceParts } from './service.ts';
import { loadSdk } from './setup.ts';

interface Variant {
  readonly messagesPerTransaction?: number;
  readonly generatedKeys?: 'random';
  readonly sendAsGiven?: true;
}

/** The service of the README. */
export async function startSendonce(
  { pool, brokers, topic, book, sdk, lines }: ServiceParts,
  { generatedKeys, sendAsGiven, ...options }: Variant = {},
): Promise<Service> {
  const { createClient, defineTopic } = loadSdk(sdk);
  const orders = lines
    ? defineTopic(topic, {
        key: ({ account }) => account,
        events: { placed: placedSchema },
        ...(sendAsGiven && { sendAsGiven }),
      })
    : null;
  const sendonce = await createClient({
    postgres: pool,
    kafka: { brokers },
    ...(generatedKeys && { generatedKeys }),
  });
  const group = { ...options, groupId: topic };
  if (orders)
    await sendonce.consume({ ...group, topics: [orders], handle: ({ value }, { client }) => book(client, value) });
  else
    await sendonce.consume({
      ...group,
      topics: [topic],
      decode: (value) => JSON.parse(String(value)) as Order,
      handle: ({ value }, { client }) => book(client, value),
    });
  const random = 'gen_random_uuid()::text';
  const uuid = generatedKeys ? random : `overlay(${random} PLACING lpad(to_hex(n), 8, '0') FROM 1)`;
  // The added keys are variants of one that the consumer stored, so that they have its size and share its pages.
  const addKeys = (count: number, table = 0): Promise<unknown> =>
    pool.query(
      `INSERT INTO sendonce.sendonce_dedup_keys_${table} (namespace, key, fingerprint, topic, partition, "offset", note)
       SELECT namespace, substring(key FOR length(key) - 36) || ${uuid}::bytea, fingerprint, topic, partition, "offset", note
       FROM (SELECT * FROM sendonce.sendonce_dedup_keys LIMIT 1) stored, generate_series(1, $1) n`,
      [count],
    );
  return {
    accept: (order) =>
      sendonce.transaction(async ({ client, publish }) => {
        await insertOrder(client, order);
        await publish(
          orders
            ? orders.event('placed', { ...order, placedAt: new Date() })
            : { topic, key: order.account, value: order },
        );
      }),
    relayState: () => sendonce.health().relay?.state,
    addKeys,
    async age(keysPerPeriod) {
      // In the first epoch, table 2 has the previous period's keys.
      for (const table of [2, 0]) await addKeys(keysPerPeriod, table);
      await passBacklog(pool, 'sendonce.sendonce_outbox', 'topic, headers');
    },
  };
}
