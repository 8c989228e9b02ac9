/** A service for dev-restarts.long.test.ts. Its handler reports each event, and then waits for the test. */
import { once } from 'node:events';
import { redisStore } from '@sendonce/consumer-dedup/redis';
import { Redis } from 'ioredis';
import { Pool } from 'pg';
import { createClient } from '../src/index.ts';

export interface DevService {
  readonly groupId: string;
  readonly store: 'postgres' | 'redis';
  readonly groupProtocol: 'classic' | 'consumer';
}

const { groupId, store, groupProtocol }: DevService = JSON.parse(process.argv[2]!);
const tell = (line: string): void => void process.send!(line);
const postgres = new Pool({ connectionString: process.env.DATABASE_URL });
const client = await createClient({ postgres, logger: ({ code }) => void (code && tell(`warning ${code}`)) });
const group = {
  groupId,
  groupProtocol,
  topics: [groupId],
  heartbeatIntervalMs: 100,
  ...(groupProtocol === 'classic' && { sessionTimeoutMs: 6_000 }),
};
async function handle(
  { value }: { readonly value: unknown },
  { signal }: { readonly signal: AbortSignal },
): Promise<void> {
  const released = once(process, 'message');
  tell(`handling ${value}`);
  await released;
  // This lets the timers run that a pause has made overdue.
  await postgres.query('SELECT 1');
  tell(signal.aborted ? 'aborted' : 'returning');
}
if (store === 'postgres') await client.consume({ ...group, dedup: { leaseMs: 500 }, handle });
else
  await client.consume({
    ...group,
    dedup: { store: redisStore({ client: new Redis(process.env.REDIS_URL!) }) },
    handle,
  });
process.on('disconnect', () => process.exit());
