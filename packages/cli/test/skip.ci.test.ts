import { type ConsumeOptions, createClient } from '@sendonce/client';
import { UnprocessableError } from '@sendonce/consumer';
import { offsetCommit } from '@sendonce/kafka-protocol';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { readSkips } from '../src/kafka/skips.ts';
import type { Timeline } from '../src/reports/find.ts';
import { failingEventAt, skipEvent } from '../src/reports/skip.ts';
import { openSources } from '../src/reports/sources.ts';
import type { Status } from '../src/reports/status.ts';
import { createDatabase, logger, sendonce } from './command.testkit.ts';
import { startUi } from './ui.testkit.ts';

let postgres: PostgresService;
beforeAll(async () => {
  postgres = await startPostgres();
});
afterAll(() => postgres?.close());

const pollOptions = { timeout: 60_000, interval: 200 };
const dayMs = 86_400_000;
let databases = 0;

async function start() {
  const kafka = createMemoryCluster({
    profile: 'kafka-4',
    topics: { orders: { retentionMs: 7 * dayMs }, 'billing.dlq': {} },
  });
  const address = await kafka.listen();
  onTestFinished(() => address.close());
  const { url, pool } = await createDatabase(postgres, `skip_${process.pid}_${++databases}`);
  const environment = { KAFKA_BROKERS: address.brokers.join(), DATABASE_URL: url };
  const client = await createClient({ kafka, postgres: pool, logger });
  onTestFinished(() => client.close());
  const run = (args: string) => sendonce(args, environment);
  const json = async <T>(args: string): Promise<T> => JSON.parse((await run(`${args} --json`)).out);
  const handled: string[] = [];
  return {
    ...{ kafka, client, pool, environment, run, json, handled },
    send: (key: string, value: string, more = {}) => client.producer.send({ topic: 'orders', key, value, ...more }),
    /** A value that starts with `bad` fails, and `bad charge` makes a call first. */
    consume: (options: Partial<ConsumeOptions>) =>
      client.consume({
        ...{ groupId: 'billing', topics: ['orders'], commitIntervalMs: 10, ...(options as object) },
        async handle({ key, value }, { call }) {
          if (String(value) === 'bad charge') await call('charge', async () => 'paid');
          if (String(value).startsWith('bad')) throw Object.assign(new Error('No tax rate'), { code: 'NO_RATE' });
          if (String(value) === 'invalid') throw new UnprocessableError('Invalid');
          handled.push(`${key} ${value}`);
        },
      }),
    group: async () => (await json<Status>('status')).groups[0],
    outcomes: async (key: string) => (await json<Timeline>(`find ${key}`)).events.map(({ groups }) => groups[0]!),
  };
}

