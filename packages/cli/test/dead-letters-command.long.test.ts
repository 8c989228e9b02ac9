import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { createConsumer } from '@sendonce/consumer';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { createProducer, type ProducerRecord } from '@sendonce/producer-core';
import { slowDown } from '@sendonce/test-services/slow-cluster';
import { createMemoryCluster, type ListenOptions } from '@sendonce/transport-memory';
import { expect, onTestFinished, test } from 'vitest';
import { logger, sendonce } from './command.testkit.ts';

const command = (args: string, environment?: Record<string, string>) => sendonce(`dead-letters ${args}`, environment);

const linesOf = (out: string) =>
  out
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line));

/** When the dead letters were written. A replay refuses those that are over a week old. */
const timestamp = Date.now();
const time = new Date(timestamp).toISOString();

function letter(
  offset: number,
  headers: Record<string, string> = {},
  more: Partial<ProducerRecord> = {},
): ProducerRecord {
  const provenance = {
    topic: 'payments',
    partition: '0',
    offset: String(offset),
    group: 'ledger',
    attempts: '3',
    error: 'Error: No account',
    ...headers,
  };
  const pairs = Object.entries(provenance).map(([name, value]) => [`parked-${name}`, value] as const);
  return { topic: 'dlq', partition: 0, key: `k${offset}`, value: `v${offset}`, headers: pairs, timestamp, ...more };
}

async function start(letters: readonly ProducerRecord[], listen: ListenOptions = {}) {
  const cluster = createMemoryCluster({ topics: { payments: {}, dlq: { partitions: 2 } } });
  const address = await cluster.listen(listen);
  onTestFinished(() => address.close());
  await using producer = await createProducer({
    transport: cluster.transport(),
    compression: 'gzip',
    maxRequestSize: 4_000_000,
    logger,
  });
  await Promise.all(letters.map((record) => producer.send(record)));
  const ledger = await createConsumer({
    transport: cluster.transport(),
    groupId: 'ledger',
    topics: ['payments'],
    handle() {},
    logger,
  });
  onTestFinished(() => ledger.close());
  await ledger.ready();
  return { cluster, ledger, environment: { KAFKA_BROKERS: address.brokers.join(',') } };
}

function startProgram(args: string, environment: Record<string, string>) {
  const main = join(import.meta.dirname, '../src/program/main.ts');
  const program = spawn(process.execPath, ['--conditions=@sendonce/source', main, 'dead-letters', ...args.split(' ')], {
    env: environment,
  });
  onTestFinished(() => void program.kill('SIGKILL'));
  return { program, ended: Promise.all([once(program, 'exit').then(([code]) => code), text(program.stderr)]) };
}

/** Accepts connections and never responds. */
async function startSilentBroker() {
  const server = createServer((socket) => socket.resume().on('error', () => {}));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { server, environment: { KAFKA_BROKERS: `127.0.0.1:${(server.address() as AddressInfo).port}` } };
}

test('list prints a table, leaves out aborted records, and commits nothing', async () => {
  const { cluster, environment } = await start([
    letter(7, { 'error-code': 'NA' }),
    { topic: 'dlq', partition: 1, value: null, timestamp },
  ]);
  await using producer = await createProducer({ transport: cluster.transport(), transactionalId: 't', logger });
  const aborted = producer.transaction(async (tx) => Promise.reject(await tx.send(letter(8))));
  await expect(aborted).rejects.toBeDefined();
  const listed = await command('list dlq', environment);
  expect(listed).toEqual({
    code: 0,
    out: `POSITION  TIME                      ORIGIN        GROUP   ATTEMPTS  KEY  CODE  ERROR
0:0       ${time}  payments:0:7  ledger  3         k7   NA    Error: No account
1:0       ${time}  -             -       -         -    -     -
`,
    err: 'Listed 2 of 2 messages.\n',
  });
  expect(await command('list dlq', environment)).toEqual(listed);
  expect(cluster.committedOffset('dlq.return', 'dlq', 0)).toBeNull();
});

test('list reads a compacted topic, whose batches have gaps or no record left', async () => {
  const { cluster, environment } = await start([]);
  cluster.createTopic('compacted', { configs: { 'cleanup.policy': 'compact', 'delete.retention.ms': 0 } });
  await using producer = await createProducer({ transport: cluster.transport(), logger });
  await producer.sendBatch(['a', 'b', 'a', 'c'].map((key) => ({ topic: 'compacted', key, value: key })));
  await producer.send({ topic: 'compacted', key: 'c', value: null });
  const partition = cluster.partition('compacted', 0);
  for (let pass = 0; pass < 3; pass++) partition.compact();
  expect(partition.log().map(({ count }) => count)).toEqual([2, 0]);
  const { code, out, err } = await command('list compacted --json', environment);
  expect([code, err, linesOf(out).map(({ offset }) => offset)]).toEqual([0, 'Listed 2 of 2 messages.\n', ['1', '2']]);
});

