import { PassThrough } from 'node:stream';
import { createConsumer } from '@sendonce/consumer';
import { createProducer } from '@sendonce/producer-core';
import { forwarded } from '@sendonce/producer-core/transport';
import { until } from '@sendonce/test-services/until';
import { expect, onTestFinished, test, vi } from 'vitest';
import { run as runProgram } from '../src/index.ts';
import { timelineOf } from '../src/reports/find.ts';
import { openSources } from '../src/reports/sources.ts';
import type { Status } from '../src/reports/status.ts';
import { logger } from './command.testkit.ts';
import { startOrders } from './topic.testkit.ts';
import { startUi } from './ui.testkit.ts';

const keysOf = ({ events }: { events: readonly { key: unknown }[] }): unknown[] => events.map(({ key }) => key);

test('tail reads as many records of a long topic as of a short one, and joins no group', async () => {
  const { producer, environment, run, latest } = await startOrders();
  await using sources = await openSources({}, { environment, timeoutMs: 30_000, onProgress() {} });
  let sent = 0;
  const recordsReadAfter = async (count: number): Promise<number> => {
    const next = () => ({
      topic: 'orders',
      partition: sent % 2,
      timestamp: Date.now() - 60_000 + sent,
      key: `${sent++}`,
      value: 'x',
    });
    await Promise.all(Array.from({ length: count }, () => producer.send(next())));
    return (await timelineOf(sources, { key: null, topics: ['orders'], limit: 3 })).searched.records;
  };
  expect([await recordsReadAfter(20), await recordsReadAfter(5_000)]).toEqual([12, 12]);
  expect(await latest('--limit', '3')).toMatchObject({
    events: [{ key: '5017' }, { key: '5018' }, { key: '5019' }],
    hasMore: true,
  });
  expect(JSON.parse((await run('status', '--json')).out).groups).toEqual([]);
});

test('tail finds events behind aborted records, and a new event with an old timestamp', async () => {
  const { kafka, producer, latest } = await startOrders(1);
  for (const key of ['a', 'b']) await producer.send({ topic: 'orders', key, value: 'x' });
  await using other = await createProducer({ transport: kafka.transport(), transactionalId: 'shop', logger });
  const aborted = other.transaction(async (tx) => {
    await Promise.all(Array.from({ length: 50 }, () => tx.send({ topic: 'orders', key: 'aborted', value: 'x' })));
    throw new Error('Rolled back');
  });
  await expect(aborted).rejects.toThrow('Rolled back');
  await until(async () => expect(await latest('--limit', '2')).toMatchObject({ unknown: [], hasMore: false }));
  expect(keysOf(await latest('--limit', '2'))).toEqual(['a', 'b']);
  await producer.send({ topic: 'orders', key: 'old', value: 'x', timestamp: Date.now() - 3_600_000 });
  expect(keysOf(await latest('--limit', '2'))).toEqual(['old', 'b']);
});

test('tail hides values, escapes users’ text, and tells an empty topic from a missing one', async () => {
  const { producer, run } = await startOrders(1);
  expect(await run('tail', 'orders')).toMatchObject({ code: 0, out: 'No events.\n' });
  expect(await run('tail', 'ordrs')).toMatchObject({
    code: 3,
    out: expect.stringMatching(/^Unknown: topic ordrs: it does not exist/),
  });
  await producer.send({ topic: 'orders', key: 'a\n\u001b[2J', value: '{"type":"placed","card":"private"}' });
  expect((await run('tail', 'orders')).out).toMatch(
    /^AT +AGE +TYPE +KEY +OUTCOME\n0:0 +\w+ +- +a\\u\{a\}\\u\{1b\}\[2J +no group\n$/,
  );
  expect((await run('tail', 'orders', '--json')).out).not.toMatch(/placed|private/);
  expect((await run('tail', 'orders', '--values')).out).toMatch(
    / placed .*\n {2}value: \{"type":"placed","card":"private"\}\n/,
  );
});

function startFollowing(environment: Record<string, string>, topic = 'orders', ...flags: string[]) {
  const [stdout, interrupt] = [new PassThrough(), new AbortController()];
  const exited = runProgram(['tail', topic, '-f', '--json', ...flags], {
    environment,
    stdout,
    stderr: new PassThrough().resume(),
    interrupt: interrupt.signal,
  });
  onTestFinished(() => interrupt.abort());
  const keys: string[] = [];
  stdout.on('data', (text) =>
    keys.push(
      ...String(text)
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line).key),
    ),
  );
  return { stdout, interrupt, exited, keys };
}

test('--follow prints each event once, and ends with an interrupt or when its reader has gone', async () => {
  const { producer, environment } = await startOrders(1);
  const [first, second] = [startFollowing(environment), startFollowing(environment)];
  for (const key of ['a', 'b']) {
    await producer.send({ topic: 'orders', key, value: 'x' });
    await until(() => first.keys.includes(key));
  }
  first.interrupt.abort();
  second.stdout.destroy();
  expect([await first.exited, await second.exited, first.keys]).toEqual([0, 0, ['a', 'b']]);
});

