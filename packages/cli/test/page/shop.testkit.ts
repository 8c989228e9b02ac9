import { createClient, defineTopic } from '@sendonce/client';
import { UnprocessableError } from '@sendonce/consumer';
import { chromiumArguments, programs, provideProgram } from '@sendonce/test-services/programs';
import { Pool } from 'pg';
import { type Browser, chromium } from 'playwright-core';

export const launchBrowser = (): Promise<Browser> =>
  chromium.launch({ executablePath: provideProgram(programs.chromium), args: chromiumArguments });

export const shopTopics = {
  orders: { partitions: 3 },
  invoices: { partitions: 1, maxMessageBytes: 2_000 },
  shipments: { partitions: 1 },
  'billing.dlq': { partitions: 1 },
  'mail.dlq': { partitions: 1 },
};

const logger = { info: () => {}, warn: () => {} };
const anyObject = {
  '~standard': { version: 1, vendor: 'test', validate: (value: unknown) => ({ value: value as object }) },
} as const;

/** Three groups on {@link shopTopics}. `billing` refuses an order that has an `error`, until it is fixed. */
export async function startShop(brokers: readonly string[], url: string) {
  const pool = new Pool({ connectionString: url });
  const client = await createClient({ kafka: { brokers: [...brokers] }, postgres: pool, logger });
  let isFixed = false;
  const deployTracking = (...types: string[]) => {
    const shipments = defineTopic('shipments', { events: Object.fromEntries(types.map((type) => [type, anyObject])) });
    return client.consume({ groupId: 'tracking', topics: [shipments], handle: () => {} });
  };
  const [tracking] = await Promise.all([
    deployTracking('shipped'),
    client.consume({
      groupId: 'mail',
      topics: ['orders', 'invoices'],
      deadLetterTopic: 'mail.dlq',
      retryDelaysMs: [60_000],
      handle: () => {},
    }),
    client.consume({
      ...{ groupId: 'billing', topics: ['orders'], deadLetterTopic: 'billing.dlq', dedup: { namespace: 'payments' } },
      async handle({ value }, { call }) {
        const { error } = JSON.parse(String(value));
        await call('charge', async () => ({ id: 'ch_81', note: error }));
        if (error && !isFixed) throw new UnprocessableError(error, { code: 'NO_ACCOUNT' });
      },
    }),
  ]);
  const place = (key: string, error?: string) => client.publish({ topic: 'orders', key, value: { total: 25, error } });
  return {
    environment: { KAFKA_BROKERS: brokers.join(), DATABASE_URL: url },
    client,
    place,
    /** A poison message, a failed row that holds back another, a type that `tracking` does not know, and a reminder. */
    async causeTrouble(key: string, error = 'No such account'): Promise<void> {
      await place(key, error);
      await client.publish([
        { topic: 'invoices', key, value: { pdf: 'x'.repeat(5_000) } },
        { topic: 'invoices', key, value: { paid: true } },
        { topic: 'shipments', key, value: { type: 'returned' } },
        { topic: 'orders', key, value: {}, delayMs: 86_400_000, idempotencyKey: `remind-${key}` },
      ]);
    },
    fixBilling(): void {
      isFixed = true;
    },
    async deployNewType(): Promise<void> {
      await tracking.close();
      await deployTracking('shipped', 'returned');
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await client.close({ timeoutMs: 1_000 });
      await pool.end();
    },
  };
}
