import { join } from 'node:path';
import * as currentClient from '@sendonce/client';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { checkOutRelease, lastRelease } from '@sendonce/test-services/releases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { run } from '../src/index.ts';
import { createDatabase, logger, outputOf } from './command.testkit.ts';

let postgres: PostgresService;
beforeAll(async () => {
  postgres = await startPostgres();
});
afterAll(() => postgres?.close());

const current = { ...currentClient, run };
async function load(commit: string): Promise<typeof current> {
  const { tree, remove } = checkOutRelease(commit);
  afterAll(remove);
  return {
    ...(await import(join(tree, 'packages/client/src/index.ts'))),
    ...(await import(join(tree, 'packages/cli/src/index.ts'))),
  };
}
const releases = { current, '0.10.0': await load('b9e14478'), 'the last release': await load(lastRelease) };
const pollOptions = { timeout: 60_000, interval: 200 };

test.each([
  ['0.10.0', 'current', undefined],
  ['current', 'the last release', { position: 'orders:0:0', topicId: expect.any(String), groupId: 'billing' }],
] as const)('the calls that %s has recorded are shown and reused by %s', async (writer, reader, madeFor) => {
  const kafka = createMemoryCluster({ profile: 'kafka-4', topics: { orders: {} } });
  const address = await kafka.listen();
  onTestFinished(() => address.close());
  const { url, pool } = await createDatabase(postgres, writer === 'current' ? 'rollback' : 'upgrade');
  const environment = { KAFKA_BROKERS: address.brokers.join(), DATABASE_URL: url };
  const json = async (args: string) =>
    JSON.parse((await outputOf(releases[reader].run, `${args} --json`, environment)).out);
  const requests = { charge: [] as string[], mail: [] as string[] };
  const results: string[] = [];
  async function serve(release: keyof typeof releases, canMail: boolean) {
    const client = await releases[release].createClient({
      kafka: { brokers: address.brokers },
      postgres: pool,
      logger,
    });
    onTestFinished(() => client.close());
    await client.consume({
      ...{ groupId: 'billing', topics: ['orders'], holdKeys: true, commitIntervalMs: 10 },
      async handle(_message, { call }) {
        const receipt = await call('charge', ({ idempotencyKey }) => `receipt ${requests.charge.push(idempotencyKey)}`);
        await call('mail', ({ idempotencyKey }) => {
          requests.mail.push(idempotencyKey);
          if (!canMail) throw new Error('No template');
        });
        results.push(receipt);
      },
    });
    return client;
  }
  const storedRows = async () => (await pool.query('SELECT * FROM sendonce.sendonce_dedup_v7_calls')).rows;

  const first = await serve(writer, false);
  await first.publish({ topic: 'orders', key: 'ann', value: 'order' });
  await expect.poll(() => json('lag billing'), pollOptions).toMatchObject({ waitingKeys: [{ key: 'ann' }] });
  await first.close();
  const states = (await storedRows()).filter(({ name }) => name.startsWith('\x1f'));
  expect(states.map(({ result }) => JSON.parse(result).madeFor)).toEqual([madeFor, madeFor]);
  const { state, calls } = await json('skip billing orders:0:0');
  expect(state).toBe('unconfirmed');
  expect(calls).toHaveLength(2);
  expect(calls).toContainEqual(
    expect.objectContaining({ name: 'charge', outcome: 'succeeded', providerKey: requests.charge[0] }),
  );

  await serve(reader, true);
  await expect.poll(() => results, pollOptions).toEqual(['receipt 1']);
  await expect.poll(storedRows, pollOptions).toEqual([]);
  expect([requests.charge.length, new Set(requests.mail).size]).toEqual([1, 1]);
});
