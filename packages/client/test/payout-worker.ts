/** An instance whose bank refuses the payout, and that is killed at one point of its `onGiveUp`. */
import { createClient, UnprocessableError } from '@sendonce/client';
import { Redis } from 'ioredis';
import pg from 'pg';

export type KillPoint = 'before its commit' | 'after its commit' | 'during its call' | 'after its publish';

export interface WorkerSettings {
  readonly brokers: readonly string[];
  readonly postgresUrl: string;
  readonly redis: { readonly url: string; readonly keyPrefix: string } | null;
  /** Without one, the bank accepts the payout. */
  readonly killPoint: KillPoint | null;
  readonly refundsBy: 'sql' | 'call' | 'publish';
}

const { brokers, postgresUrl, redis, killPoint, refundsBy } = JSON.parse(process.argv[2]!) as WorkerSettings;
const [pool, bank] = [1, 2].map(() => new pg.Pool({ connectionString: postgresUrl })) as [pg.Pool, pg.Pool];
const store = redis === null ? { postgres: pool } : { redis: new Redis(redis.url, { keyPrefix: redis.keyPrefix }) };
const sendonce = await createClient({ kafka: { brokers }, logger() {}, ...(store as { postgres: pg.Pool }) });

const reach = (point: KillPoint): unknown => point === killPoint && process.kill(process.pid, 'SIGKILL');
/** The bank acts once for each call key. */
const atBank = (what: string, callKey: string): Promise<unknown> =>
  bank.query('INSERT INTO ledger VALUES ($1, $2) ON CONFLICT DO NOTHING', [what, callKey]);

await sendonce.consume({
  groupId: 'payouts',
  groupInstanceId: 'only',
  topics: ['payouts'],
  deadLetterTopic: 'payouts.dlq',
  ...(redis !== null && { dedup: { leaseMs: 1_000 } }),
  hooks: { onEvent: ({ type }) => void (type === 'message-given-up' && reach('after its commit')) },
  handle: (_, { call }) =>
    call('pay', async ({ idempotencyKey }) => {
      if (killPoint !== null) throw Object.assign(new UnprocessableError('No such account.'), { status: 404 });
      await atBank('paid', idempotencyKey);
    }),
  async onGiveUp(_, { call, client, publish, earlierCalls, error }) {
    if (earlierCalls().length > 0 || Object(error).status !== 404) throw error;
    if (refundsBy === 'call') {
      await call('refund', async ({ idempotencyKey }) => {
        await atBank('refunded', idempotencyKey);
        reach('during its call');
      });
    } else if (refundsBy === 'publish') {
      await publish({ topic: 'refunds', value: 'refunded' });
      reach('after its publish');
    } else if (redis === null) await client.query("INSERT INTO ledger VALUES ('refunded')");
    else await atBank('refunded', 'own write');
    reach('before its commit');
  },
});
await sendonce.idle({ failFast: false, timeoutMs: 60_000 });
await sendonce.close();
process.exit(0);
