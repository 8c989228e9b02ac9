/** One bad call of a function in the options must not outlast its connection. broker-discovery.test.ts covers `brokers`. */
import { once } from 'node:events';
import { connect, Socket } from 'node:net';
import { TransportError } from '@sendonce/foundation';
import { saslAuthenticate, saslHandshake } from '@sendonce/kafka-protocol';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { addressText, type ConnectionOpener, type OpenConnection } from './connection/connection-opener.ts';
import { createKafkaTransport } from './kafka-transport.ts';
import type { KafkaTransportOptions } from './options.ts';
import type { SaslPassword } from './sasl/sasl-options.ts';
import { createIdentity } from './testkit/certificates.testkit.ts';
import { metadataReply, plainOpener, responseBytes, startScriptedBroker } from './testkit/scripted-broker.testkit.ts';

type Options = Partial<KafkaTransportOptions<SaslPassword>>;
/** Builds options whose function first waits for `lookUp`, as it would for a secret store. */
type OptionsWith = (lookUp: () => Promise<void>) => Options;

const identity = createIdentity('broker');
const hang = (): Promise<never> => new Promise(() => {});
const fail = (): never => {
  throw new Error('the secret store is down');
};

/** The transport's timers run only when the test advances `runtime`. */
async function start(options: Options) {
  const broker = await startScriptedBroker({ tls: options.ssl ? identity : undefined });
  onTestFinished(async () => await broker[Symbol.asyncDispose]());
  broker.onRequest = ({ apiKey, reply }) => {
    if (apiKey === saslHandshake.key) reply(responseBytes(saslHandshake, 1, {}));
    else reply(apiKey === saslAuthenticate.key ? responseBytes(saslAuthenticate, 1, {}) : metadataReply(broker));
  };
  const runtime = createSimulatedRuntime({ seed: 1 });
  const trusted = options.sasl && { unencryptedCredentialsTo: [broker.host] };
  const transport = createKafkaTransport({ brokers: addressText(broker), runtime, ...trusted, ...options });
  onTestFinished(() => transport.close());
  /** Resolves with `connected`, or with the error's message. */
  const request = (): Promise<string> =>
    transport.metadata([]).then(
      () => 'connected',
      ({ message }: Error) => message,
    );
  return { broker, runtime, request };
}

const secrets: Record<string, OptionsWith> = {
  'sasl.password': (lookUp) => ({
    sasl: { mechanism: 'plain', username: 'payments', password: () => lookUp().then(() => 'made-up') },
  }),
  'sasl.oauthBearerProvider': (lookUp) => ({
    sasl: { mechanism: 'oauthbearer', oauthBearerProvider: () => lookUp().then(() => ({ value: 'made-up' })) },
  }),
};

const others: Record<string, OptionsWith> = {
  'sasl.authenticationProvider': (lookUp) => ({
    sasl: {
      mechanism: 'custom',
      authenticationProvider: ({ saslAuthenticate: send }) => ({
        authenticate: () => lookUp().then(() => send<void>({ request: { encode: () => Buffer.alloc(4) } })),
      }),
    },
  }),
  ssl: (lookUp) => ({ ssl: () => lookUp().then(() => ({ ca: identity.cert })) }),
  socketFactory: (lookUp) => ({
    socketFactory: ({ host, port, onConnect }) => {
      const socket = new Socket();
      void lookUp().then(() => socket.connect(port, host, onConnect));
      return socket;
    },
  }),
  connectionOpener: (lookUp) => ({
    connectionOpener: { open: (address, signal) => lookUp().then(() => plainOpener().open(address, signal)) },
  }),
};

describe.each(Object.entries({ ...secrets, ...others }))('`%s`', (_, optionsWith) => {
  test('a call that throws fails its request, and the next request connects', async () => {
    const { request } = await start(optionsWith(vi.fn(async () => {}).mockImplementationOnce(fail)));
    expect(await request()).toContain('the secret store is down');
    expect(await request()).toBe('connected');
  });

  test('a call that hangs times its request out, and the next request connects', async () => {
    const lookUp = vi.fn<() => Promise<void>>(hang);
    const { runtime, request } = await start(optionsWith(lookUp));
    const first = request();
    await expect.poll(() => lookUp, { timeout: 30_000 }).toHaveBeenCalled();
    await runtime.advance(35_000);
    expect(await first).toContain('timed out after 30000 ms');
    lookUp.mockResolvedValue();
    expect(await request()).toBe('connected');
  });
});

describe.each(Object.entries(secrets))('`%s`, when a proxy closes a login before its timeout', (_, optionsWith) => {
  async function startWithOverdueCall(lookUp: () => Promise<void>) {
    const { broker, runtime, request } = await start(optionsWith(lookUp));
    const first = request();
    await expect.poll(() => lookUp, { timeout: 30_000 }).toHaveBeenCalled();
    broker.seen[0]!.socket.destroy();
    expect(await first).toContain('the connection was closed');
    await runtime.advance(31_000);
    return request;
  }

  test('a later login does not depend on the call that hangs', async () => {
    const request = await startWithOverdueCall(vi.fn(async () => {}).mockImplementationOnce(hang));
    expect(await request()).toBe('connected');
  });

  test.each([
    ['hangs', hang],
    ['throws', fail],
  ])('a later login uses the result of a slow call, even if the second call %s', async (_, second) => {
    const slow = Promise.withResolvers<void>();
    const lookUp = vi.fn<() => Promise<void>>(second).mockReturnValueOnce(slow.promise);
    const outcome = (await startWithOverdueCall(lookUp))();
    await expect.poll(() => lookUp, { timeout: 30_000 }).toHaveBeenCalledTimes(2);
    slow.resolve();
    expect(await outcome).toBe('connected');
  });
});

describe('after a `connectionOpener` has timed out', () => {
  test('the transport closes a connection that the opener returns late', async () => {
    const late = Promise.withResolvers<OpenConnection>();
    const { broker, runtime, request } = await start({ connectionOpener: { open: () => late.promise } });
    const outcome = request();
    await runtime.advance(40_000);
    expect(await outcome).toContain('timed out');
    const socket = connect(broker.port, broker.host);
    await once(socket, 'connect');
    late.resolve({ socket, sessionLifetimeMs: 0, onData: () => {} });
    await expect.poll(() => socket.destroyed, { timeout: 30_000 }).toBe(true);
  });

  test('the request fails with the opener’s own error, if the opener follows its signal', async () => {
    const open: ConnectionOpener['open'] = async (_, signal) => {
      await once(signal, 'abort');
      throw new TransportError('The tunnel did not open.', { sent: 'no' });
    };
    const { runtime, request } = await start({ connectionOpener: { open } });
    const outcome = request();
    await runtime.advance(35_000);
    expect(await outcome).toContain('The tunnel did not open.');
  });
});

test.each([
  ['hangs', hang],
  ['throws', fail],
  ['rejects', async () => fail()],
])('an `onRequest` listener that %s affects no request', async (_, onRequest) => {
  const { request } = await start({ onRequest });
  expect([await request(), await request()]).toEqual(['connected', 'connected']);
});

test.each(Object.entries(secrets))('an error of `%s` names the function, and is masked', async (name, optionsWith) => {
  const refused = new Error('request to https://login.example/token?client=made-up failed');
  const { request } = await start(optionsWith(() => Promise.reject(refused)));
  expect(await request()).toContain(`the \`${name}\` function failed: request to https://login.example/*** failed`);
});
