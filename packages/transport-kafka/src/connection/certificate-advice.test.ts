import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TlsOptions } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { createKafkaTransport } from '../kafka-transport.ts';
import { describeOpeningFailure } from '../opening-failure.ts';
import type { KafkaTransportOptions } from '../options.ts';
import { createIdentity } from '../testkit/certificates.testkit.ts';
import { startScriptedBroker } from '../testkit/scripted-broker.testkit.ts';
import { TextGuard } from '../text-guard.ts';
import { addressText } from './connection-opener.ts';

const identity = createIdentity('broker');
const dates = "Check the dates of the broker's certificates and of `ssl.ca`";
const refused = "The broker refused the client's certificate, or got none";
const untrusted = 'not signed by a CA that Node trusts';

async function failureWith(tls: TlsOptions, options: Partial<KafkaTransportOptions>): Promise<string> {
  await using broker = await startScriptedBroker({ tls });
  broker.onRequest = ({ socket }) => socket.destroy();
  const transport = createKafkaTransport({ brokers: addressText(broker), ...options });
  onTestFinished(() => transport.close());
  return await transport.connect().then(String, ({ message }: Error) => message);
}

/** Returns a copy of the broker's certificate that expires within the current second. */
function expiringCertificate(): string {
  const cwd = mkdtempSync(join(tmpdir(), 'sendonce-certificate-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(join(cwd, 'pem'), identity.key + identity.cert);
  return execFileSync('openssl', 'x509 -in pem -signkey pem -days 0'.split(' '), {
    cwd,
    encoding: 'utf8',
    stdio: 'pipe',
  });
}

test('the error for an expired certificate points to the dates, also those of `ssl.ca`', async () => {
  const cert = expiringCertificate();
  await expect
    .poll(() => failureWith({ key: identity.key, cert }, { ssl: { ca: cert } }), { timeout: 30_000 })
    .toContain(dates);
});

test.each([
  ['with', { mechanism: 'plain', username: 'payments', password: 'made-up' } as const],
  ['without', undefined],
])('%s SASL, the error says that the broker requires a client certificate', async (_, sasl) => {
  const message = await failureWith({ ...identity, requestCert: true }, { ssl: { ca: identity.cert }, sasl });
  expect(message).toContain(refused);
});

test('the error for a certificate of an unknown CA asks for `ssl.ca`', async () => {
  expect(await failureWith(identity, { ssl: true })).toContain(untrusted);
});

test.each([
  ['CERT_NOT_YET_VALID', [dates]],
  ['ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE', [refused]],
  ['ERR_SSL_SSL/TLS_ALERT_CERTIFICATE_EXPIRED', [refused]],
  ['ERR_SSL_TLSV1_ALERT_UNKNOWN_CA', [refused]],
  ['SELF_SIGNED_CERT_IN_CHAIN', [untrusted]],
  ['UNABLE_TO_GET_ISSUER_CERT_LOCALLY', [untrusted]],
  ['UNABLE_TO_VERIFY_LEAF_SIGNATURE', [untrusted]],
  ['CERT_SIGNATURE_FAILURE', [untrusted]],
  ['CERT_REVOKED', []],
  ['ERR_SSL_WRONG_SIGNATURE_TYPE', []],
])('the TLS error %s gets the advice %j', (code, expected) => {
  const error = Object.assign(new Error('failed'), { code });
  const texts = new TextGuard(undefined);
  const { message } = describeOpeningFailure({ error, address: 'kafka:9093', ssl: true, sasl: undefined, texts });
  expect([dates, refused, untrusted].filter((advice) => message.includes(advice))).toEqual(expected);
});
