import { createClient } from '@sendonce/client';
import { createProducer } from '@sendonce/producer-core';
import { type PostgresService, startPostgres, startRedis } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { connectionOf } from '../src/command-line/connection.ts';
import { createDatabase, logger, sendonce } from './command.testkit.ts';
import { startCommand, writeConfig } from './config.testkit.ts';
import { startUi } from './ui.testkit.ts';

let postgres: PostgresService;
beforeAll(async () => {
  postgres = await startPostgres();
});
afterAll(() => postgres?.close());

async function startCluster() {
  const cluster = createMemoryCluster({ profile: 'kafka-4', topics: { orders: {}, 'billing.dlq': {} } });
  const address = await cluster.listen();
  onTestFinished(() => address.close());
  return { cluster, brokers: address.brokers.join() };
}

const exporting = (options: string): string =>
  writeConfig('sendonce.config.mjs', `import pg from 'pg'; export default ${options};`);
const poolOf = (url: string): string => `new pg.Pool({ connectionString: '${url}' })`;

test('every command that reads Kafka takes its connection from the module', async () => {
  const { cluster, brokers } = await startCluster();
  await using producer = await createProducer({ transport: cluster.transport(), logger });
  const headers = {
    'parked-topic': 'orders',
    'parked-partition': '0',
    'parked-offset': '0',
    'parked-group': 'billing',
  };
  await producer.send({ topic: 'billing.dlq', key: 'order-1', value: 'v', headers });
  const file = exporting(`{ kafka: { brokers: async () => ['${brokers}'] }, migrate: false }`);
  for (const [command, expected] of Object.entries({
    status: 'billing.dlq',
    'find order-1': 'dead-lettered',
    doctor: 'Reached 1 broker',
    'lag nobody': 'nobody',
    'skip nobody orders:0:0': 'nobody',
    'dead-letters list billing.dlq': 'order-1',
  })) {
    const { out, err } = await sendonce([...command.split(' '), '--config', file]);
    expect(out + err, command).toContain(expected);
  }
  expect(await sendonce(['--config', file, 'dead-letters', 'list', 'billing.dlq'])).toMatchObject({ code: 0 });

  await using ui = await startUi(['--config', file, '--allow-changes'], {});
  const request = { method: 'POST', headers: { origin: new URL(ui.url).origin } };
  const response = await fetch(`${ui.url}api/dead-letters/replay?topic=billing.dlq&all&accept=unread`, request);
  expect(await response.text()).toContain('Replayed 1 dead letter');
});

test('Kafka flags win over the module, and the module over variables', async () => {
  const environment = { KAFKA_BROKERS: 'variable:1', KAFKA_CLIENT_ID: 'variable', KAFKA_SSL: 'false' };
  const sasl = { mechanism: 'scram-sha-512', username: 'module', password: 'module' } as const;
  const configured = { brokers: 'module:1', ssl: { servername: 'module' }, sasl };
  const optionsWith = async (kafkaFlags: object) =>
    (await connectionOf({ kafkaFlags, config: { kafka: configured }, environment }, 'own')).options;
  expect(await optionsWith({})).toEqual({ ...configured, clientId: 'variable' });
  expect(await optionsWith({ brokers: 'module:1,flag:1', ssl: true })).toMatchObject({
    ...configured,
    brokers: 'module:1,flag:1',
  });
  const { brokers, ssl, sasl: forOthers } = await optionsWith({ brokers: 'flag:1' });
  expect([brokers, ssl, forOthers]).toEqual(['flag:1', true, undefined]);
  const login = { 'sasl-mechanism': 'plain', 'sasl-username': 'flag', 'sasl-password': 'flag' };
  expect((await optionsWith(login)).sasl).toEqual({ mechanism: 'plain', username: 'flag', password: 'flag' });
});

