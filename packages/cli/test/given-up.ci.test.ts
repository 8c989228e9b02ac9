import { type PostgresService, type RedisService, startPostgres, startRedis } from '@sendonce/test-services/databases';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { Status } from '../src/reports/status.ts';
import { billing, startService } from './calls.testkit.ts';

let postgres: PostgresService;
let redis: RedisService;
beforeAll(async () => {
  [postgres, redis] = await Promise.all([startPostgres(), startRedis({ own: true })]);
});
afterAll(() => Promise.all([postgres?.close(), redis?.close()]));

test.each(['Postgres', 'Redis'])(
  'on %s, find tells an event that onGiveUp has finished from a success',
  async (store) => {
    const service = await startService(store === 'Redis' ? { redis } : { postgres });
    await service.client.consume({
      ...billing,
      handle({ value }) {
        if (String(value) !== 'paid') throw new Error('No such account.');
      },
      async onGiveUp({ value }, { call, error }) {
        if (String(value) === 'declined') throw error;
        await call('refund', () => {});
        if (String(value) === 'half') throw new Error('a bug');
      },
    });
    await service.order('paid', 'refunded', 'half', 'declined');
    expect((await service.run('tail orders')).out).toMatch(
      /paid +billing: handled\n.*refunded +billing: handled by onGiveUp\n/,
    );
    expect((await service.run('find declined')).out).toMatch(/^(?!.*onGiveUp).*dead-lettered/s);
    expect((await service.run('find paid')).out).toMatch(/^(?!.*onGiveUp).*handled at/s);
    expect((await service.run('find refunded')).out).toMatch(/^(?!.*handled at).*failed, and finished by onGiveUp at/s);
    expect((await service.run('find half')).out).toMatch(/GIVE_UP_UNFINISHED.*"\(onGiveUp\) refund"/s);
  },
);

test('under dev, find shows the error of an event that onGiveUp has finished, also after later failures', async () => {
  const { client, order, run, json, environment } = await startService({ redis });
  const { cluster } = await json<Status>('status');
  const dev = { brokers: environment.KAFKA_BROKERS, clusterId: cluster!.id, password: 'made-up' };
  vi.stubEnv('SENDONCE_DEV', JSON.stringify(dev));
  await client
    .consume({
      ...billing,
      handle: ({ value }) => Promise.reject(new Error(`No account for ${value}.`)),
      onGiveUp() {},
    })
    .finally(() => vi.unstubAllEnvs());
  await order('ann', 'bob');
  await expect.poll(async () => (await run('find bob')).out, { timeout: 30_000 }).toContain('No account for bob.');
  expect((await run('find ann')).out).toMatch(/finished by onGiveUp at .*\n +error: No account for ann\./);
  await expect.poll(() => json('status'), { timeout: 30_000 }).toMatchObject({ problems: [] });
});

test('rewind --again does not pay an event that onGiveUp has refunded', async () => {
  const { client, order, run, idle } = await startService({ postgres });
  const since = new Date(Date.now() - 60_000).toISOString();
  const paid: string[] = [];
  const consume = (refused: string) =>
    client.consume({
      ...billing,
      handle({ value }) {
        if (String(value) === refused) throw new Error('No such account.');
        paid.push(String(value));
      },
      onGiveUp() {},
    });
  const first = await consume('refunded');
  await order('a', 'refunded', 'b');
  await first.close();
  const until = new Date().toISOString();
  expect(await run(`rewind billing --again --since ${since} --until ${until} --execute`)).toMatchObject({ code: 0 });
  await consume('none');
  await idle();
  expect(paid).toEqual(['a', 'b', 'a', 'b']);
});
