import { expect, it } from 'vitest';
import { isRefusal, wasInterrupted } from './provider-errors.ts';

const error = (fields: object) => Object.assign(new Error('failed'), fields);
const alsoWrapped = (given: unknown) => [given, new Error('not charged', { cause: given })];
const refused = error({ code: 'ECONNREFUSED' });
const reset = error({ code: 'ECONNRESET' });

it.each([
  ['a declined card in Stripe', error({ statusCode: 402 })],
  ['a 429 in ky', error({ response: { status: 429 } })],
  ['a 404 in got, whose cause is empty', error({ response: { statusCode: 404 }, cause: {} })],
  ['a 400 with the errors of its body', error({ status: 400, errors: [{ reason: 'invalid' }] })],
  ['a 400 beside a status in words', error({ status: 'INVALID_ARGUMENT', statusCode: 400 })],
  ['a 503 in the AWS SDK', error({ $metadata: { httpStatusCode: 503 } })],
  ['a rejected recipient in nodemailer', error({ responseCode: 550 })],
  ['a refused connection', refused],
  ['a refused connection in Stripe', error({ detail: refused })],
  ['an unknown host', error({ code: 'ENOTFOUND' })],
  ['no address connecting', new AggregateError([refused, error({ code: 'ETIMEDOUT', syscall: 'connect' })])],
  ['hadEffect: false', error({ hadEffect: false, status: 500, cause: reset })],
])('the provider has not acted after %s', (_, given) => {
  expect(alsoWrapped(given).map((each) => isRefusal(each))).toEqual([true, true]);
});

const circular = error({});
circular.cause = circular;

it.each([
  ...[200, 302, 408, 409, 500, 502, 504].map((status) => [`status ${status}`, error({ status })] as const),
  ['a plain error', new Error('400 ECONNREFUSED')],
  ['a thrown string', 'declined'],
  ['null', null],
  ['a code of gRPC', error({ code: 14 })],
  [
    'a refused connection after Stripe’s own retry',
    error({ message: 'Request was retried 1 times.', detail: refused }),
  ],
  ['a 503 that wraps a lost response', error({ status: 503, cause: new SyntaxError('Unexpected end of JSON input') })],
  ['a 500 that wraps a refusal', error({ status: 500, cause: refused })],
  ['one refusal of two', new AggregateError([refused, reset])],
  ['hadEffect: true', error({ hadEffect: true, status: 400 })],
  ['an error that is its own cause', circular],
  ['getters that throw', new Proxy({}, { get: (_, name) => (typeof name === 'symbol' ? undefined : JSON.parse('{')) })],
] as const)('the outcome is unknown after %s', (_, given) => {
  expect(alsoWrapped(given).map((each) => isRefusal(each))).toEqual([false, false]);
});

it('tells a request that was cut off from an error that is not understood', () => {
  const cutOff = [reset, AbortSignal.abort().reason, { code: 'CALL_TIMEOUT' }, { status: 504 }, { hadEffect: true }];
  expect(cutOff.flatMap(alsoWrapped).filter((each) => !wasInterrupted(each))).toEqual([]);
  expect([new Error('The card has timed out.'), { status: 500 }, null].filter(wasInterrupted)).toEqual([]);
});
