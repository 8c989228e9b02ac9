import { expect, test } from 'vitest';
import { changeBy } from './changed-rows.ts';
import { Conversation } from './conversation.ts';

function message(type: string, body = ''): Buffer {
  const bytes = Buffer.from(`${type}0000${body}`);
  bytes.writeUInt32BE(bytes.length - 1, 1);
  return bytes;
}

/** Returns a conversation that has started up. It gets each response one byte at a time. */
function opened(opener: string | null) {
  const writes: string[] = [];
  const conversation = new Conversation<string>(opener, (owner, statement) => {
    const change = changeBy(statement);
    if (change !== null) writes.push(`${owner}: ${change}`);
  });
  const receive = (...messages: Buffer[]): void => {
    for (const byte of Buffer.concat(messages)) conversation.received(Uint8Array.of(byte));
  };
  receive(message('R', '\0\0\0\0'), message('Z', 'I'));
  return {
    writes,
    send: (sql: string, caller?: string | null) => conversation.sent(message('Q', `${sql}\0`), caller),
    answer: (tag: string) => receive(message('C', `${tag}\0`), message('Z', 'I')),
  };
}

test.each([
  ['insert into orders values (1)', 'INSERT 0 1', ['handler: insert into orders']],
  ['DELETE\nFROM shop.orders', 'DELETE 20', ['handler: DELETE FROM shop.orders']],
  ['TRUNCATE orders', 'TRUNCATE TABLE', ['handler: TRUNCATE orders']],
  ['EXECUTE change', 'UPDATE 1', ['handler: UPDATE']],
  ['INSERT INTO orders TABLE none', 'INSERT 0 0', []],
  ['SELECT 1', 'SELECT 1', []],
])('%j with the response %s is reported as %j', (sql, tag, expected) => {
  const { writes, send, answer } = opened(null);
  send(sql, 'handler');
  answer(tag);
  expect(writes).toEqual(expected);
});

test("the opener owns the first statement after the driver's set-up, but not the next from the driver's queue", () => {
  const { writes, send, answer } = opened('handler');
  for (const [sql, tag] of [
    ['select oid from pg_catalog.pg_type', 'SELECT 9'],
    ['UPDATE own SET n = 1', 'UPDATE 1'],
    ['UPDATE queued SET n = 1', 'UPDATE 1'],
  ]) {
    send(sql!);
    answer(tag!);
  }
  expect(writes).toEqual(['handler: UPDATE own']);
});

test("a route's pipelined writes are not taken for the statement that a handler sends between them", () => {
  const { writes, send, answer } = opened(null);
  send('UPDATE a SET n = 1', null);
  send('UPDATE b SET n = 1', null);
  answer('UPDATE 1');
  send('SELECT 1', 'handler');
  answer('UPDATE 1');
  answer('SELECT 1');
  expect(writes).toEqual([]);
});