test('control characters are escaped in both formats, and JSON loses no bytes', async () => {
  const hostile = 'a\x1b[2J\r\n\x7f\x9b\u202e\u2028\u{e0001}b';
  const fields = Object.fromEntries(
    ['topic', 'group', 'attempts', 'error', 'error-code', hostile].map((name) => [name, hostile]),
  );
  const { environment } = await start([letter(0, fields, { key: hostile, value: Buffer.of(0xff) })]);
  const [table, json] = [await command('list dlq', environment), await command('list dlq --json', environment)];
  expect(table.out).toMatch(/^([ -~]+\n){2}$/);
  expect(json.out).toMatch(/^[ -~]+\n$/);
  expect(linesOf(json.out)).toMatchObject([{ offset: '0', key: hostile, error: hostile, value: { base64: '/w==' } }]);
});

test('each filter selects its messages', async () => {
  const { environment } = await start([
    letter(0),
    letter(1, { error: 'Timed out', 'error-code': 'NA' }),
    letter(2, { group: 'audit', topic: 'refunds' }),
  ]);
  const expected = {
    '--error ACCOUNT': ['v0', 'v2'],
    '--code NA': ['v1'],
    '--origin payments': ['v0', 'v1'],
    '--origin payments:0:1': ['v1'],
    '--group audit': ['v2'],
    '--key k0': ['v0'],
    '--header parked-group=ledger --header parked-offset=1': ['v1'],
    '--code NA --key k0': [],
  };
  for (const [filter, values] of Object.entries(expected)) {
    const { out } = await command(`list dlq --json ${filter}`, environment);
    expect([filter, linesOf(out).map(({ value }) => value)]).toEqual([filter, values]);
  }
});

test('a dry run writes nothing; a replay returns the selected messages once, and list shows the rest', async () => {
  const { environment } = await start([letter(0), letter(1, { error: 'other' }), letter(2, { topic: 'deleted' })]);
  const valuesIn = async (args: string) =>
    linesOf((await command(`list --json ${args}`, environment)).out).map(({ value }) => value);
  const summary = '1 of 3 messages; 1 do not match the filters, and 1 name no original topic that exists.\n';
  const dry = await command('replay dlq --error account --dry-run --json', environment);
  expect([dry.code, linesOf(dry.out).length, ...dry.err.split(/(?<=\n)/)]).toEqual([
    3,
    1,
    expect.stringContaining('goes to payments, for group ledger'),
    `Would replay ${summary}`,
  ]);
  expect([await valuesIn('payments'), await valuesIn('dlq --all')]).toEqual([[], ['v0', 'v1', 'v2']]);
  expect(await command('replay dlq --error account', environment)).toEqual({
    code: 3,
    out: `Replayed ${summary}`,
    err: expect.stringContaining(`So far: replayed ${summary}`),
  });
  expect([await valuesIn('payments'), await valuesIn('dlq')]).toEqual([['v0'], ['v1', 'v2']]);
  const second = await command('replay dlq --origin payments --json', environment);
  expect([second.code, linesOf(second.out)]).toEqual([0, [{ returned: 1, left: 1, withoutOrigin: 0 }]]);
  expect([await valuesIn('payments'), await valuesIn('dlq')]).toEqual([['v0', 'v1'], ['v2']]);
});

test('a replay with nothing to replay writes nothing, so that naming the original topic does not duplicate it', async () => {
  const { environment } = await start([letter(0), { topic: 'payments', value: 'paid' }]);
  const runs = [await command('replay payments', environment), await command('replay dlq --code typo', environment)];
  expect(runs).toMatchObject([
    { code: 3, out: expect.stringContaining('Replayed 0 of 1') },
    { code: 0, out: expect.stringContaining('Replayed 0 of 1') },
  ]);
  for (const topic of ['payments', 'dlq'])
    expect((await command(`list ${topic} --all`, environment)).err).toBe('Listed 1 of 1 messages.\n');
});