test('waiting keys are reported apart from the lag, and a skip releases one', async () => {
  const { run, json, send, consume, group, outcomes, handled, environment } = await start();
  const paid = { headers: { 'idempotency-key': 'paid-1' } };
  await send('ann', 'bad charge', { timestamp: Date.now() - 4 * dayMs });
  await send('eve', 'paid', paid);
  await send('ann', 'shipped');
  await send('eve', 'paid', paid);
  await send('bob', 'bad');
  await send('joe', 'invalid');
  await consume({ holdKeys: true, deadLetterTopic: 'billing.dlq' });
  const waitingKeys = [
    { key: 'ann', code: 'NO_RATE', position: { offset: '0' }, since: expect.any(String) },
    { key: 'bob', code: 'NO_RATE', position: { offset: '4' } },
  ];
  await expect.poll(group, pollOptions).toMatchObject({ lag: 0, ageMs: 0, blocked: [], waitingKeys });
  expect(await json('lag billing')).toMatchObject({ lag: 0, waitingKeys, partitions: [{ committed: '0', end: '6' }] });
  expect((await run('lag billing')).out).toMatch(/^ann +orders:0:0 +4d.* NO_RATE\n.*\n\nTotal lag: 0, apart from 2/m);
  expect((await json<Status>('status')).problems.map(({ reason }) => reason)).toEqual([
    expect.stringMatching(/^Kafka may delete the waiting event orders:0:0 \(key ann\) in 2d 23h/),
    expect.stringMatching(/^2 keys wait for a retry after NO_RATE. The oldest event is orders:0:0 \(key ann\), 4d/),
    'It holds 1 dead letter.',
  ]);
  expect((await outcomes('eve')).map(({ state }) => state)).toEqual(['handled', 'duplicate']);
  const held = { state: 'waiting', code: 'NO_RATE', heldAt: { offset: '0' } };
  expect(await outcomes('ann')).toMatchObject([{ ...held, isSkippable: true }, held]);
  expect((await run('find ann')).out.match(/sendonce skip.*/g)).toEqual(['sendonce skip billing orders:0:0']);

  for (const [args, reason] of [
    ['billing orders:0:1', 'has finished it'],
    ['billing orders:0:2', 'waits behind orders:0:0'],
    ['billing orders:0:6', 'no record at this offset'],
    ['billing orders:1:0', 'partition does not exist'],
    ['billing billing.dlq:0:0', 'does not read this topic'],
    ['mail orders:0:0', 'Group "mail" does not exist'],
  ])
    expect(await run(`skip ${args} --force`)).toMatchObject({ code: 1, err: expect.stringContaining(reason!) });
  expect(await run('skip billing ann')).toMatchObject({ code: 2, err: expect.stringContaining('TOPIC:PARTITION') });
  expect(await run('skip billing orders:0:0')).toMatchObject({
    code: 2,
    out: expect.stringMatching(/does not undo its call "charge".*\n.*new idempotency key.*\nNothing was skipped/),
  });
  const unreadable = { ...environment, DATABASE_URL: `${environment.DATABASE_URL}_missing` };
  expect(await sendonce('skip billing orders:0:4', unreadable)).toMatchObject({
    code: 2,
    out: expect.stringContaining('Recorded calls are unknown'),
  });
  expect((await outcomes('ann'))[0]).not.toHaveProperty('skippedAt');

  // Both replace the partition's list of skips at once.
  const results = await Promise.all([json('skip billing orders:0:0 --force'), json('skip billing orders:0:4')]);
  expect(results).toMatchObject([{ state: 'dead-lettered', calls: [{ name: 'charge' }] }, { state: 'dead-lettered' }]);
  await expect.poll(() => handled, pollOptions).toEqual(['eve paid', 'ann shipped']);
  expect(await outcomes('ann')).toMatchObject([
    { state: 'dead-lettered', code: 'SKIPPED', skippedAt: expect.any(String) },
    { state: 'handled' },
  ]);
  expect((await json<Status>('status')).groups).toMatchObject([{ group: 'billing', waitingKeys: [] }]);
});

test.each([
  ['a tenant', { tenant: { header: 'customer' } }],
  ['a function as its key', { key: ({ key }) => `order of ${key}` }],
  ['a list as its key', { key: [{ header: 'customer' }, 'record-key'] }],
  ['another original topic', { originalTopics: { orders: 'former-orders' } }],
  ['a namespace', { namespace: 'former-name' }],
] satisfies [string, ConsumeOptions['dedup']][])(
  'skip asks about only the event’s own calls if the stopped group has %s',
  async (_, dedup) => {
    const { json, send, consume, group, client } = await start();
    await send('ann', 'bad charge', { headers: { customer: 'north' } });
    await send('bob', 'bad', { headers: { customer: 'south' } });
    const consumer = await consume({ holdKeys: true, dedup });
    await expect.poll(group, pollOptions).toMatchObject({ waitingKeys: [{ key: 'ann' }, { key: 'bob' }] });
    const mailed = new Set<string>();
    await client.consume({
      ...{ groupId: 'mail', topics: ['orders'], holdKeys: true },
      async handle({ key }, { call }) {
        await call('mail', async () => 'sent');
        mailed.add(String(key));
        throw new Error('No template');
      },
    });
    await expect.poll(() => mailed.size, pollOptions).toBe(2);
    await consumer.close();
    const charge = { name: 'charge', outcome: 'succeeded' };
    expect(await json('skip billing orders:0:0')).toMatchObject({ state: 'unconfirmed', calls: [charge], unknown: [] });
    expect(await json('skip billing orders:0:1')).toMatchObject({ state: 'pending', calls: [] });
    const { events } = await json<Timeline>('find orders:0:0');
    expect(events[0]!.groups.find((each) => each.group === 'billing')).toMatchObject({ calls: [charge] });
  },
);

