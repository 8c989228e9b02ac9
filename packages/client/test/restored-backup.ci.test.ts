/** A backup from before a group's first event has none of its rows. Going on would lose the group's effects. */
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

it('a group that is over an hour old redoes every effect in a backup from before its first event', async () => {
  const [original, backup] = [await newDatabase(), await newDatabase()];
  const admin = original.connect({ connectionString: original.server.url });
  const disconnect = (name: string) =>
    admin.query('SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = $1', [name]);
  await (await start(original.pool, { relay: false })).sendonce.close();
  await admin.query(`DROP DATABASE ${backup.name} WITH (FORCE)`);
  await disconnect(original.name);
  await admin.query(`CREATE DATABASE ${backup.name} TEMPLATE ${original.name}`);
  const kafka = newCluster();
  const { transport, lastCommit } = watchCommits(kafka);
  const { sendonce, warnings } = await start(original.connect(), { kafka: { transport } });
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

  await admin.query(`DROP DATABASE ${original.name} WITH (FORCE)`);
  await admin.query(`ALTER DATABASE ${backup.name} RENAME TO ${original.name}`);
  await order('c');
  expect((await original.connect().query('TABLE invoices')).rows.map(({ id }) => id)).toEqual(['a', 'b', 'c']);
  expect(warnings).toContain('SENDONCE_STORE_BEHIND');
});
