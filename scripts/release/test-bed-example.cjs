// Run under Jest, in a project that has installed the tarball.
const createKnex = require('knex');
const { joined } = require('sendonce');
const { createTestBed } = require('sendonce/testing');

jest.setTimeout(60_000);
const bed = createTestBed({ topics: { orders: {} } });
let pool;
let knex;
beforeAll(async () => {
  pool = await bed.database();
  knex = joined(createKnex({ client: 'pg', connection: pool.url }));
  await knex.raw('CREATE TABLE invoices (id text PRIMARY KEY)');
});
beforeEach(() => bed.reset());
afterAll(() => knex.destroy().then(bed.close));
const event = { topic: 'orders', value: 'a', idempotencyKey: 'a' };

test.each([1, 2])('an order is invoiced once (%i)', async () => {
  const sendonce = await bed.client({ postgres: pool });
  const handle = async ({ value }) => void (await knex('invoices').insert({ id: String(value) }));
  await sendonce.consume({ groupId: 'billing', topics: ['orders'], handle });
  await knex.transaction((transaction) => sendonce.publish([event, event], { transaction }));
  await bed.idle();
  expect(await knex('invoices')).toEqual([{ id: 'a' }]);
});

test('the bed knows the mistake of a service that is loaded after a module reset', async () => {
  jest.resetModules();
  const sendonce = await require('sendonce').createClient({ kafka: bed.kafka, postgres: pool });
  await expect(knex.transaction(() => sendonce.publish(event))).rejects.toThrow('{ transaction }');
  await expect(bed.idle()).rejects.toThrow(/sendonce.publish, at .*bed.cjs:\d+/);
});