test("skip finds a duplicate's call, and says that it is unknown if that has no position", async () => {
  const { client, json, send, group, pool } = await start();
  for (const _copy of [1, 2]) await send('ann', 'order');
  const consumer = await client.consume({
    ...{ groupId: 'billing', topics: ['orders'], commitIntervalMs: 10, holdKeys: true, deadLetterTopic: 'billing.dlq' },
    dedup: { key: ({ key }) => `order of ${key}` },
    async handle({ offset }, { call }) {
      if (offset > 0n) throw new Error('No tax rate');
      await call('charge', async () => 'paid');
      throw new UnprocessableError('Invalid');
    },
  });
  await expect.poll(group, pollOptions).toMatchObject({ waitingKeys: [{ position: { offset: '1' } }] });
  await consumer.close();
  expect(await json('skip billing orders:0:1')).toMatchObject({ state: 'unconfirmed', calls: [{ name: 'charge' }] });
  // Releases up to 0.10.0 wrote no position.
  await pool.query(`UPDATE sendonce.sendonce_dedup_v7_calls SET result = replace(result, '"madeFor"', '"other"')`);
  expect(await json('skip billing orders:0:1')).toMatchObject({ state: 'unconfirmed', calls: [], unknown: [{}] });
  expect(await json('skip billing orders:0:1 --force')).toMatchObject({ state: 'pending' });
});

test('with holdKeys, a rewind gives a skipped event another try, unless a later event of its key has run', async () => {
  const { client, run, json, send, consume, group } = await start();
  for (const [key, value] of [
    ['ann', 'bad'],
    ['bob', 'bad'],
    ['bob', 'paid'],
    ['eve', 'bad'],
  ])
    await send(key!, value!);
  const broken = await consume({ holdKeys: true });
  await expect.poll(group, pollOptions).toMatchObject({ waitingKeys: [{}, {}, {}] });
  await broken.close();
  for (const offset of [0, 1, 3]) await run(`skip billing orders:0:${offset}`);
  const skipping = await consume({ holdKeys: true });
  await client.idle();
  await skipping.close();
  expect(await json('rewind billing --since 1h --execute')).toMatchObject({
    state: 'rewound',
    withoutKey: 3,
    givenUp: 1,
  });
  const tried: string[] = [];
  await client.consume({
    ...{ groupId: 'billing', topics: ['orders'], holdKeys: true },
    handle({ key }) {
      tried.push(String(key));
      if (String(key) === 'eve') throw new Error('Still broken');
    },
  });
  await client.idle();
  expect(tried.toSorted()).toEqual(['ann', 'eve']);
});

test('skip asks about a call that was made in an earlier retry topic', async () => {
  const { json, send, client } = await start();
  await send('ann', 'order', { headers: { customer: 'north' } });
  await client.consume({
    ...{ groupId: 'billing', topics: ['orders'], commitIntervalMs: 10, retryDelaysMs: [1, 2] },
    deadLetterTopic: 'billing.dlq',
    dedup: { tenant: { header: 'customer' } },
    async handle({ topic }, { call }) {
      if (topic !== 'orders') await call('charge', async () => 'paid');
      // An outage blocks the partition, where another error would make a dead letter.
      if (topic === 'billing.retry-2')
        await call('mail', () => Promise.reject(Object.assign(new Error('Down'), { retriable: true })));
      throw new Error('No tax rate');
    },
  });
  await expect
    .poll(async () => (await json<Status>('status')).groups[0]?.blocked, pollOptions)
    .toMatchObject([{ position: { topic: 'billing.retry-2' } }]);
  expect(await json('skip billing billing.retry-2:0:0')).toMatchObject({
    state: 'unconfirmed',
    calls: expect.arrayContaining([expect.objectContaining({ name: 'charge', outcome: 'succeeded' })]),
  });
});