test('discard gives up the selected messages, also those whose topic is gone, and a replay no longer sends them', async () => {
  const { environment } = await start([
    letter(0),
    letter(1),
    letter(2, { topic: 'deleted' }),
    { topic: 'payments', value: 'paid' },
  ]);
  const valuesIn = async (topic: string) =>
    linesOf((await command(`--json list ${topic}`, environment)).out).map(({ value }) => value);
  expect(await command('discard dlq --dry-run', environment)).toMatchObject({
    code: 0,
    err: expect.stringContaining('Would discard 3 of 3'),
  });
  expect(await command('discard dlq --key k0 --json', environment)).toMatchObject({
    code: 0,
    out: '{"discarded":1,"left":2,"withoutOrigin":0}\n',
  });
  expect(await valuesIn('dlq')).toEqual(['v1', 'v2']);
  expect(await command('replay dlq', environment)).toMatchObject({ code: 3 });
  expect(await command('discard dlq --force', environment)).toMatchObject({
    code: 0,
    out: expect.stringContaining('Discarded 1 of 1'),
  });
  expect(await command('discard payments --key k1', environment)).toMatchObject({
    code: 3,
    out: expect.stringContaining('Discarded 0 of 2'),
  });
  expect([await valuesIn('dlq'), await valuesIn('payments')]).toEqual([[], ['paid', 'v1']]);
});

test('a message that only fits compressed is replayed with --compression', async () => {
  const { environment } = await start([letter(0, {}, { value: Buffer.alloc(2_000_000) })]);
  const refused = await command('replay dlq', environment);
  expect(refused).toMatchObject({ code: 1, err: expect.stringContaining('max.message.bytes') });
  expect(await command('replay dlq --compression gzip', environment)).toMatchObject({ code: 0 });
  expect(await command('list payments', environment)).toMatchObject({ err: 'Listed 1 of 1 messages.\n' });
});

test('it connects with TLS and SASL, prefers flags to the environment, and prints no secret', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'sendonce-tls-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [keyFile, certFile] = [join(folder, 'key.pem'), join(folder, 'cert.pem')];
  const request =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost';
  execFileSync('openssl', [...request.split(' '), '-keyout', keyFile, '-out', certFile], { stdio: 'ignore' });
  const tls = { key: readFileSync(keyFile, 'utf8'), cert: readFileSync(certFile, 'utf8') };
  const started = await start([letter(0)], { tls, users: { ops: 'right-secret' }, advertisedHost: 'localhost' });
  const sasl = {
    KAFKA_SASL_MECHANISM: 'SCRAM-SHA-512',
    KAFKA_SASL_USERNAME: 'ops',
    KAFKA_SASL_PASSWORD: 'wrong-secret',
  };
  const environment = { ...started.environment, ...sasl };
  const runs = [
    await command(`list dlq --ssl-ca ${certFile} --sasl-password right-secret`, environment),
    await command('replay dlq --sasl-mechanism plain --sasl-password right-secret', {
      ...environment,
      KAFKA_SSL_CA: tls.cert,
    }),
    await command(`list dlq --ssl-ca ${certFile}`, environment),
    await command('list dlq --ssl', environment),
  ];
  expect(runs).toMatchObject([
    { code: 0, err: 'Listed 1 of 1 messages.\n' },
    { code: 0, out: expect.stringContaining('Replayed 1 of 1') },
    { code: 1, err: expect.stringMatching(/authenticat/i) },
    { code: 1, err: expect.stringMatching(/certificate/i) },
  ]);
  expect(JSON.stringify(runs)).not.toContain('-secret');
});

test.for([
  ['list', "missing required argument 'topic'"],
  ['secret dlq', 'Expected "list TOPIC"'],
  ['list dlq --ssl secret', 'too many arguments'],
  ['list dlq --pasword=secret', "unknown option '--pasword'"],
  ['list dlq --dry-run', '--dry-run is not an option of list'],
  ['replay dlq --all', '--all is not an option of replay'],
  ['replay dlq --error=', '--error is empty'],
  ['replay dlq --code a --code b', '--code is given twice'],
  ['replay dlq --replay-group --dry-run', '--replay-group has no value'],
  ['replay dlq --accept all', '"out-of-order"'],
  ['list dlq --force', '--force is not an option of list'],
  ['discard dlq', 'confirm with --force'],
  ['list dlq --origin a:b', '--origin must be'],
  ['list dlq --before=', '--before must be'],
  ['discard dlq --force --to a', '--to is not an option of discard'],
  ['list dlq --header a', '--header must be'],
  ['list dlq --timeout 1M', '--timeout'],
  ['list dlq', 'Set --brokers or KAFKA_BROKERS'],
  ['list dlq --brokers ops:secret@127.0.0.1', 'brokers'],
  ['list dlq --brokers 127.0.0.1 --sasl-password secret', 'Set --sasl-mechanism'],
  ['list dlq --brokers 127.0.0.1 --ssl-key secret', 'neither PEM text nor a readable file'],
] as const)('"%s" is refused with exit code 2', async ([args, problem]) => {
  const { code, out, err } = await command(args);
  expect([code, out, err]).toEqual([2, '', expect.stringContaining(problem)]);
  expect(err).not.toContain('secret');
});

