import { expect, test } from 'vitest';
import { type LogEntry, log } from './logger.ts';
import { reasonOf } from './reason.ts';

test.each([
  ['cannot reach postgres://app:hunter2@db:5432/shop', 'cannot reach postgres://app:***@db:5432/shop'],
  ['cannot reach redis://:hunter2@cache', 'cannot reach redis://:***@cache'],
  ['invalid URL amqp://app:Zk9/hunter2+Q==@mq:5672/a@b', 'invalid URL amqp://app:***@mq:5672/a@b'],
  ['opening https://shop:8443/users/a@b.example failed', 'opening https://shop:8443/users/a@b.example failed'],
  ['opening http://[::1]:80/users/a@b.example failed', 'opening http://[::1]:80/users/a@b.example failed'],
  ['cannot reach postgres://app[eu]:hunter2@db/shop', 'cannot reach postgres://app[eu]:***@db/shop'],
  ['invalid URL postgres://app:42/hunter2+Q==@db:5432/shop', 'invalid URL postgres://app:***@db:5432/shop'],
  ['cannot reach postgres://db:5432/shop?user=app@eu', 'cannot reach postgres://db:5432/shop?user=app@eu'],
  ['host=db password=***hunter2 user=app', 'host=db password=*** user=app'],
  ['host=db password=***)hunter2 user=app', 'host=db password=*** user=app'],
  ['invalid body ([{"token":"hunter2"}]).', 'invalid body ([{"token":***}]).'],
  ['password=hunter2\nuser=app', 'password=***\\u{a}user=app'],
  ['invalid body {"password":"hunter2"}', 'invalid body {"password":***}'],
  ['host=db password=hunter2 user=app', 'host=db password=*** user=app'],
  ['GET /charge?api_key=hunter2&id=7 failed', 'GET /charge?api_key=***&id=7 failed'],
  ['invalid body {"secret":"hunter 2","id":7}', 'invalid body {"secret":***,"id":7}'],
  [`Unexpected token 'p', "pan=4111" is not valid JSON`, "Unexpected token 'p', *** is not valid JSON"],
  [`Unexpected token ''', ..."n":'4111"... is not valid JSON`, "Unexpected token ''', *** is not valid JSON"],
  [`Unexpected token 'n', "n=4111&token=a" is not valid JSON`, "Unexpected token 'n', *** is not valid JSON"],
  [`Unexpected token 'c', "c 4111 [address] is not valid JSON`, "Unexpected token 'c', *** is not valid JSON"],
  [`Unexpected token 'p', \\"p4111\\" is not valid JSON`, "Unexpected token 'p', *** is not valid JSON"],
  ['"undefined" is not valid JSON', '"undefined" is not valid JSON'],
  ['rejected Bearer hunter2hunter2hunter2', 'rejected Bearer ***'],
  ['password authentication failed for user "app"', 'password authentication failed for user "app"'],
])('an error that says %s reads %s, also when that is quoted again', (message, expected) => {
  expect(reasonOf(new Error(message))).toBe(expected);
  expect(reasonOf(expected)).toBe(expected);
});

test('a password is masked before the text is shortened', () => {
  expect(reasonOf('postgres://app:hunter2@db', 20)).not.toContain('hun');
});

test('an error without a message is shown by its code or name, and never by its other fields', () => {
  expect(reasonOf(Object.assign(new AggregateError([]), { code: 'ECONNREFUSED' }))).toBe('ECONNREFUSED');
  expect(reasonOf(new RangeError())).toBe('RangeError');
  expect(reasonOf({ row: 'DE89' })).toBe('unknown error');
});

test('anything that can be thrown has a reason', () => {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  for (const thrown of [proxy, null, undefined, Symbol('no'), Object.create(null)])
    expect(reasonOf(thrown)).toBe('unknown error');
});

test('a log line that quotes an error directly has no credentials, in its text or its fields', () => {
  const entries: LogEntry[] = [];
  const err = new Error('cannot reach postgres://app:hunter2@db');
  log((entry) => entries.push(entry), 'warn', `The send failed: ${err.message}`, { code: 'TEST', err });
  expect(entries[0]!.message).toBe('The send failed: cannot reach postgres://app:***@db');
  expect(JSON.stringify(entries)).not.toContain('hunter2');
});
