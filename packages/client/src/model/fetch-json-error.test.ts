import { expect, expectTypeOf, it, vi } from 'vitest';
import { httpError } from '../calls/http-response.ts';
import { decodeError, encodeError } from '../calls/recorded-error.ts';
import { FetchJsonError, SendonceError, UnprocessableError } from '../index.ts';

const declined = httpError({ message: 'declined', kind: 'unprocessable', isRefusal: true, status: 402 }, false);
const lost = httpError({ message: 'lost', kind: 'retriable', isRefusal: false }, true);

it('instanceof recognises an error of fetchJson, which keeps its own class, and narrows its type', () => {
  const error: unknown = declined;
  if (!(error instanceof FetchJsonError)) return expect.unreachable();
  expectTypeOf(error).toEqualTypeOf<FetchJsonError>();
  expect(error).toBeInstanceOf(UnprocessableError);
  expect(lost).toBeInstanceOf(FetchJsonError);
  expect(lost).not.toBeInstanceOf(UnprocessableError);
});

it('instanceof recognises the recorded error that a rerun gets', () => {
  for (const error of [declined, lost])
    expect(decodeError(JSON.parse(JSON.stringify(encodeError(error))))).toBeInstanceOf(FetchJsonError);
});

it('instanceof recognises the error of another copy of the package', async () => {
  vi.resetModules();
  const copy = await import('./fetch-json-error.ts');
  expect(copy.FetchJsonError).not.toBe(FetchJsonError);
  expect(declined).toBeInstanceOf(copy.FetchJsonError);
});

it('a program can still build a FetchJsonError by hand, or implement the type', () => {
  const fields = { status: 402, body: null, hadEffect: false, retriable: false, retryAfterMs: undefined };
  const literal: FetchJsonError = { name: 'Error', message: 'declined', code: 'CALL_HTTP', ...fields };
  class Declined extends Error implements FetchJsonError {
    readonly code = 'CALL_HTTP';
    readonly status = 402;
    readonly body = null;
    readonly hadEffect = false;
    readonly retriable = false;
    readonly retryAfterMs = undefined;
  }
  expect(literal).toBeInstanceOf(FetchJsonError);
  expect(new Declined()).toBeInstanceOf(FetchJsonError);
});

it.each<[string, unknown]>([
  ['null', null],
  ['a string', 'CALL_HTTP'],
  ['another library’s error with a status', Object.assign(new Error(), { status: 402, hadEffect: false })],
  ['a call’s timeout', new SendonceError('late', { code: 'CALL_TIMEOUT' })],
  ['a wrapper that copies the code', Object.assign(new Error('', { cause: declined }), { code: declined.code })],
])('%s is no FetchJsonError', (_, value) => {
  expect(value).not.toBeInstanceOf(FetchJsonError);
});
