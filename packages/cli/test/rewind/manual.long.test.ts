/** Follows the runbook's "Handle events again", with the runbook's own commands, SQL and handler. */
import { stripTypeScriptTypes } from 'node:module';
import { createClient } from '@sendonce/client';
import { listings } from '@sendonce/test-services/manual';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { patiently, type Servers, startServers } from '../advice/shop.testkit.ts';
import { logger, sendonce } from '../command.testkit.ts';
import { failing, longAgo, openBilling } from './billing.testkit.ts';

let servers: Servers;
beforeAll(async () => {
  servers = await startServers();
});
afterAll(() => servers?.stop());

async function open(options = {}) {
  const billing = await openBilling(servers);
  const { pool, environment } = billing;
  const client = await createClient({
    kafka: { brokers: servers.kafka.bootstrap },
    postgres: pool,
    logger,
    ...options,
  });
  onTestFinished(() => client.close());
  await pool.query('CREATE TABLE invoices (id int, tax int, created_at timestamptz DEFAULT now())');
  return {
    billing,
    client,
    idle: () => client.idle({ timeoutMs: patiently.timeout }),
    rowsOf: async (text: string) => (await pool.query({ text, rowMode: 'array' })).rows,
    runPrinted: (preview: string) => sendonce(/npx sendonce (.*)/.exec(preview)[1], environment),
  };
}

test.for([
  ['a plain handler', { options: {} }],
  ['a handler that makes a call', { options: {}, makesCall: true }],
  ['shared transactions', { options: { messagesPerTransaction: 4 } }],
])('undoing what the preview names leaves one invoice for each order, with %s', async ([, { options, makesCall }]) => {
  const { billing, client, idle, rowsOf, runPrinted } = await open();
  const deploy = (tax: number) =>
    client.consume({
      ...{ groupId: billing.group, topics: [billing.orders], ...options },
      async handle({ value }, { client: sql, call }) {
        if (makesCall) await call('charge', async () => 'paid');
        await sql.query('INSERT INTO invoices VALUES ($1, $2)', [Number(value), tax]);
      },
    });
  const ids = [];
  const traffic = async () => {
    for (const partition of [0, 1]) ids.push(...(await billing.place(10, { partition })));
  };
  const faulty = await deploy(0);
  await traffic();
  await idle();
  // The period starts amid the handling, so a duration would select other events at each later step.
  const [[start]] = await rowsOf('SELECT created_at FROM invoices ORDER BY 1 OFFSET 10 LIMIT 1');
  const preview = async () => (await billing.rewind(`--again --since ${start.toISOString()}`)).out;
  expect(await preview()).toContain('Undo nothing yet');
  await traffic();
  await faulty.close();

  await traffic();
  const printed = await preview();
  const [, since] = /undo what it wrote from (\S+) on/.exec(printed);
  await traffic();
  const undo = listings.undoHandledEvents();
  const { rowCount } = await billing.pool.query(undo.replace(/'.*Z'/, `'${since}'`));
  expect(printed).toContain(`\n${rowCount} handled events will run again`);
  await traffic();
  expect(await runPrinted(printed)).toMatchObject({ code: 0, out: expect.not.stringMatching(/^If /m) });
  await Promise.all([deploy(20), traffic()]);
  await idle();
  expect((await rowsOf('SELECT id FROM invoices ORDER BY id')).flat()).toEqual(ids);
  expect(await rowsOf(`SELECT DISTINCT tax FROM invoices WHERE created_at >= '${since}'`)).toEqual([[20]]);
});

test('the preview limits the undoing to the events that will run again', async () => {
  const billing = await openBilling(servers);
  await billing.history();
  const { out } = await billing.rewind(`--again --since 3H --until 1h30m --topic ${billing.orders} --timeout 2min`);
  const [, since, until] = /--timeout 120 .*--since (\S+) --until (\S+)/.exec(out);
  expect(out).toContain(`undo what it wrote for ${billing.orders} from ${since} to before ${until}`);
  expect((await billing.rewind()).out).not.toMatch(/undo/i);
});

test('rebuilding a read model counts each event once, also one whose idempotency key has expired', async () => {
  const billing = await openBilling(servers);
  const { pool, environment } = billing;
  await pool.query('ALTER TABLE effects RENAME TO totals; CREATE VIEW effects AS TABLE totals');
  const ids = await billing.place(2, longAgo);
  await billing.drain(1);
  await billing.onKeys('DELETE FROM KEYS');
  ids.push(...(await billing.place(3)), ...(await billing.place(2, { partition: 1 })));
  await billing.drain(1);
  // Kafka would delete records that are older than the default retention of idempotency keys.
  await pool.query('UPDATE sendonce.sendonce_dedup_state SET retention_ms = 3600000');

  const [, command] = /npx sendonce (.*)/.exec(listings.rebuildReadModel());
  const { out } = await sendonce(command.replace('totals', billing.group), environment);
  expect(out).toMatch(/Period +earliest to \S+Z\n\n5 handled events will run again.\nUp to 2 events without/);
  expect(out).toMatch(/from the start on.*Warning: 2 events older than.*add --force.*--since earliest --until/s);
  await pool.query(listings.emptyReadModel());
  const execute = () => sendonce(`${/npx sendonce (.*)/.exec(out)[1]} --force`, environment);
  expect(await execute()).toMatchObject({ code: 3, out: expect.stringContaining('Rewound 2 partitions') });
  expect((await billing.drain(2)).sort()).toEqual(ids);
  expect(await execute()).toMatchObject({ code: 1, err: expect.stringContaining('already been executed') });
  expect((await billing.drain(2)).sort()).toEqual(ids);
});

