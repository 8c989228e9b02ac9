import { expect, it } from 'vitest';
import { leavesDoubt } from './provider-errors.ts';

it.each([
  ['ky, for a gateway timeout', { name: 'HTTPError', response: { status: 504 } }],
  ['got, for a gateway timeout', { name: 'HTTPError', response: { statusCode: 504 } }],
  ['the AWS SDK, for a gateway timeout', { $metadata: { httpStatusCode: 504 } }],
  ['Cloudflare, for its timeout', { status: 524 }],
  ['axios, for a body that breaks off', { code: 'ERR_BAD_RESPONSE', status: 200 }],
  ['got, for a body that breaks off', { code: 'ERR_HTTP_CONTENT_LENGTH_MISMATCH' }],
  ['node-fetch, for a body that breaks off', { code: 'ERR_STREAM_PREMATURE_CLOSE' }],
  ['fetch, for a body that is not JSON', new SyntaxError('Unexpected end of JSON input')],
  ['axios, for a signal of the caller', { name: 'CanceledError', code: 'ERR_CANCELED' }],
  ['gRPC, for its deadline', { code: 4, message: '4 DEADLINE_EXCEEDED: Deadline exceeded after 1s' }],
])('the outcome is unknown after the error of %s', (_, cause) => {
  expect(leavesDoubt(new Error('not charged', { cause }))).toBe(true);
});

it.each([
  { code: 'ERR_BAD_RESPONSE', status: 503, response: { status: 503 } },
  { message: 'The card has timed out or was declined.', response: { status: 200 } },
  { code: 'subscription_canceled' },
  { code: 'ECONNREFUSED' },
  { code: 4 },
  null,
])('the provider has not acted after %j', (error) => {
  expect(leavesDoubt(error)).toBe(false);
});
