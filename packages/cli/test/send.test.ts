import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { startOrders } from './topic.testkit.ts';

const folder = mkdtempSync(join(tmpdir(), 'sendonce-send-'));
symlinkSync(join(import.meta.dirname, '../../../node_modules'), join(folder, 'node_modules'));
afterAll(() => rmSync(folder, { recursive: true }));

let files = 0;
function fileWith(content: string | Buffer, extension = 'json'): string {
  const path = join(folder, `${++files}.${extension}`);
  writeFileSync(path, content);
  return path;
}

const configWith = (options: string): string =>
  fileWith(
    `import { defineTopic } from '@sendonce/client'; import { z } from 'zod';
    const order = z.object({ id: z.string(), total: z.number().optional() });
    export const orders = defineTopic('orders', { key: (event) => event.id, ${options} });`,
    'mjs',
  );
const config = configWith("events: { placed: order, paid: order.refine(async ({ id }) => id !== 'late', 'too late') }");

test('a definition computes the record key, and takes the type from the value or from --type', async () => {
  const { run, latest } = await startOrders(1);
  const sent = await run(
    'send',
    'orders',
    '{"type":"placed","id":"7"}',
    '--config',
    config,
    '--idempotency-key',
    'a',
    '--json',
  );
  expect(sent).toEqual({
    code: 0,
    out: '{"topic":"orders","idempotencyKey":"a","isValidated":true}\n',
    err: expect.any(String),
  });
  await run('send', 'orders', '{"id":"8"}', '--type', 'paid', '--key', 'own', '--config', config);
  const inHeader = configWith("type: { header: 'kind' }, events: { placed: order }");
  await run('send', 'orders', '{"id":"9"}', '--config', inHeader);
  expect((await latest('--values', '--config', config)).events).toMatchObject([
    { key: '7', businessKey: 'a', value: '{"type":"placed","id":"7"}' },
    { key: 'own', value: '{"type":"paid","id":"8"}' },
    { key: '9', value: '{"id":"9"}' },
  ]);
  expect((await latest('--config', inHeader)).events.at(-1)!.type).toBe('placed');
});

test('a bad event or argument publishes nothing, and the error names the cause', async () => {
  const { kafka, run } = await startOrders(1);
  const defined = (...args: string[]): string[] => ['orders', ...args, '--config', config];
  const cases: [string[], RegExp][] = [
    [defined('{"type":"placed","id":7}'), /"placed" of topic "orders" is invalid: id: /],
    [defined('{"type":"paid","id":"late"}'), /too late/],
    [defined('{"type":"lost","id":"7"}'), /placed, paid/],
    [defined('{"id":"7"}'), /Set --type, or the field "type", to one of placed, paid/],
    [defined('{"type":"paid","id":"7"}', '--type', 'placed'), /names another event type/],
    [defined('{"type":"placed","id":"7","total":12345678901234567891}'), /"total" has too many digits/],
    [defined('[]', '--type', 'placed'), /must be an object/],
    [['orders', '{id:7}'], /Enclose it in single quotes/],
    [['orders', '{}\n{}'], /not one plain JSON value.*position 3/],
    [['orders', '--file', fileWith('{\n"a": 1,\n"b": NaN\n}')], /Unexpected token 'N' in line 3/],
    [['orders', '--file', fileWith(Buffer.from('{"name":"Zoë"}', 'latin1'))], /Save it as UTF-8/],
    [['orders', '--file', fileWith(' \n')], /The value is empty/],
    [['orders', '--file', join(folder, 'missing')], /Cannot read --file/],
    [['orders', '{}', '--file', fileWith('{}')], /not both/],
    [['orders', '{}', '--type', 'placed'], /--type needs the definition/],
    [['orders', '{}', '--idempotency-key', ' '], /not blank/],
    [['ordrs', '{}'], /The topic ordrs does not exist/],
    [['orders', '--again', '0:0'], /There is no event at orders:0:0/],
    [['orders', '--again', '5:0'], /There is no event at orders:5:0/],
    [['orders', '--again', 'billing.dlq:0:0'], /Name an event of orders/],
    [['orders', '{}', '--again', '0:0'], /A copy takes no value/],
  ];
  for (const [args, cause] of cases)
    expect(await run('send', ...args), args.join(' ')).toEqual({ code: 2, out: '', err: expect.stringMatching(cause) });
  expect(kafka.dump('orders', 0)).toEqual([]);
});

test('without a definition the text is sent as it is, from a file in any Unicode encoding', async () => {
  const { run, latest } = await startOrders(1);
  const value = '{"id": 12345678901234567891,\r\n"name": "Zoë"}';
  const utf16 = (): Buffer => Buffer.from(`\uFEFF${value}\r\n`, 'utf16le');
  for (const content of [value, `\uFEFF${value}\n`, utf16(), utf16().swap16()])
    expect((await run('send', 'orders', '--file', fileWith(content))).out).toContain(
      'It was not validated, and has no record key',
    );
  expect((await latest('--values')).events.map((each) => each.value)).toEqual(Array(4).fill(value));
});

test('a real cluster needs its own ID', async () => {
  const { kafka, run, latest } = await startOrders(1);
  const id = '-4L6g3nShT-eMCtK--X86s';
  kafka.context.controller.clusterId = id;
  for (const flags of [[], ['--cluster', 'staging']])
    expect(await run('send', 'orders', '{}', ...flags)).toMatchObject({
      code: 2,
      err: expect.stringContaining(`set --cluster=${id}. Nothing was sent.`),
    });
  expect((await latest()).events).toEqual([]);
  expect((await run('send', 'orders', '{}', `--cluster=${id}`)).code).toBe(0);
  expect((await latest()).events).toHaveLength(1);
});

test('a copy keeps the bytes, the partition and the event’s own headers', async () => {
  const { kafka, producer, run } = await startOrders();
  const record = { topic: 'orders', partition: 1, key: Buffer.from([255]), value: Buffer.from([0, 200]) };
  await producer.send({
    ...record,
    headers: { 'idempotency-key': 'first', tenant: 'a', traceparent: 't', 'returned-times': '1' },
  });
  await producer.send({ ...record, value: null });
  await run('send', 'orders', '--duplicate', '1:0');
  await run('send', 'orders', '--again', 'orders:1:0');
  expect(await run('send', 'orders', '--duplicate', '1:1')).toMatchObject({
    code: 2,
    err: expect.stringContaining('use --again'),
  });
  await run('send', 'orders', '--again', '1:1');
  const records = [];
  for await (const each of kafka.consumer({ groupId: 'test', topics: ['orders'] })) if (records.push(each) === 5) break;
  const copies = records.slice(2);
  const headersOf = (index: number) =>
    Object.fromEntries(copies[index]!.headers.map(([name, value]) => [name, String(value)]));
  expect(copies).toMatchObject([record, record, { ...record, value: null }]);
  expect([headersOf(0), headersOf(1)]).toEqual([
    { tenant: 'a', 'idempotency-key': 'first' },
    { tenant: 'a', 'idempotency-key': expect.stringMatching(/^[\da-f-]{14}7[\da-f-]{21}$/) },
  ]);
});

test('a CommonJS module may export only definitions too', async () => {
  const { run } = await startOrders(1);
  const definition =
    "require('@sendonce/client').defineTopic('orders', { events: { placed: require('zod').z.object({}) } })";
  const config = fileWith(`module.exports = { orders: ${definition} };`, 'cjs');
  expect(JSON.parse((await run('send', 'orders', '{}', '--json', '--config', config)).out).isValidated).toBe(true);
});