test('--help needs no other argument', async () => {
  expect(await command('--help')).toEqual({ code: 0, out: expect.stringContaining('Exit codes'), err: '' });
});

test.for(['list', 'replay'])('%s fails for a missing topic, and after --timeout for a silent broker', async (name) => {
  const missing = await command(`${name} typo`, (await start([])).environment);
  expect(missing).toMatchObject({ code: 1, err: expect.stringContaining('Topic "typo" does not exist') });
  const silent = await command(`${name} dlq --timeout 1`, (await startSilentBroker()).environment);
  expect(silent).toMatchObject({ code: 1, err: expect.stringContaining('No progress for 1 s') });
});

const login = '--sasl-mechanism scram-sha-256 --sasl-username ops --sasl-password secret';

test('--timeout leaves a first replay time for its round trips, logins and retries', async () => {
  const { cluster, environment } = await start([letter(0)], { users: { ops: 'secret' } });
  slowDown(cluster, 200);
  cluster.faults.injectError(protocolErrorCodes.TRANSACTION_ABORTABLE, { api: 'txnOffsetCommit', times: 2 });
  const replayed = await command(`replay dlq --timeout 2 ${login}`, environment);
  cluster.faults.clear();
  expect(replayed, replayed.err).toMatchObject({ code: 0, out: expect.stringContaining('Replayed 1 of 1') });
}, 120_000);

test('the default --timeout does not end a login whose every step is within the request timeout', async () => {
  const { cluster, environment } = await start([letter(0)], { users: { ops: 'secret' } });
  slowDown(cluster, 16_000, ['saslHandshake', 'saslAuthenticate']);
  // The brokers turn fast while the second of these responses is on its way.
  const timer = setTimeout(() => cluster.faults.clear(), 25_000);
  onTestFinished(() => clearTimeout(timer));
  const listed = await command(`list dlq ${login}`, environment);
  expect(listed).toMatchObject({ code: 0, err: 'Listed 1 of 1 messages.\n' });
}, 120_000);

test('the program ends quietly when its output is closed', async () => {
  const { environment } = await start(Array.from({ length: 2_000 }, (_, offset) => letter(offset)));
  const { program, ended } = startProgram('list dlq --json', environment);
  await once(program.stdout, 'data');
  program.stdout.destroy();
  expect(await ended).toEqual([0, '']);
});

test('Ctrl-C ends the program with exit code 130', async () => {
  const { server, environment } = await startSilentBroker();
  const { program, ended } = startProgram('list dlq', environment);
  await once(server, 'connection');
  program.kill('SIGINT');
  expect(await ended).toEqual([130, 'Interrupted.\n']);
});

test.for(['SIGHUP', 'SIGQUIT', 'SIGTERM', 'SIGUSR2'] as const)('%s aborts the open transaction', async (signal) => {
  const { cluster, environment } = await start([letter(0)]);
  const held = cluster.faults.holdReplies({ topic: 'payments' });
  const { program, ended } = startProgram('replay dlq', environment);
  await expect.poll(() => held.count, { timeout: 60_000 }).toBe(1);
  const payments = cluster.partition('payments', 0);
  expect(payments.lastStableOffset).toBe(0);
  program.kill(signal);
  held.release();
  expect((await ended)[0]).toBe(130);
  expect(payments.lastStableOffset).toBe(payments.logEndOffset);
});

test('a replay first names the other groups that read its topic', async () => {
  const { cluster, environment } = await start([letter(0), { topic: 'payments', value: 'paid' }]);
  const options = { transport: cluster.transport(), groupId: 'mail', topics: ['payments'], handle() {}, logger };
  await using _mail = await createConsumer(options);
  await cluster.untilConsumed('mail');
  expect((await command('replay dlq', environment)).err).toMatch(
    /^The replay goes to payments, for group ledger\. Also read by: mail\./,
  );
});