test('database flags win over the module, and the module over variables', async () => {
  const [flag, module, variable] = [
    await createDatabase(postgres, 'of_flag'),
    await createDatabase(postgres, 'of_module'),
    await createDatabase(postgres, 'of_variable'),
  ];
  const file = exporting(`{ postgres: ${poolOf(module.url)}, schema: 'shop', store: { table: 'public.keys' } }`);
  const migrate = (...more: string[]) =>
    sendonce(['migrate', '--config', file, ...more], { DATABASE_URL: variable.url });
  expect((await migrate()).out).toMatch(/^shop.sendonce_outbox: .*\npublic.keys: /);
  await migrate('--postgres', flag.url, '--schema', 'other');
  const schemas = [flag, module, variable].map(async ({ pool }) => {
    const { rows } = await pool.query("SELECT schemaname FROM pg_tables WHERE tablename = 'sendonce_outbox'");
    return rows.map(({ schemaname }) => schemaname);
  });
  expect(await Promise.all(schemas)).toEqual([['other'], ['shop'], []]);
});

test('doctor checks the module’s Redis, and migrate then leaves out the key tables', async () => {
  const redis = await startRedis();
  onTestFinished(() => redis.close());
  const file = writeConfig(
    'redis.mjs',
    `import { Redis } from 'ioredis'; export default { redis: new Redis('${redis.url}', { lazyConnect: true }) };`,
  );
  expect((await sendonce(['doctor', '--config', file])).out).toMatch(/^ok +redis.connection/m);
  expect((await sendonce(['migrate', '--sql', '--config', file])).out).not.toContain('sendonce_dedup');
});

test('relay publishes with the module’s producer options, although the service has relay: false', async () => {
  const { cluster, brokers } = await startCluster();
  const { url, pool } = await createDatabase(postgres, 'relayed');
  await using service = await createClient({ kafka: cluster, postgres: pool, relay: false, logger });
  await service.transaction(({ publish }) => publish({ topic: 'orders', value: 'x'.repeat(5_000) }));
  const options = `kafka: { brokers: '${brokers}' }, relay: false, producer: { maxRequestSize: 2_000 }`;
  const file = exporting(`{ ${options}, postgres: ${poolOf(url)} }`);
  const stop = new AbortController();
  const relay = sendonce(['relay', '--config', file], {}, stop.signal);
  const status = async () => (await sendonce(['outbox', 'status', '--config', file])).out;
  await expect.poll(status, { timeout: 30_000 }).toContain('TOO_LARGE');
  stop.abort();
  expect(await relay).toMatchObject({ code: 0 });
});

test('with kafka: false in the module, migrate needs no brokers, and relay takes them from KAFKA_BROKERS', async () => {
  const { cluster, brokers } = await startCluster();
  const { url, pool } = await createDatabase(postgres, 'serverless');
  const file = exporting(`{ kafka: false, postgres: ${poolOf(url)} }`);
  expect(await sendonce(['migrate', '--config', file])).toMatchObject({ code: 0 });
  await using service = await createClient({ kafka: false, postgres: pool, migrate: false, logger });
  await service.publish({ topic: 'orders', value: 'placed' });
  const stop = new AbortController();
  const relay = sendonce(['relay', '--config', file], { KAFKA_BROKERS: brokers }, stop.signal);
  await service.idle();
  stop.abort();
  expect(await relay).toMatchObject({ code: 0 });
  expect(cluster.records('orders')).toHaveLength(1);
});

test('the command exits although a TypeScript module holds a connection, and keeps its own type parsers', async () => {
  const { cluster, brokers } = await startCluster();
  const { url, pool } = await createDatabase(postgres, 'held');
  await using service = await createClient({ kafka: cluster, postgres: pool, relay: false, logger });
  await service.transaction(({ publish }) => publish({ topic: 'orders', key: 'order-1', value: 'v' }));
  const file = writeConfig(
    'sendonce.config.mts',
    `import pg from 'pg';
    pg.types.setTypeParser(pg.types.builtins.TIMESTAMPTZ, (text: string) => text);
    const postgres = new pg.Pool({ connectionString: '${url}', max: 1 });
    await postgres.connect();
    postgres.on('connect', () => console.error('connected'));
    export default { kafka: { brokers: '${brokers}' }, postgres };`,
  );
  expect(await startCommand(['find', 'order-1', '--config', file]).ended).toEqual({
    code: 0,
    out: expect.stringContaining('Z  in the outbox'),
    err: expect.stringContaining('connected'),
  });
});

