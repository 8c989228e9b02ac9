import { expect, test } from 'vitest';
import { isOutage } from './outage.ts';

const errorWith = (fields: object): Error => Object.assign(new Error('failed'), fields);

test.for<[string, unknown]>([
  ['a DNS failure', errorWith({ code: 'EAI_AGAIN' })],
  ['an expired certificate', errorWith({ code: 'CERT_HAS_EXPIRED' })],
  ['a failed fetch', new TypeError('fetch failed')],
  ['a timeout', new DOMException('timed out', 'TimeoutError')],
  ['refusals from all addresses', new AggregateError([errorWith({ code: 'ECONNREFUSED' })])],
  ['status 503 from axios', errorWith({ response: { status: 503 } })],
  ['status 503 from got', errorWith({ response: { statusCode: 503 } })],
  ['expired credentials', errorWith({ statusCode: 401 })],
  ['an error that is marked as retriable', { retriable: true }],
])('%s is an outage', ([, error]) => {
  expect(isOutage(error)).toBe(true);
});

test.for<[string, unknown]>([
  ['a syntax error that quotes the value', new SyntaxError('"ECONNREFUSED" is not valid JSON')],
  ['a read past the end of the value', errorWith({ code: 'ERR_BUFFER_OUT_OF_BOUNDS' })],
  ["a validator's status 400", errorWith({ status: 400 })],
  ['an unknown schema id', errorWith({ status: 404, url: 'get /schemas/ids/9' })],
  ['an expired URL from got', errorWith({ response: { statusCode: 403 } })],
  ['undefined', undefined],
])('%s is not', ([, error]) => {
  expect(isOutage(error)).toBe(false);
});

test.for([
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED',
  'ERR_OSSL_X509_NO_CERTIFICATE_FOUND',
  'UNKNOWN_CERTIFICATE_VERIFICATION_ERROR',
  'CERTIFICATE_VERIFY_FAILED',
  'REGISTRY_CERT_ERROR',
  'MTLS_CERTIFICATE_EXPIRED',
  'CERTIFICATE_EXPIRED',
  'ERR_BAD_CERTIFICATE',
  'CLIENT_CERTIFICATE_REQUIRED',
  'SELF_SIGNED_CERTIFICATE',
  'SCHEMA_REGISTRY_CERTIFICATE_ERROR',
  'VAULT_CERTIFICATE_UNAVAILABLE',
  'MISSING_CERTIFICATE',
  'ECERTEXPIRED',
  'CERTS_NOT_LOADED',
  'UNABLE_TO_VERIFY_PEER',
  'CONCERT_API_CERT_EXPIRED',
  'CERT_STATUS_UNCERTAIN',
  'CRL_HAS_EXPIRED',
  'UNABLE_TO_GET_CRL',
  'UNABLE_TO_DECODE_ISSUER_PUBLIC_KEY',
])('the code %s is an outage, also in the cause of an application’s error', (code) => {
  const cause = errorWith({ code });
  expect([cause, errorWith({ code: 'INVALID_GIFT_CERTIFICATE', cause })].map(isOutage)).toEqual([true, true]);
});

test.for([
  'INVALID_GIFT_CERTIFICATE',
  'GIFT_CERTIFICATE_VERIFICATION_FAILED',
  'CONCERT_SOLD_OUT',
  'NOT_CERTIFIED',
  'UNCERTAIN_AMOUNT',
  'LOW_CERTAINTY',
  'CANNOT_ASCERTAIN_PAYER',
  'UNABLE_TO_VERIFY_ADDRESS',
])('an application’s code %s is no outage', (code) => {
  expect(isOutage(errorWith({ code }))).toBe(false);
});

test.for([
  ['INVALID_CA', 'invalid CA certificate'],
  ['INVALID_PURPOSE', 'unsuitable certificate purpose'],
  ['INVALID_PURPOSE', 'unsupported certificate purpose'],
  ['PATH_LENGTH_EXCEEDED', 'path length constraint exceeded'],
  ['HOSTNAME_MISMATCH', 'hostname mismatch'],
])('the code %s is an outage with the message "%s", but not from a validator', ([code, message]) => {
  expect([errorWith({ code, message }), errorWith({ code })].map(isOutage)).toEqual([true, false]);
});

test.each([
  ['ThrottlingException', true],
  ['ProvisionedThroughputExceededException', true],
  ['InvalidCiphertextException', false],
])('%s with status 400, from version 2 of AWS’s SDK, is an outage: %s', (code, expected) => {
  expect(isOutage(Object.assign(new Error('Refused'), { name: code, code, statusCode: 400 }))).toBe(expected);
});