test.for([
  ['a fast', 300_000, 0],
  ['a slow', 0, -300_000],
] as const)('--follow prints a new event in another partition despite %s clock', async ([, earlierMs, laterMs]) => {
  const { producer, environment } = await startOrders();
  const send = (partition: number, key: string, skewMs: number) =>
    producer.send({ topic: 'orders', partition, key, value: 'x', timestamp: Date.now() + skewMs });
  for (const key of ['a', 'b']) await send(0, key, earlierMs);
  const { keys } = startFollowing(environment, 'orders', '--limit', '2');
  await until(() => keys.length === 2);
  for (const key of ['c', 'd', 'e']) {
    await send(1, key, laterMs);
    await until(() => keys.includes(key));
  }
  expect(keys).toEqual(['a', 'b', 'c', 'd', 'e']);
});

test('the page lists a new event despite a fast clock', async () => {
  const { producer, environment } = await startOrders();
  const ahead = { topic: 'orders', partition: 0, key: 'ahead', value: 'x', timestamp: Date.now() + 300_000 };
  await Promise.all(Array.from({ length: 20 }, () => producer.send(ahead)));
  await producer.send({ topic: 'orders', partition: 1, key: 'new', value: 'y' });
  await using ui = await startUi([], environment);
  const lines = (await (await fetch(`${ui.url}api/tail?topic=orders&values=yes`)).text()).trim().split('\n');
  expect(JSON.parse(lines.at(-1)!).events).toMatchObject([
    { key: 'new', value: 'y' },
    ...Array(19).fill({ value: 'x' }),
  ]);
});

test('the tail of a dead-letter topic has the latest dead letters, however old their events are', async () => {
  const { producer, run } = await startOrders();
  for (const [offset, key] of ['a', 'b', 'old'].entries()) {
    const origin = { topic: 'orders', partition: 0, offset, timestamp: key === 'old' ? 1 : Date.now() };
    const headers = Object.entries(origin).map(([name, value]) => [`parked-${name}`, `${value}`] as const);
    await producer.send(forwarded({ topic: 'billing.dlq', key, value: key, headers }));
  }
  expect(JSON.parse((await run('tail', 'billing.dlq', '--limit', '2', '--values', '--json')).out)).toMatchObject({
    events: [{ value: 'old' }, { value: 'b' }],
    hasMore: true,
  });
});

const withoutLine = (text: string | undefined) => text?.replace(/ \(at \S+\)$/, '');

/** A consumer fails with each event's value as its error, until it is fixed. */
async function startFailing(holdKeys: boolean, devClusterId: 'own' | 'another' | null) {
  const orders = await startOrders(1);
  const { kafka, environment, producer } = orders;
  const clusterId = devClusterId === 'own' ? kafka.context.controller.clusterId : 'memory-other';
  if (devClusterId !== null)
    vi.stubEnv('SENDONCE_DEV', JSON.stringify({ brokers: environment.KAFKA_BROKERS, clusterId, password: 'made-up' }));
  const state = { isFixed: false, failures: 0 };
  const consumer = await createConsumer({
    ...{
      transport: kafka.transport(),
      groupId: 'billing',
      topics: ['orders'],
      from: 'earliest',
      holdKeys,
      logger,
      commitIntervalMs: 10,
    },
    onFailure: () => ({ outcome: 'retry', afterMs: 20 }),
    handle({ value }) {
      if (state.isFixed || String(value) === 'fine') return;
      state.failures++;
      throw new Error(String(value));
    },
  }).finally(() => vi.unstubAllEnvs());
  onTestFinished(() => consumer.close());
  for (const [key, value] of Object.entries({ a: 'No tax rate', b: 'fine', c: 'No account for password=hunter2' }))
    await producer.send({ topic: 'orders', key, value });
  const errors = async () =>
    (await orders.latest()).events.map(({ groups }) => withoutLine(groups[0]?.lastError) ?? null);
  const status = async (): Promise<Status> => JSON.parse((await orders.run('status', '--json')).out);
  return { ...orders, state, errors, status };
}

test.for([
  [false, ['No tax rate', null, null]],
  [true, ['No tax rate', null, 'No account for password=***']],
] as const)(
  'under dev, a failing event shows its last error until it is handled; holdKeys: %s',
  async ([holdKeys, expected]) => {
    const { run, state, errors, status } = await startFailing(holdKeys, 'own');
    await until(async () => expect(await errors()).toEqual(expected));
    const { problems, groups } = await status();
    expect(problems.map(({ lastError }) => withoutLine(lastError)).sort()).toEqual(expected.filter(Boolean).sort());
    expect(groups.map(({ group }) => group)).toEqual(['billing']);
    for (const { lastError } of groups[0]!.waitingKeys) expect(expected).toContain(withoutLine(lastError));
    expect((await run('tail', 'orders')).out).toMatch(
      /\n {2}in billing: No tax rate \(at test\/tail\.test\.ts:\d+:\d+\)\n/,
    );
    for (const args of [['find', 'a'], ['status']])
      expect((await run(...args)).out).toMatch(/last error: No tax rate \(at test\/tail\.test\.ts:\d+:\d+\)\n/);
    state.isFixed = true;
    await until(async () => expect([await errors(), (await status()).problems]).toEqual([[null, null, null], []]));
  },
);

test.for([null, 'another'] as const)(
  'no error’s text reaches a broker that is not dev’s; SENDONCE_DEV names: %s',
  async (named) => {
    const { kafka, state, errors } = await startFailing(false, named);
    await until(() => state.failures > 3);
    expect(await errors()).toEqual([null, null, null]);
    expect(kafka.committedOffset('billing.sendonce-errors.sendonce-skips', 'orders', 0)).toBeNull();
  },
);