test('a replay for an unknown group is refused, unlike one for a stopped group, also while another group reads the topic', async () => {
  const { cluster, ledger, environment } = await start([letter(0), { topic: 'payments', value: 'paid' }]);
  await cluster.untilConsumed('ledger');
  expect((await command('replay dlq --dry-run', environment)).err).not.toContain('--for-group');
  await ledger.close();
  const options = { transport: cluster.transport(), groupId: 'mail', topics: ['payments'], handle() {}, logger };
  await using _mail = await createConsumer(options);
  await cluster.untilConsumed('mail');
  expect(await command('replay dlq --for-group ledgr --dry-run', environment)).toMatchObject({
    code: 2,
    err: expect.stringMatching(/Nothing was replayed. Group "ledgr" has no member and no offsets.*--for-group/),
  });
  expect(await command('replay dlq', environment)).toEqual({
    code: 0,
    out: expect.stringContaining('Replayed 1 of 1'),
    err: expect.stringMatching(/Group ledger has no member.*--for-group/),
  });
  const repeated = {
    code: 0,
    err: expect.stringContaining('Warning: Group "ledger" has not read the earlier replay of 1'),
  };
  expect(await command('replay dlq --for-group mail --accept twice --dry-run', environment)).toMatchObject(repeated);
  expect(await command('replay dlq --for-group mail --accept twice', environment)).toMatchObject(repeated);
  expect((await command('replay dlq --for-group mail', environment)).out).toContain('Replayed 0 of 0');
  const addressees = cluster.records('payments').map(({ headers }) => headers['sendonce-replay-for']?.slice(9));
  expect(addressees).toEqual([undefined, 'ledger', 'mail']);
});

test('a replay behind a later event of its key is refused, and a discarded event is not a later one', async () => {
  const events = ['k0', 'k1', 'k0', 'k1'].map((key) => ({ topic: 'payments', key, value: 'event' }));
  const { environment } = await start([...events, letter(0), letter(1), letter(3, {}, { key: 'k1' })]);
  await command('discard dlq --origin payments:0:3', environment);
  const refused = { code: 2, err: expect.stringContaining('Origins: payments:0:0. [out-of-order] Discard') };
  expect(await command('replay dlq --dry-run', environment)).toMatchObject(refused);
  expect(await command('replay dlq', environment)).toMatchObject(refused);
  expect(await command('replay dlq --accept out-of-order --dry-run', environment)).toMatchObject({
    code: 0,
    err: expect.stringContaining('Warning: 1 dead letter from "payments" would run after later events'),
  });
  await command('discard dlq --origin payments:0:0', environment);
  expect(await command('replay dlq', environment)).toMatchObject({
    code: 0,
    out: expect.stringContaining('Replayed 1 of 1'),
  });
});

test('list --all shows the state of each dead letter, and exits with 3 if it cannot tell', async () => {
  const { cluster, environment } = await start([letter(0), letter(1, {}, { key: Buffer.of(0xff) }), letter(2)]);
  await command('discard dlq --key 0xff', environment);
  await command('replay dlq --key k2', environment);
  const states = async () => {
    const { code, out } = await command('list dlq --all --json', environment);
    return [code, ...linesOf(out).map(({ state }) => state)];
  };
  expect(await states()).toEqual([0, 'open', 'discarded', 'replayed']);
  expect((await command('list dlq --all', environment)).out).toMatch(/^POSITION +STATE +TIME.*\n0:0 +open +\d{4}-/);
  const { TOPIC_AUTHORIZATION_FAILED, GROUP_AUTHORIZATION_FAILED } = protocolErrorCodes;
  const topic = '__sendonce-resolutions.dlq';
  cluster.faults.injectError(TOPIC_AUTHORIZATION_FAILED, { api: 'fetch', topic, times: 1_000 });
  expect(await command('list dlq', environment)).toMatchObject({ code: 3, err: expect.stringContaining('READ') });
  expect(await states()).toEqual([3, 'unknown', 'unknown', 'unknown']);
  cluster.faults.injectError(GROUP_AUTHORIZATION_FAILED, { api: 'offsetFetch', times: 1_000 });
  expect(await command('list dlq', environment)).toMatchObject({ code: 1, err: expect.stringContaining('DESCRIBE') });
  expect(await states()).toEqual([3, 'unknown', 'unknown', 'unknown']);
});

test('a replay that another one takes over advises no second replay group', async () => {
  const { cluster, environment } = await start([letter(0)]);
  const held = cluster.faults.holdReplies({ topic: 'payments' });
  const first = command('replay dlq', environment);
  await expect.poll(() => held.count, { timeout: 60_000 }).toBe(1);
  expect(await command('replay dlq', environment)).toMatchObject({ code: 0 });
  held.release();
  const { code, err } = await first;
  expect([code, err]).toEqual([1, expect.stringContaining('run this one again unchanged')]);
  expect(err).not.toMatch(/its own/);
});