test.each([
  ['shop #1.cjs', "module.exports = async () => ({ schema: 'shop' });"],
  ['strict.mjs', "export default { schema: 'shop', strict: true };"],
  ['promise.mjs', "export default Promise.resolve({ schema: 'shop' });"],
  ['promise.cjs', "module.exports = Promise.resolve({ schema: 'shop' });"],
  [
    'lazy-export.cjs',
    "module.exports = { __esModule: true, default: Promise.resolve({ schema: 'shop' }), get client() { throw new Error('Not started.'); } };",
  ],
  [
    'compiled.cjs',
    "Object.defineProperty(exports, '__esModule', { value: true }); exports.default = { schema: 'shop' };",
  ],
])('%s is loaded', async (name, source) => {
  const { ended } = startCommand(['migrate', '--sql', '--config', writeConfig(name, source)]);
  expect(await ended).toMatchObject({ code: 0, out: expect.stringContaining('"shop"'), err: '' });
});

test.each([
  ['export const options = {};', 'must export the options of createClient'],
  ['export default new (class Client {})();', 'must export the options of createClient'],
  ['export default { kafak: {} };', 'has no option "kafak"'],
  ['export default { unheardOf: true, strict: true };', 'It has: kafka, postgres'],
  ["export default { kafka: 'user:hunter2@host' };", 'kafka must be an object of options'],
  ['export default { kafka: { transport() {} } };', 'no in-memory cluster'],
  ["export default { postgres: 'postgres://user:hunter2@host' };", "postgres must be pg's Pool"],
  ['export default { postgres: { exec() {}, transaction() {} } };', 'or else set --postgres'],
  ["export default Promise.reject(new Error('The vault is sealed'));", 'The vault is sealed'],
  ["throw new Error('No route to postgres://user:hunter2@host');", 'Cannot load --config'],
])('the module "%s" is refused', async (source, expected) => {
  const { code, err } = await sendonce(['migrate', '--config', writeConfig('wrong.mjs', source)]);
  expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining(expected) });
  expect(err).not.toMatch(/hunter2|strict/);
});

test('strict: false in the module is refused, with the upgrade step', async () => {
  const { code, err } = await sendonce(['migrate', '--sql', '--config', exporting('{ strict: false }')]);
  expect({ code, err }).toEqual({ code: 2, err: expect.stringMatching(/strict: false is no longer.*"Upgrade"/s) });
});

test('a missing file, and TypeScript that Node cannot run, are refused with a remedy', async () => {
  const missing = await sendonce('status --config nowhere.mjs');
  expect(missing).toMatchObject({ code: 2, err: expect.stringMatching(/names no file: .*nowhere.mjs/) });
  const { ended } = startCommand(['status', '--config', writeConfig('enum.mts', 'enum Stage { Test }')]);
  expect(await ended).toMatchObject({ code: 2, err: expect.stringContaining('--import=tsx') });
});

test.each([
  ['sendonce.json', '{ "schema": "shop" }'],
  ['sendonce.yaml', 'schema: shop'],
])('%s is refused, since --config takes a module', async (name, source) => {
  const { ended } = startCommand(['migrate', '--sql', '--config', writeConfig(name, source)]);
  expect(await ended).toMatchObject({
    code: 2,
    err: expect.stringMatching(/takes a JavaScript or TypeScript module.*export default/s),
  });
});

test('an interrupt ends the wait for a module', async () => {
  const stop = new AbortController();
  process.once('loading' as never, () => stop.abort());
  const file = exporting("() => new Promise(() => process.emit('loading'))");
  expect(await sendonce(['status', '--config', file], {}, stop.signal)).toMatchObject({ code: 130 });
});
