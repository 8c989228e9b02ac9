import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { route } from './route.ts';
import { bed, postgres, sendonce } from './setup.ts';

const server = createServer((request, response) => route(sendonce, request, response));
beforeAll(() => once(server.listen(0, '127.0.0.1'), 'listening'));
afterAll(() => void server.close());

async function post(key: string, body = '{"total":20}') {
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/orders`;
  const response = await fetch(url, { method: 'POST', headers: { 'idempotency-key': key, connection: 'close' }, body });
  return { status: response.status, ...((await response.json()) as { id?: string }) };
}

async function expectOrders(...orders: object[]): Promise<void> {
  await bed.idle();
  expect((await postgres.query('SELECT * FROM orders')).rows).toMatchObject(orders);
  expect(bed.kafka.records('orders')).toHaveLength(orders.length);
}

test('simultaneous and later repeats get the first response', async () => {
  const [first, second] = await Promise.all([post('a'), post('a')]);

  expect(first.status).toBe(201);
  expect([second, await post('a', '{ "total": 20 }')]).toEqual([first, first]);
  await expectOrders({ id: first.id, total: 20 });
});

test('the same body with another Idempotency-Key is another order', async () => {
  await expectOrders({ id: (await post('a')).id }, { id: (await post('b')).id });
});

test('the same Idempotency-Key with another body is refused', async () => {
  await post('a');

  expect((await post('a', '{"total":30}')).status).toBe(422);
  await expectOrders({ total: 20 });
});

test('an invalid request is refused, and does not use up its Idempotency-Key', async () => {
  for (const key of ['', 'a'.repeat(256)]) expect((await post(key)).status).toBe(400);
  for (const body of ['{', '{"total":0.5}', '{"total":1e10}']) expect((await post('a', body)).status).toBe(400);
  expect((await post('a', '{"total":20}'.padEnd(10_001))).status).toBe(413);

  await expectOrders({ id: (await post('a')).id });
});
