import { expect, it } from 'vitest';
import { isRefusal, wasInterrupted } from './provider-errors.ts';

const error = (fields: object) => Object.assign(new Error('failed'), fields);
const alsoWrapped = (given: unknown) => [given, new Error('not charged', { cause: given })];
const refused = error({ code: 'ECONNREFUSED' });
const reset = error({ code: 'ECONNRESET' });
const ofSendGrid = (code: number) => error({ code, response: { headers: {}, body: { errors: [] } } });
const ofGrpc = (code: number, name: string) => error({ code, message: `${code} ${name}: no` });
const ofSlack = (reason: string) => error({ code: 'slack_webapi_platform_error', data: { ok: false, error: reason } });
const ofOctokit = (cause: unknown) => error({ name: 'HttpError', status: 500, request: {}, cause });

it.each([
  ['a declined card in Stripe', error({ statusCode: 402 })],
  ['a 429 in ky', error({ response: { status: 429 } })],
  ['a 404 in got, whose cause is empty', error({ response: { statusCode: 404 }, cause: {} })],
  ['a 400 with the errors of its body', error({ status: 400, errors: [{ reason: 'invalid' }] })],
  ['a 400 beside a status in words', error({ status: 'INVALID_ARGUMENT', statusCode: 400 })],
  ['a 429 in the AWS SDK', error({ $metadata: { httpStatusCode: 429, attempts: 1 } })],
  ['a 429 that got has not retried', error({ response: { statusCode: 429 }, request: { retryCount: 0 } })],
  ['a rejected recipient in nodemailer', error({ responseCode: 550 })],
  ['a refused connection', refused],
  ['a refused connection in Stripe', error({ detail: refused })],
  ['an unknown host', error({ code: 'ENOTFOUND' })],
  ['no address connecting', new AggregateError([refused, error({ code: 'ETIMEDOUT', syscall: 'connect' })])],
  ['a 400 in SendGrid', ofSendGrid(400)],
  ['a 400 in hapi’s Wreck', error({ output: { statusCode: 400 } })],
  ['a refused connection in hapi’s Wreck', error({ code: 'ECONNREFUSED', output: { statusCode: 502 } })],
  ['a refused connection in Octokit', ofOctokit(new TypeError('fetch failed', { cause: refused }))],
  ['a status as text', error({ status: '422' })],
  ['a failed login in nodemailer', error({ code: 'EAUTH', responseCode: 535, command: 'AUTH PLAIN' })],
  ['an invalid argument in gRPC', ofGrpc(3, 'INVALID_ARGUMENT')],
  ['an unknown channel in Slack', ofSlack('channel_not_found')],
  ['a rate limit in Slack', error({ code: 'slack_webapi_rate_limited_error' })],
  ['a status whose cause shows nothing', error({ status: 400, cause: error({ code: 'card_declined' }) })],
  ['a status whose cause is another refusal', error({ status: 400, cause: ofSendGrid(400) })],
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
  ['a 429 after the AWS SDK’s own retry', error({ $metadata: { httpStatusCode: 429, attempts: 2 } })],
  ['a 429 after got’s own retry', error({ response: { statusCode: 429 }, request: { retryCount: 1 } })],
  ['a 429 after gaxios’s own retry', error({ status: 429, config: { retryConfig: { currentRetryAttempt: 1 } } })],
  ['a 429 after axios-retry', error({ status: 429, config: { 'axios-retry': { retryCount: 1 } } })],
  ['a 503', error({ status: 503 })],
  ['a 400 that wraps a lost response', error({ status: 400, cause: new SyntaxError('Unexpected end of JSON input') })],
  ['a 500 that wraps a refusal', error({ status: 500, cause: refused })],
  ['a reset that Mailgun reports as a 400', error({ status: 400, message: 'ECONNRESET' })],
  ['a timeout that Mailgun reports as a 400', error({ status: 400, message: 'ECONNABORTED' })],
  ['a provider’s own code beside a 500', error({ code: 406, statusCode: 500 })],
  ['a 500 in responseCode that is not SMTP’s', error({ responseCode: 500 })],
  ['a refusal beside an error that shows nothing', new AggregateError([refused, error({})])],
  ['one refusal of two', new AggregateError([refused, reset])],
  ['hadEffect: true', error({ hadEffect: true, status: 400 })],
  ['an error that is its own cause', circular],
  ['getters that throw', new Proxy({}, { get: (_, name) => (typeof name === 'symbol' ? undefined : JSON.parse('{')) })],
] as const)('the outcome is unknown after %s', (_, given) => {
  expect(alsoWrapped(given).map((each) => isRefusal(each))).toEqual([false, false]);
});

it.each([
  ['a 500', error({ status: 500 })],
  ['a 500 in SendGrid', ofSendGrid(500)],
  ['a 409 in SendGrid', ofSendGrid(409)],
  ['a reset', reset],
  ['a reset in Octokit', ofOctokit(reset)],
  ['a timeout', new DOMException('too slow', 'TimeoutError')],
  ['a failed fetch without a cause', new TypeError('fetch failed')],
  ['half a body in Stripe', error({ type: 'StripeAPIError' })],
  ['a closed connection in nodemailer', error({ code: 'ECONNECTION', command: 'CONN' })],
  ['broken gzip', error({ code: 'Z_DATA_ERROR' })],
  ['a dropped connection in gRPC', ofGrpc(14, 'UNAVAILABLE')],
  ['too large a response in gRPC', ofGrpc(8, 'RESOURCE_EXHAUSTED')],
  ['an internal error in Slack', ofSlack('internal_error')],
  ['half a body in Slack', ofSlack('{"ok":')],
  ['hadEffect: true', error({ hadEffect: true })],
])('the outcome is unknown after %s, also as the cause of an application’s own status', (_, given) => {
  const wrapped = alsoWrapped(given).map((cause) => error({ status: 400, cause }));
  expect([given, ...wrapped].filter(isRefusal)).toEqual([]);
});

it('tells a request that was cut off from an error that is not understood', () => {
  const cutOff = [reset, AbortSignal.abort().reason, { code: 'CALL_TIMEOUT' }, { status: 504 }, { hadEffect: true }];
  expect(cutOff.flatMap(alsoWrapped).filter((each) => !wasInterrupted(each))).toEqual([]);
  expect([new Error('The card has timed out.'), { status: 500 }, null].filter(wasInterrupted)).toEqual([]);
});
