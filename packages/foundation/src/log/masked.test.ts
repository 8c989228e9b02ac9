import { expect, onTestFinished, test, vi } from 'vitest';
import { masked } from './masked.ts';
import { reasonOf } from './reason.ts';
import { joinedReasons, reasonsOf } from './redacted-reasons.ts';

// tests/postgres/test/secrets.ci.test.ts has the real errors of the supported libraries. These are of other libraries and versions.
test.each([
  ['email must be an email address (was "ann")', 'email must be an email address (was "***")'],
  ['age must be less than 3 (was 41)', 'age must be less than 3 (was ***)'],
  ['"b" with value "ann" fails', '"b" with value "***" fails'],
  ['Expected string, actual {"x":"ann"}', 'Expected string, actual ***'],
  ['Expected a number, but received: "ann"', 'Expected a number, but received: "***"'],
  ['[DecimalError] Invalid argument: ann', '[DecimalError] Invalid argument: ***'],
  ['Invalid time zone specified: ann', 'Invalid time zone specified: ***'],
  ["Expected values to be strictly equal:\n\n'ann' !== 'b'\n", 'Expected values to be strictly equal'],
  ['Failed: {"query":"select $1","params":["ann",[1]]}', 'Failed: {"query":"select $1","params":"***"}'],
  ['Unexpected end of JSON in "https://pay.example/ann"', 'Unexpected end of JSON in "https://pay.example/***"'],
  ['invalid "int": "ann"', 'invalid "int": ***'],
  ['[POST] "https://pay.example/ann?id=1": 400 Bad Request', '[POST] "https://pay.example/***": 400 Bad Request'],
  ['sent https://maps.example/find?appid=ann', 'sent https://maps.example/find?***'],
  ["{ authorization: 'Basic YW5u', accept: '*' }", "{ authorization: ***, accept: '*' }"],
  ['Authorization: Basic YW5uOmFubg==', 'Authorization: Basic ***'],
  ['invalid input syntax for type uuid: "a value that was cu', 'invalid input syntax for type uuid: "***"'],
  [
    'Invalid `db.user.create()` invocation in\n/app/a.ts:2:9\n\n  1 \n→ 2 db.user.create({\n  name: "ann"\n})\n\nArgument `id` is missing.',
    'Invalid `db.user.create()` invocation in\n/app/a.ts:2:9 Argument `id` is missing.',
  ],
])('%j is masked as %j, which then stays as it is, with all that follows it', (text, expected) => {
  expect(masked(text)).toBe(expected);
  const quotedAgain = `${expected}; caused by: the constraint "a" isn't met`;
  expect(masked(quotedAgain)).toBe(quotedAgain);
});

test.each([
  'See https://knexjs.org/faq/recipes.html for help',
  'duplicate key value violates unique constraint "legs_pkey"',
  'Invalid input: expected number, received string',
  'Invalid type: Expected string but received undefined',
  'id must be a string (was missing)',
  'Account not found (it may be closed)',
  'Order order-17 has no customer',
  'Basic authentication has failed',
  'Expected 3 items, received 2',
  'The state is wrong: expected "paid" but received "open"',
  'Add --env DB_PASSWORD=PGPASSWORD --env DB_NAME=PGDATABASE.',
])('%j quotes no data, and stays as it is', (text) => {
  expect(masked(text)).toBe(text);
});

test('a value that Postgres quotes in another language is masked, also in an error that has copied the message', async () => {
  const fields = { severity: 'FEHLER', code: '22P02' };
  const cause = Object.assign(new Error('ungültige Eingabesyntax für Typ integer: »DE89«'), fields);
  const reasons = await reasonsOf(new Error(`Not saved: ${cause.message}`, { cause }));
  expect(joinedReasons(reasons, 200)).toBe('Error: Not saved: ungültige Eingabesyntax für Typ integer: "***"');
});

test('under sendonce dev, a value stays and a credential is masked', () => {
  vi.stubEnv('SENDONCE_DEV', '{}');
  onTestFinished(() => void vi.unstubAllEnvs());
  const refused = new Error('invalid input syntax for type integer: "19.99" (password=hunter2 )');
  expect(reasonOf(Object.assign(refused, { severity: 'ERROR', code: '22P02' }))).toBe(
    'invalid input syntax for type integer: "19.99" (password=*** )',
  );
});

test('the text of a RAISE is the application’s own, and stays', () => {
  const raised = Object.assign(new Error("the state 'paid' is final"), { severity: 'ERROR', code: 'P0001' });
  expect(reasonOf(raised)).toBe("the state 'paid' is final");
});

// With a rule that takes quadratic time, each of these would outlast the test's time limit by far.
test.each([
  '"',
  '\\"',
  "'",
  '1',
  '1.',
  ' (was ',
  'Expected ',
  'Invalid a: Expected ',
  '"params":[',
  'invalid {',
  'Cannot convert ',
  'https://a',
  'GET https://',
  "token: '",
  '()` invocation:\n',
  '()` invocation in\n',
  ' - ',
  '»',
])('a megabyte of %j is masked', (part) => {
  const message = `select ${part.repeat(1_000_000 / part.length)}`;
  expect(reasonOf(Object.assign(new Error(message), { severity: 'ERROR', code: '22P02' })).length).toBeLessThan(1_000);
});
