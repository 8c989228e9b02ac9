/**
 * A database without a group's rows may be a move that left sendonce's tables out, or an old backup. A running consumer cannot tell them
 * apart, and must assume the backup, since going on would lose its effects.
 */
import { offsetCommit } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { expect, it, onTestFinished, vi } from 'vitest';
import { newCluster, start, useDatabases } from './databases.testkit.ts';

const newDatabase = useDatabases();

function watchCommits(kafka: ReturnType<typeof newCluster>) {
  let last: unknown = null;
  function transport(): ProtocolTransport {
    const watched = kafka.transport();
    const request = watched.request.bind(watched);
    watched.request = (brokerId, api, body, ...rest) => {
      if (Object.is(api, offsetCommit)) last = body;
      return request(brokerId, api, body, ...rest);
    };
    return watched;
  }
  return { transport, lastCommit: () => last };
}

it.each(['before', 'after'])(
  'a group that is over an hour old redoes every effect in a backup from before its first event, which was migrated %s that event',
  async (migrated) => {
    const [original, backup] = [await newDatabase(), await newDatabase()];
    const migrateBackup = async () => (await start(backup.pool, { relay: false })).sendonce.close();
    if (migrated === 'before') await migrateBackup();
    const kafka = newCluster();
    const { transport, lastCommit } = watchCommits(kafka);
    const { sendonce, warnings } = await start(original.pool, { kafka: { transport } });
    await sendonce.consume({
      groupId: 'billing',
      topics: ['orders'],
      handle: ({ value }, { client }) => client.query('INSERT INTO invoices VALUES ($1)', [String(value)]),
    });
    async function order(value: string): Promise<void> {
      await sendonce.producer.send({ topic: 'orders', value });
      await kafka.untilConsumed('billing', { timeoutMs: 30_000 });
    }
    await order('a');
    await order('b');
    // The commit's metadata changes when the consumer's next comparison finds that its offset row is over an hour old.
    const [young, { now }] = [lastCommit(), Date];
    const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 7_200_000);
    onTestFinished(() => clock.mockRestore());
    await vi.waitFor(() => expect(lastCommit()).not.toEqual(young), 30_000);
    if (migrated === 'after') await migrateBackup();

    const admin = original.connect({ connectionString: original.server.url });
    await admin.query(`DROP DATABASE ${original.name} WITH (FORCE)`);
    await admin.query('SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = $1', [backup.name]);
    await admin.query(`ALTER DATABASE ${backup.name} RENAME TO ${original.name}`);
    await order('c');
    expect((await original.connect().query('TABLE invoices')).rows.map(({ id }) => id)).toEqual(['a', 'b', 'c']);
    expect(warnings).toContain('SENDONCE_STORE_BEHIND');
  },
);
