/** A handler that writes rows and then sends a record directly, with the client's producer or the KafkaJS alias. */

import { joined, outside } from '@sendonce/client';
import { Kafka } from '@sendonce/kafkajs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { inUtc, useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { openPg, startService } from './joined.testkit.ts';
import { openSequelize } from './joined-own-pools.testkit.ts';

const newDatabase = inUtc(useDatabases());
const code = 'SENDONCE_DIRECT_SEND';
const invoice = { topic: 'invoices', value: 'sent' };
const messages = [{ value: 'sent' }];

async function aliasProducer(cluster, options = {}) {
  const address = await cluster.listen();
  onTestFinished(() => address.close());
  const producer = new Kafka({ brokers: [...address.brokers], logCreator: () => () => {} }).producer(options);
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  return producer;
}

it.each([
  ['producer.send', ({ sendonce }) => sendonce.producer.send(invoice)],
  ['producer.sendBatch', ({ sendonce }) => sendonce.producer.sendBatch([invoice])],
  ['producer.enqueue', ({ sendonce }) => sendonce.producer.enqueue(invoice)],
  ['the alias’s send', ({ alias }) => alias.send({ topic: 'invoices', messages })],
  ['the alias’s sendBatch', ({ alias }) => alias.sendBatch({ topicMessages: [{ topic: 'invoices', messages }] })],
  [
    'a send in the alias’s transaction',
    async ({ alias }) => {
      const transaction = await alias.transaction();
      await transaction.send({ topic: 'invoices', messages });
      await transaction.commit();
    },
  ],
])('%s after a write is delivered, and causes one warning with the call site and publish', async (_, send) => {
  const { handle, add, sendonce, kafka, said, warnings } = await startService(newDatabase, openSequelize);
  const alias = await aliasProducer(kafka, { transactionalId: 'billing' });
  let legs = 0;
  await handle('aa', (id) => add(id, `${++legs}`).then(() => send({ sendonce, alias })), { concurrency: 1 });
  await sendonce.producer.flush();
  expect([kafka.records('invoices').length, warnings()]).toEqual([2, [code]]);
  expect(said(code)[0]).toMatch(/"invoices", at .*direct-sends\.ci\.test\.ts:\d+.*publish/);
});

it('each topic of a batch gets a warning of its own', async () => {
  const { handle, add, sendonce, said } = await startService(newDatabase, openPg);
  const records = [invoice, invoice, { ...invoice, topic: 'billing.dlq' }];
  await handle('ab', (id) => add(id, '1').then(() => sendonce.producer.sendBatch(records)));
  expect(said(code).map((message) => /topic "(.*?)"/.exec(message)[1])).toEqual(['invoices', 'billing.dlq']);
});

it('a write inside WITH counts as a write', async () => {
  const { handle, db, sendonce, warnings } = await startService(newDatabase, openPg);
  const sql = "WITH new AS (INSERT INTO legs VALUES ('a', '1') RETURNING *) TABLE new";
  await handle('a', () => db.query(sql).then(() => sendonce.producer.send(invoice)));
  expect(warnings()).toEqual([code]);
});

it('a write still counts after a later inner transaction has rolled back', async () => {
  const { handle, add, transaction, sendonce, warnings } = await startService(newDatabase, openPg);
  const addTwice = (id) => add(id, '1').then(() => transaction((tx) => add(id, '1', tx)));
  await handle('a', (id) => addTwice(id).catch(() => sendonce.producer.send(invoice)));
  expect(warnings()).toEqual([code]);
});

it('a test’s stub on the prototype of the client’s producer still replaces the send', async () => {
  const { sendonce, kafka } = await startService(newDatabase, openPg);
  const stub = vi.spyOn(Object.getPrototypeOf(sendonce.producer), 'send').mockResolvedValue('stubbed');
  onTestFinished(() => stub.mockRestore());
  expect([await sendonce.producer.send(invoice), kafka.records('invoices')]).toEqual(['stubbed', []]);
  expect(stub.mock.calls).toStrictEqual([[invoice]]);
});

it('a send that overtakes no row of its handler, or is meant to, causes no warning', async () => {
  const { handle, add, db, transaction, sendonce, kafka, warnings } = await startService(newDatabase, openPg);
  const send = () => sendonce.producer.send(invoice);
  await add('a', 'taken');
  await handle('a', async (id, { call, publish }) => {
    await call('announce', async () => void (await send()));
    await db.query("SET LOCAL app.tenant = 'north'; SELECT 'update legs set', pg_sleep(0) FROM legs FOR UPDATE");
    await transaction((tx) => add(id, 'taken', tx)).catch(send);
    await transaction((tx) => add(id, 'undone', tx).then(() => JSON.parse(''))).catch(send);
    await db.query("UPDATE legs SET leg = '' WHERE run = 'none'").then(send);
    await add(id, '1');
    await outside(send);
    await publish(invoice);
  });
  await send();
  expect([kafka.records('invoices').length, warnings()]).toEqual([7, []]);
});

it('the client’s own dead letter after a write causes no warning of a direct send', async () => {
  const { handle, add, kafka, said } = await startService(newDatabase, openPg);
  const fail = (id) => add(id, '1').then(() => JSON.parse(''));
  await handle('a', fail, { attempts: 1, deadLetterTopic: 'billing.dlq' });
  expect([kafka.records('billing.dlq').length, said(code)]).toEqual([1, []]);
});

it('with rerunHandlers, a direct send is reported, and idle() still resolves', async () => {
  const { handle, add, sendonce, warnings } = await startService(newDatabase, openPg, joined, { rerunHandlers: true });
  await handle('a', (id) => add(id, '1').then(() => sendonce.producer.send(invoice)));
  expect(warnings()).toEqual([code]);
});

it('warnings about very many topics do not crowd out a warning of another kind', async () => {
  const { sendonce, add, pool, said } = await startService(newDatabase, openPg);
  const records = Array.from({ length: 150 }, (_, tenant) => ({ ...invoice, topic: `tenant ${tenant}` }));
  await sendonce.transaction(async () => {
    await add('a', '1');
    await expect(sendonce.producer.sendBatch(records)).rejects.toThrow();
    await add('a', '2', pool);
  });
  expect([said(code).length, said('SENDONCE_ESCAPED_WRITE').length]).toEqual([100, 1]);
});

it('a failure notice that is sent after an SQL error has aborted the transaction causes no warning of a direct send', async () => {
  const { handle, add, sendonce, kafka, said } = await startService(newDatabase, openPg);
  const notify = (error) => sendonce.producer.send(invoice).then(() => Promise.reject(error));
  const addTwice = (id) => add(id, '1').then(() => add(id, '1').catch(notify));
  await handle('a', addTwice, { attempts: 1, deadLetterTopic: 'billing.dlq' });
  expect([kafka.records('invoices').length, said(code)]).toEqual([1, []]);
});