test('skip does not ask about a call for the same offset of a topic that was since recreated', async () => {
  const { kafka, json, send, consume, group } = await start();
  const options = { holdKeys: true, dedup: { tenant: { header: 'customer' } } };
  await send('ann', 'bad charge', { headers: { customer: 'north' } });
  const consumer = await consume(options);
  await expect.poll(group, pollOptions).toMatchObject({ waitingKeys: [{ key: 'ann' }] });
  await consumer.close();
  kafka.deleteTopic('orders');
  kafka.createTopic('orders');
  await send('bob', 'bad', { headers: { customer: 'south' } });
  await consume(options);
  await expect.poll(group, pollOptions).toMatchObject({ waitingKeys: [{ key: 'bob' }] });
  expect(await json('skip billing orders:0:0')).toMatchObject({ state: 'skipped', calls: [] });
});

test('a waiting event that Kafka has deleted is still skipped and dead-lettered', async () => {
  const { kafka, json, send, consume, group, handled } = await start();
  await send('ann', 'bad');
  await send('ann', 'shipped');
  await consume({ holdKeys: true, deadLetterTopic: 'billing.dlq' });
  await expect.poll(group, pollOptions).toMatchObject({ lag: 0, waitingKeys: [{ key: 'ann' }] });
  kafka.partition('orders', 0).deleteRecordsBefore(2);
  expect(await json('skip billing orders:0:0')).toMatchObject({ state: 'dead-lettered' });
  await expect.poll(() => handled, pollOptions).toEqual(['ann shipped']);
});

test('the lag counts what a key has left, and not the finished events after it', async () => {
  const { client, json, send, group } = await start();
  for (const key of ['ann', 'bob', 'eve', 'ann', 'joe', 'ann']) await send(key, 'paid');
  const released = Promise.withResolvers<void>();
  onTestFinished(() => released.resolve());
  await client.consume({
    ...{ groupId: 'billing', topics: ['orders'], commitIntervalMs: 10, holdKeys: true, concurrency: 2 },
    handle: ({ key }) => String(key) === 'ann' && released.promise,
  });
  await expect.poll(group, pollOptions).toMatchObject({ lag: 3, isExact: true });
  expect(await json('lag billing')).toMatchObject({ lag: 3 });
});

test('the page skips a blocking event only with changes allowed, and after its preview', async () => {
  const { run, send, consume, group, outcomes, handled, environment } = await start();
  await send('ann', 'bad charge');
  await send('bob', 'paid');
  await consume({});
  await expect.poll(group, pollOptions).toMatchObject({ blocked: [{ code: 'NO_RATE' }], waitingKeys: [] });
  expect((await run('skip billing orders:0:1')).err).toContain('blocked by NO_RATE, at orders:0:0');
  await using readOnly = await startUi([], environment);
  await using ui = await startUi(['--allow-changes'], environment);
  const ask = async ({ url }: typeof ui, method: string, path: string) => {
    const headers = { origin: new URL(url).origin };
    const response = await fetch(`${url}api/events/${path}&group=billing&position=orders:0:0`, { method, headers });
    return JSON.parse((await response.text()).trim().split('\n').at(-1)!);
  };
  const { before, notes } = await ask(ui, 'GET', 'skip/preview?');
  expect(notes).toEqual([expect.stringContaining('call "charge"'), expect.stringContaining('new idempotency key')]);
  expect(await ask(readOnly, 'POST', `skip?before=${before}`)).toEqual({ error: expect.stringContaining('read-only') });
  expect(await ask(ui, 'POST', 'skip?')).toEqual({ error: expect.stringContaining('missing') });
  expect(await ask(ui, 'POST', 'skip?before=other')).toEqual({ error: expect.stringContaining('have changed') });
  expect(await ask(ui, 'POST', `skip?before=${before}`)).toEqual({ message: expect.stringMatching(/^Skipped/) });
  await expect.poll(() => handled, pollOptions).toEqual(['bob paid']);
  expect(await outcomes('ann')).toMatchObject([{ state: 'skipped', calls: [{ name: 'charge' }] }]);
  expect(await run('find ann')).toMatchObject({ code: 0, out: expect.stringContaining('with sendonce skip') });
});

test('with concurrency, the first of several failing events is the one to skip', async () => {
  const { json, send, consume, group } = await start();
  for (const key of ['ann', 'bob', 'eve', 'joe']) await send(key, 'bad');
  await consume({ concurrency: 4 });
  await expect.poll(group, pollOptions).toMatchObject({ blocked: [{ key: 'ann' }] });
  expect(await json('skip billing orders:0:0')).toMatchObject({ state: 'skipped' });
});

