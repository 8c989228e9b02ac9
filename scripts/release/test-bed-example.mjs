// Run under node:test, in a project that has installed the tarball.
import assert from 'node:assert/strict';
import { after, beforeEach, test } from 'node:test';
import { createTestBed } from 'sendonce/testing';

const bed = createTestBed({ topics: { orders: {} } });
const pool = await bed.database();
await pool.query('CREATE TABLE invoices (id text PRIMARY KEY)');
beforeEach(() => bed.reset());
after(() => bed.close());

async function handleOrder(handle) {
  const sendonce = await bed.client({ postgres: pool });
  await sendonce.consume({ groupId: 'billing', topics: ['orders'], handle });
  await sendonce.publish({ topic: 'orders', value: 'a', idempotencyKey: 'a' });
  await bed.idle();
}

for (const round of [1, 2]) {
  test(`an order is invoiced (${round})`, async () => {
    assert.equal((await pool.query('TABLE invoices')).rowCount, 0);
    await handleOrder((_, { client }) => client.query("INSERT INTO invoices VALUES ('a')"));
    assert.deepEqual((await pool.query('TABLE invoices')).rows, [{ id: 'a' }]);
  });
}

test('a write outside the transaction is a mistake', () =>
  assert.rejects(
    handleOrder(() => pool.query("INSERT INTO invoices VALUES ('a')")),
    { code: 'MISTAKE_FOUND', message: /bed\.mjs:\d+/ },
  ));
