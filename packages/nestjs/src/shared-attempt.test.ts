/** Nest runs all handlers of one topic in one attempt, so one of them can cause the refusal of another's call. */
import { PGlite } from '@electric-sql/pglite';
import { createClient } from '@sendonce/client';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { SendonceStrategy } from './index.ts';
import { controller, type Handler, serve } from './nest.testkit.ts';

const db = new PGlite();
// PGlite compiles Postgres first, which takes long on a busy machine.
beforeAll(() => db.exec('CREATE TABLE invoices (id text)'), 180_000);
afterAll(() => db.close());

const invoice: Handler = (_, context) => context.getMessageContext().client.query("INSERT INTO invoices VALUES ('a')");
const mail: Handler = (_, context) => context.getMessageContext().call('mail', () => 'sent');
const inTurn =
  (...handlers: Handler[]): Handler =>
  async (...args) => {
    for (const handler of handlers) await handler(...args);
  };

/** Delivers one event to a group for each list of handlers. Returns the number of invoices, and the dead letters' headers as text. */
async function outcomeOf(...groups: Handler[][]) {
  await db.exec('TRUNCATE invoices');
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {}, dlq: {} } });
  const client = await createClient({ kafka, postgres: db, logger: () => {} });
  onTestFinished(() => client.close());
  for (const handlers of groups) {
    const groupId = crypto.randomUUID();
    const strategy = new SendonceStrategy({ client, groupId, deadLetterTopic: 'dlq', attempts: 1 });
    await (await serve({ controllers: handlers.map((each) => controller(each)) }, strategy)).listen();
  }
  await client.publish({ topic: 'orders', value: 'a' });
  await client.idle();
  const deadLetters = kafka.records('dlq').map(({ headers }) => Object.values(headers).join(' '));
  return { invoices: (await db.query('TABLE invoices')).rows.length, deadLetters };
}

const catching: Handler = (...args) => Promise.resolve(mail(...args)).catch(() => {});

test.each([
  ['a write', [invoice, mail], 'comes after'],
  ['a write, even if the refusal is caught', [invoice, catching], 'comes after'],
  ['a call of the same name', [mail, mail], 'two calls named'],
])('a call that is refused for another handler’s sake says so: %s', async (_, handlers, cause) => {
  const explained = expect.stringMatching(`${cause}.*another handler.*the 2 handlers.*Merge them.*group of its own`);
  expect(await outcomeOf(handlers)).toEqual({ invoices: 0, deadLetters: [explained] });
});

test('the refusal in a topic’s only handler mentions no other', async () => {
  const { deadLetters } = await outcomeOf([inTurn(invoice, mail)]);
  expect(deadLetters).toEqual([expect.stringMatching(/^(?!.*another handler).*comes after/)]);
});

test.each([
  ['merged', [[inTurn(mail, invoice)]]],
  ['in groups of their own', [[invoice], [mail]]],
])('both handlers take effect when they are %s', async (_, groups) => {
  expect(await outcomeOf(...groups)).toEqual({ invoices: 1, deadLetters: [] });
});