test('the skip of a stopped group is pending until its consumer starts', async () => {
  const { run, json, send, consume, group, outcomes, handled } = await start();
  await send('ann', 'bad');
  await send('ann', 'shipped');
  const consumer = await consume({ holdKeys: true });
  await expect.poll(group, pollOptions).toMatchObject({ waitingKeys: [{ key: 'ann' }] });
  await consumer.close();
  expect((await json<Status>('status')).problems.at(-1)?.reason).toContain('no member');
  expect(await run('skip billing orders:0:0')).toMatchObject({ code: 3, out: expect.stringContaining('no member') });
  expect((await run('find ann')).out).toContain('no consumer has acted on it yet');
  await consume({ holdKeys: true });
  await expect.poll(() => outcomes('ann'), pollOptions).toMatchObject([{ state: 'skipped' }, { state: 'handled' }]);
  expect(handled).toEqual(['ann shipped']);
});

test('repeated starts and a crashing event are named, unlike the counts of a healthy consumer', async () => {
  const { kafka, run, json, send } = await start();
  for (const key of ['ann', 'bob']) await send(key, 'paid');
  const transport = kafka.transport();
  await transport.connect();
  onTestFinished(() => transport.close());
  /** Commits as a process that is then killed: the starts, and each suspect's offset and count. */
  const reasonsAfter = async (crashes: number[]): Promise<string[]> => {
    const partitions = [
      {
        partitionIndex: 0,
        committedOffset: 0n,
        committedMetadata: `sendonce zzextzz${[0, 2, crashes.length, ...crashes].join('z')}`,
      },
    ];
    const request = { groupId: 'billing', generationIdOrMemberEpoch: -1, topics: [{ name: 'orders', partitions }] };
    const options = { timeoutMs: 60_000, connection: 'admin', versions: { min: 2, max: 9 } };
    for (const { brokerId } of (await transport.metadata(['orders'])).brokers)
      await transport.request(brokerId, offsetCommit, request, options);
    return (await json<Status>('status')).problems
      .map(({ reason }) => reason)
      .filter((each) => !/no member/.test(each));
  };
  expect(await reasonsAfter([2, 1, 1])).toEqual([]);
  expect(await run('skip billing orders:0:1')).toMatchObject({ code: 1 });
  expect(await reasonsAfter([3])).toEqual([
    expect.stringMatching(/started at least 3 times .* at orders:0:0 \(key ann\)/),
  ]);
  expect(await reasonsAfter([3, 1, 3])).toEqual([expect.stringMatching(/at least 2 times .* orders:0:1 \(key bob\)/)]);
  expect((await run('find bob')).out).toMatch(/has ended at least 2 times.*sendonce skip billing orders:0:1/s);
  expect(await run('skip billing orders:0:0')).toMatchObject({ code: 1 });
  expect(await json('skip billing orders:0:1')).toMatchObject({ state: 'pending' });
});

test('a skip is withdrawn if a retry succeeds first', async () => {
  const { client, run, send, group, environment } = await start();
  await send('ann', 'paid');
  const [started, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  await client.consume({
    ...{ groupId: 'billing', topics: ['orders'], holdKeys: true, commitIntervalMs: 10 },
    handle(_message, { attempt }) {
      if (attempt === 1) throw new Error('Timed out');
      started.resolve();
      return released.promise;
    },
  });
  await started.promise;
  await expect.poll(group, pollOptions).toMatchObject({ waitingKeys: [{ key: 'ann' }] });
  expect(await run('skip billing orders:0:0 --timeout 1')).toMatchObject({
    code: 3,
    out: expect.stringMatching(/has not acted on it.*restarting, lack DESCRIBE on the group "billing.sendonce-skips"/),
  });
  await using sources = await openSources({}, { environment, timeoutMs: 30_000, onProgress: () => {} });
  const event = await failingEventAt(sources, 'billing', { topic: 'orders', partition: 0, offset: '0' });
  released.resolve();
  expect(await skipEvent(sources, event, pollOptions.timeout)).toMatchObject({ state: 'handled' });
  expect((await readSkips(await sources.kafka(), 'billing')).get('orders-0')).toEqual([]);
});
