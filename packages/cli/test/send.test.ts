import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { forwarded } from '@sendonce/producer-core/transport';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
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
    [defined('{"type":"placed","id":"7","totl":5}'), /would drop the field "totl"/],
    [defined('{"type":"paid","id":"7","totl":5}'), /would drop the field "totl"/],
    [['orders', 'null', '--key', 'a'], /--tombstone/],
    [['orders', '--file', fileWith('null\n'), '--key', 'a', '--config', config], /--tombstone/],
    [['orders', '--tombstone'], /needs the record key/],
    [['orders', '{}', '--tombstone', '--key', 'a'], /A tombstone takes no value/],
    [defined('--tombstone', '--key', 'a'), /Set tombstones in defineTopic/],
    [['orders', '{}', '--header', 'tenant'], /--header must be NAME=VALUE/],
    [['orders', '{}', '--header', 'Authorization: Basic YQ=='], /^(?!.*YQ).*--header must be NAME=VALUE/s],
    [['orders', '{}', '--header', 'Idempotency-Key=a'], /Use --idempotency-key/],
    [['orders', '{}', '--header', 'sendonce-replay-for=a'], /sendonce-replay-for is reserved/],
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
    headers: { 'idempotency-key': 'first', tenant: 'a', traceparent: 't' },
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

const generatedKey = { 'idempotency-key': expect.any(String) };

test('a copy keeps own headers that are named like sendonce’s, and drops those of a move or a replay', async () => {
  const { kafka, producer, run } = await startOrders(1);
  const own = { 'delayed-reason': 'depot', 'parked-group': 'B', 'sendonce-team': 'x', 'returned-times': '2' };
  const moved = { 'parked-topic': 'orders', 'parked-partition': '0', 'parked-offset': '0', 'parked-group': 'billing' };
  const replayed = { 'sendonce-positions': 'x', 'sendonce-replay-for': 'billing', 'returned-times': '1' };
  for (const added of [{}, moved, replayed]) {
    const headers = [own, added].flatMap((each) => Object.entries<string>(each));
    const { offset } = await producer.send(forwarded({ topic: 'orders', value: '{}', headers }));
    await run('send', 'orders', '--again', `0:${offset}`);
    expect(kafka.records('orders').at(-1)!.headers).toEqual({ ...own, ...generatedKey });
  }
});

test('--header adds to a new event, and replaces a copy’s header of that name', async () => {
  const { kafka, run } = await startOrders(1);
  const inHeader = ['--config', configWith("type: { header: 'kind' }, events: { placed: order }")];
  await run('send', 'orders', '{}', '--header', 'tenant=a=b,c', '--header', 'empty=');
  await run('send', 'orders', '--again', '0:0', '--header', 'tenant=d');
  await run('send', 'orders', '{"id":"7"}', '--header', 'tenant=e', ...inHeader);
  expect(await run('send', 'orders', '{"id":"7"}', '--header', 'kind=paid', ...inHeader)).toMatchObject({
    code: 2,
    err: expect.stringContaining('Use --type'),
  });
  expect(kafka.records('orders').map(({ headers }) => headers)).toEqual([
    { tenant: 'a=b,c', empty: '', ...generatedKey },
    { tenant: 'd', empty: '', ...generatedKey },
    { tenant: 'e', kind: 'placed', ...generatedKey },
  ]);
});

test('--tombstone sends no value', async () => {
  const { kafka, run } = await startOrders(1);
  const handled = configWith("tombstones: 'handle', events: { placed: order }");
  for (const flags of [[], ['--config', handled]])
    expect((await run('send', 'orders', '--tombstone', '--key', 'a', ...flags)).out).toMatch(
      /^Sent a tombstone to orders with the idempotency key \S+\n$/,
    );
  expect(kafka.records('orders')).toMatchObject(Array(2).fill({ key: 'a', value: null }));
});

test('a field is refused at any depth if it would be dropped, but not if the schema renames, converts or keeps it', async () => {
  const { kafka, run } = await startOrders(1);
  const events = `events: {
    placed: order.extend({ lines: z.array(z.object({ sku: z.string(), note: z.string().nullish() })), tax: z.number().default(0) }),
    renamed: z.object({ id: z.string(), euros: z.number() }).transform(({ id, euros }) => ({ id, cents: euros * 100 })),
    dated: z.object({ id: z.string(), at: z.coerce.date(), extra: z.record(z.string(), z.unknown()) }),
    loose: z.looseObject({ id: z.string() }) }`;
  const config = configWith(events);
  const send = (value: object) => run('send', 'orders', JSON.stringify({ id: '7', ...value }), '--config', config);
  expect((await send({ type: 'placed', lines: [{ sku: 'a' }, { sku: 'b', noet: null }] })).err).toContain(
    '"lines.1.noet"',
  );
  expect(kafka.records('orders')).toEqual([]);
  for (const value of [
    { type: 'placed', lines: [{ sku: 'a', note: null }] },
    { type: 'renamed', euros: 2 },
    { type: 'dated', at: '2026-01-01', extra: { a: { b: [] }, c: {} } },
    { type: 'loose', anything: { at: ['all'] } },
  ])
    expect(await send(value)).toMatchObject({ code: 0 });
});

test('a value that no record can hold is refused unparsed, and the limit is the producer’s', async () => {
  const { kafka, run } = await startOrders(1);
  const padded = (length: number): string => JSON.stringify({ type: 'placed', id: '7', pad: 'x'.repeat(length) });
  const files = [1_048_576, 5_000_000].map((length) => fileWith(padded(length)));
  const almost = fileWith(padded(1_048_520));
  const parse = vi.spyOn(JSON, 'parse');
  onTestFinished(() => parse.mockRestore());
  const refusal = { code: 2, err: expect.stringMatching(/maxRequestSize.*Nothing was sent/) };
  // A device has no size to ask for, and no end.
  for (const file of [...files, '/dev/zero'])
    expect(await run('send', 'orders', '--file', file)).toMatchObject(refusal);
  expect(await run('send', 'orders', '--file', files[1]!, '--config', config)).toMatchObject(refusal);
  expect(parse.mock.calls.filter(([text]) => text.length > 1_000_000).length).toBe(0);
  expect(await run('send', 'orders', '--file', almost)).toMatchObject(refusal);
  expect(kafka.records('orders')).toEqual([]);

  const utf16 = fileWith(Buffer.from(`\uFEFF${padded(900_000)}`, 'utf16le'));
  expect((await run('send', 'orders', '--file', utf16)).code).toBe(0);
  const indented = fileWith(`{${' '.repeat(2_000_000)}"type":"placed","id":"7"}`);
  expect((await run('send', 'orders', '--file', indented, '--config', config)).code).toBe(0);
  const larger = fileWith("export default { producer: { maxRequestSize: 2e6, compression: 'gzip' } };", 'mjs');
  expect((await run('send', 'orders', '--file', files[0]!, '--config', larger)).code).toBe(0);
});