describe('correcting published events', () => {
  const rightTax = ({ id }) => (id % 2 === 0 ? 20 : 0);

  /** Billing has published four invoices without tax, of which two need it. The ledger lists each event that takes effect. */
  async function openFaulty() {
    const warnings = [];
    const opened = await open({ logger: ({ message }) => void warnings.push(message) });
    const { billing, client, idle, rowsOf } = opened;
    const invoices = `${billing.orders}-invoices`;
    await client.ensureTopics({ [invoices]: { partitions: 1 } });
    await billing.pool.query('CREATE TABLE ledger (at serial, id int, tax int)');
    const source = listings.correctPublishedEvents();
    const script = stripTypeScriptTypes(source).replaceAll("topic: 'invoices'", `topic: '${invoices}'`);
    const own = { groupId: billing.group, topics: [billing.orders], decode: (bytes) => ({ id: Number(bytes) }) };
    const deploy = (taxOf) =>
      new Function('sendonce', 'billing', 'taxOf', script.replace('await', 'return'))(client, own, taxOf);
    const startLedger = (options = {}) =>
      client.consume({
        ...{ groupId: `${billing.group}-ledger`, topics: [invoices], decode: (bytes) => JSON.parse(bytes), ...options },
        handle: ({ value: { id, tax } }, { client: sql }) =>
          sql.query('INSERT INTO ledger (id, tax) VALUES ($1, $2)', [id, tax]),
      });
    const [faulty, ledger] = await Promise.all([deploy(() => 0), startLedger(), billing.place(4)]);
    await idle();
    await faulty.close();
    const taxes = async () =>
      Object.fromEntries(await rowsOf('SELECT id, array_agg(tax ORDER BY at) FROM ledger GROUP BY id'));
    return { ...opened, invoices, warnings, deploy, ledger, startLedger, taxes };
  }
  const corrected = { 1: [0], 2: [0, 20], 3: [0], 4: [0, 20], 5: [0], 6: [20] };

  test('each correction and each new invoice reaches the next service once, even if the repair is repeated', async () => {
    const { billing, idle, deploy, taxes } = await openFaulty();
    await billing.place(2);
    for (let repairs = 0; repairs < 2; repairs++) {
      expect(await billing.repair()).toMatchObject({ code: 0 });
      const fixed = await deploy(rightTax);
      await idle();
      await fixed.close();
      expect(await taxes()).toEqual(corrected);
    }
  });

  test('corrections that became conflicts name the rewind, and reach the next service once they are resent', async () => {
    const { billing, client, idle, invoices, warnings, deploy, ledger, startLedger, taxes } = await openFaulty();
    await billing.place(2);
    await billing.pool.query('DELETE FROM invoices');
    await billing.repair();
    await deploy(rightTax);
    const conflict = () => warnings.find((each) => each.includes('already processed'));
    await expect.poll(conflict, patiently).toBeDefined();
    expect(conflict()).toMatch(/correction.*rewind --again.*resend it with its own.*added a field.*old events repeat/);

    const { deadLetterTopic, environment } = billing;
    const deadLetters = (action: string) =>
      sendonce(`dead-letters ${action} ${deadLetterTopic} --code CONFLICT --json`, environment);
    await ledger.close();
    await startLedger({ deadLetterTopic });
    await idle();
    for (const line of (await deadLetters('list')).out.trim().split('\n')) {
      const { key, value } = JSON.parse(line);
      await client.publish({ topic: invoices, key, value, idempotencyKey: `tax-fix-${key}` });
    }
    expect(await deadLetters('discard')).toMatchObject({ code: 0 });
    await idle();
    expect(await taxes()).toEqual(corrected);
  });
});

test('after a move to a new topic, the preview counts the events of each topic, and a service on both runs each once', async () => {
  const { billing, client, runPrinted } = await open();
  const [old, next] = [billing.orders, `${billing.orders}.v2`];
  await client.ensureTopics({ [next]: { partitions: 1 } });
  const place = (id: number, ...topics: string[]) =>
    Promise.all(
      topics.map((topic) => client.producer.send({ topic, value: `${id}`, headers: { 'idempotency-key': `${id}` } })),
    );
  const moved = { topics: [next], from: 'earliest', dedup: { originalTopics: { [next]: old } } };
  await place(1, old);
  await place(2, old, next);
  await billing.drain(1);
  await billing.drain(1, moved);
  expect((await billing.rewind('--again')).out).toContain(`still reads their topics: 2 in ${old}.\n`);
  await place(3, next);
  await billing.drain(1, moved);

  const { out } = await billing.rewind('--again');
  expect(out).toContain(`still reads their topics: 2 in ${old}, 1 in ${next}.\n`);
  expect(await runPrinted(out)).toMatchObject({ code: 0, out: expect.stringContaining('still reads') });
  expect((await billing.drain(2, { ...moved, topics: [old, next] })).sort()).toEqual([1, 2, 3]);
});

test('retry topics, used or not, do not make the preview ask which topics the service reads', async () => {
  const billing = await openBilling(servers);
  const before = (id: number, topic: string) => topic === billing.orders && failing([4])(id);
  await billing.history({ before, retryDelaysMs: [50, 60], deadLetterTopic: billing.deadLetterTopic });
  expect((await billing.rewind('--again')).out).toContain('\n5 handled events will run again.\n\n');
});
