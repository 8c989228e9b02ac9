import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, onTestFinished, test } from 'vitest';
import type { CountedDeadLetterPage } from '../src/reports/dead-letters.ts';
import { logger, sendonce } from './command.testkit.ts';
import { definitionFlag } from './config.testkit.ts';
import { startUi } from './ui.testkit.ts';

const paid = { 'idempotency-key': 'paid-1' };

async function start() {
  const kafka = createMemoryCluster({ profile: 'kafka-4', topics: { orders: {}, 'billing.dlq': {} } });
  const address = await kafka.listen();
  onTestFinished(() => address.close());
  const producer = await createProducer({ transport: kafka.transport(), logger });
  onTestFinished(() => producer.close());
  const environment = { KAFKA_BROKERS: address.brokers.join() };
  const failure = {
    'parked-topic': 'orders',
    'parked-partition': '0',
    'parked-group': 'billing',
    'parked-error': 'No',
  };
  const fail = (offset: number, headers = {}, value = '{"type":"paid","card":"private"}') =>
    producer.send({
      ...{ topic: 'billing.dlq', key: 'order-1', value, timestamp: 0 },
      headers: { ...failure, 'parked-offset': `${offset}`, ...headers },
    });
  const list = (flags = '') => sendonce(`dead-letters list billing.dlq ${flags}`.trim(), environment);
  return { environment, fail, list };
}

test('the list adds each type and marks copies after its other columns, and counts dead letters and events', async () => {
  const { environment, fail, list } = await start();
  await fail(0, { ...paid, traceparent: 'a' });
  await fail(1, { ...paid, traceparent: 'b' });
  await fail(2, { ce_type: '\u001b[2Jgone', 'parked-error': 'x'.repeat(90) });
  await fail(3, {}, '{"type":"ada@example.com"}');
  await fail(3, {}, '{"type":"ada@example.com"}');
  expect(await list()).toEqual({
    code: 0,
    out: `POSITION  TIME                      ORIGIN      GROUP    ATTEMPTS  KEY      CODE  ERROR  TYPE           COPY
0:0       1970-01-01T00:00:00.000Z  orders:0:0  billing  -         order-1  -     No     -              -
0:1       1970-01-01T00:00:00.000Z  orders:0:1  billing  -         order-1  -     No     -              copy of 0:0
0:2       1970-01-01T00:00:00.000Z  orders:0:2  billing  -         order-1  -     ${'x'.repeat(90)}  \\u{1b}[2Jgone  -
0:3       1970-01-01T00:00:00.000Z  orders:0:3  billing  -         order-1  -     No     -              -
0:4       1970-01-01T00:00:00.000Z  orders:0:3  billing  -         order-1  -     No     -              copy of 0:3
`,
    err: 'These 5 dead letters are 3 events and 2 copies.\nListed 5 of 5 messages.\n',
  });
  expect((await sendonce('status', environment)).out).toContain(
    'It holds 5 dead letters. They are 3 events, and the others are copies.',
  );
  const entry = JSON.parse((await list('--json')).out.split('\n')[1]!);
  expect(Object.keys(entry).join()).toBe(
    'topic,partition,offset,time,origin,group,attempts,code,error,key,value,headers,type,copyOf',
  );
  expect(entry).toMatchObject({ type: 'paid', copyOf: { partition: 0, offset: '0', origin: 'orders:0:0' } });
});

test('a dead letter is no copy if its group, topic, tenant or value differs, or if nothing identifies its event', async () => {
  const { fail, list } = await start();
  await fail(0, paid);
  await fail(0, { ...paid, 'parked-group': 'mail' });
  await fail(0, { ...paid, 'parked-topic': 'refunds' });
  await fail(1, { ...paid, tenant: 'other' });
  await fail(2, paid, '{"type":"paid","card":"another"}');
  for (const offset of [3, 4]) await fail(offset);
  for (const _ of [1, 2]) await fail(5, { 'parked-topic': '' });
  const { out, err } = await list();
  expect([/copy/i.test(out), err]).toEqual([false, 'Listed 9 of 9 messages.\n']);
});

test('the page’s counts follow new and discarded dead letters, and a copy of a resolved one counts as an event', async () => {
  const { environment, fail, list } = await start();
  await using ui = await startUi([], environment);
  const read = async () => {
    const body = await (await fetch(`${ui.url}api/dead-letters?topic=billing.dlq`)).text();
    const { total, messages }: CountedDeadLetterPage = JSON.parse(body.trim().split('\n').at(-1)!);
    return { ...total, copies: messages.map(({ copyOf }) => copyOf?.origin ?? null) };
  };
  await fail(0, paid);
  expect(await read()).toEqual({ letters: 1, events: 1, copies: [null] });
  await fail(1, paid);
  const both = { letters: 2, events: 1, copies: [null, 'orders:0:0'] };
  expect(await Promise.all([read(), read()])).toEqual([both, both]);
  await sendonce('dead-letters discard billing.dlq --origin orders:0:0', environment);
  expect(await read()).toEqual({ letters: 1, events: 1, copies: [null] });
  expect((await list(`--all ${definitionFlag('orders', 'paid')}`)).out).toMatch(/^0:1 +open .* paid$/m);
});

test('a producer’s header that is named like sendonce’s tells dead letters apart, and find searches it', async () => {
  const { environment, fail, list } = await start();
  for (const reason of ['depot-4', 'depot-5']) await fail(0, { ...paid, 'delayed-reason': reason });
  expect((await list()).out).not.toContain('copy of');
  const found = async (key: string) => JSON.parse((await sendonce(`find ${key} --json`, environment)).out).events;
  expect([await found('depot-5'), await found('billing')]).toMatchObject([[{ key: 'order-1' }], []]);
});
