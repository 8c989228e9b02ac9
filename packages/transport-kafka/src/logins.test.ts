import { metadata, saslAuthenticate, saslHandshake } from '@sendonce/kafka-protocol';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { protocolErrorCodes, TransportError } from '@sendonce/producer-core/transport';
import { expect, onTestFinished, test } from 'vitest';
import type { OpenConnection } from './connection/connection-opener.ts';
import { createKafkaTransport } from './kafka-transport.ts';
import { Logins } from './logins.ts';
import type { OAuthBearerToken } from './sasl/sasl-options.ts';
import { metadataReply, responseBytes, startScriptedBroker } from './testkit/scripted-broker.testkit.ts';

test('a rejected SASL login is a retriable error only if the transport has logged in successfully before', async () => {
  await using broker = await startScriptedBroker();
  let isRefusing = true;
  const refusal = { errorCode: protocolErrorCodes.SASL_AUTHENTICATION_FAILED, errorMessage: 'Session too short' };
  broker.onRequest = ({ apiKey, reply }) => {
    if (apiKey === saslHandshake.key) reply(responseBytes(saslHandshake, 1, {}));
    else if (apiKey === saslAuthenticate.key) reply(responseBytes(saslAuthenticate, 1, isRefusing ? refusal : {}));
    else reply(metadataReply(broker));
  };
  const transport = createKafkaTransport({
    brokers: `${broker.host}:${broker.port}`,
    sasl: { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: 'made-up' }) },
    unencryptedCredentialsTo: [broker.host],
  });
  onTestFinished(() => transport.close());
  const onNewConnection = () => transport.request(1, metadata, {}, { timeoutMs: 20_000, connection: 'new' });

  await expect(transport.connect()).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED', retriable: false });
  isRefusing = false;
  await transport.connect();
  isRefusing = true;
  await expect(onNewConnection()).rejects.toMatchObject({
    name: 'TransportError',
    code: 'AUTHENTICATION_FAILED',
    retriable: true,
    sent: 'no',
    message: expect.stringContaining('Session too short'),
  });
  isRefusing = false;
  await expect
    .poll(() =>
      onNewConnection().then(
        ({ body }) => body.brokers,
        () => [],
      ),
    )
    .toHaveLength(1);
});

function start(provide: (nowMs: number) => Promise<OAuthBearerToken>) {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const logins = new Logins(runtime, 30_000);
  const counts = { tokens: 0, logins: 0 };
  const oauthBearerProvider = (): Promise<OAuthBearerToken> => {
    counts.tokens++;
    return provide(runtime.monotonicMs());
  };
  const sasl = logins.withSharedSecret({ mechanism: 'oauthbearer', oauthBearerProvider });
  const shared = (sasl as { oauthBearerProvider: typeof oauthBearerProvider }).oauthBearerProvider;
  const opener = logins.wrap({
    open: async (_, signal) => {
      const aborted = new Promise<never>((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
      const { value } = await Promise.race([shared(), aborted]).catch(() => {
        throw new TransportError('No token.', { sent: 'no', code: 'CONNECTION_FAILED' });
      });
      counts.logins++;
      if (value === 'valid') return {} as OpenConnection;
      throw new TransportError('Refused.', { sent: 'no', code: 'AUTHENTICATION_FAILED', retriable: false });
    },
  });
  const open = (port: number, signal = new AbortController().signal) => opener.open({ host: 'kafka', port }, signal);
  /** Tries again after 100 ms, as an eager caller does. */
  const keepOpening = async (port: number): Promise<void> => {
    while (!(await open(port).catch(() => null))) await new Promise<void>((resolve) => runtime.schedule(100, resolve));
  };
  return { runtime, counts, open, keepOpening };
}

test('while the OAuth token provider is down for 15 s, ten connections call it only about ten times in total', async () => {
  const { runtime, counts, open, keepOpening } = start(async (nowMs) => {
    if (nowMs > 0 && nowMs < 15_000) throw new Error('The identity provider is down.');
    return { value: 'valid' };
  });
  await open(0);
  await runtime.advance(1);
  await runtime.runUntilSettled(Promise.all(Array.from({ length: 10 }, (_, port) => keepOpening(port))));
  expect(runtime.monotonicMs()).toBeLessThan(20_000);
  // The logins after the outage do not overlap here, so each has a call of its own.
  expect(counts.tokens - counts.logins).toBeLessThanOrEqual(10);
});

test('concurrent SASL logins share one call of the OAuth token provider, and a later login gets a new token', async () => {
  const { counts, open } = start(async () => ({ value: 'valid' }));
  await Promise.all([open(1), open(2), open(3)]);
  await open(1);
  expect(counts).toEqual({ tokens: 2, logins: 4 });
});

test('SASL logins to a broker that keeps rejecting them are retried with a growing backoff', async () => {
  const { runtime, counts, open, keepOpening } = start(async (nowMs) => ({
    value: nowMs > 0 && nowMs < 15_000 ? 'expired' : 'valid',
  }));
  await open(1);
  await runtime.advance(1);
  await runtime.runUntilSettled(keepOpening(1));
  expect(counts.logins).toBeLessThanOrEqual(12);
});

test('after a login has timed out on a hanging OAuth token provider, the next login calls the provider again', async () => {
  const { runtime, open } = start((nowMs) =>
    nowMs === 0 ? new Promise(() => {}) : Promise.resolve({ value: 'valid' }),
  );
  const timeout = new AbortController();
  const first = expect(open(1, timeout.signal)).rejects.toThrow();
  await runtime.advance(30_000);
  timeout.abort();
  await first;
  await expect(runtime.runUntilSettled(open(1))).resolves.toBeDefined();
});
