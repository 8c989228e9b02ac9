import { inspect } from 'node:util';
import { metadata, saslAuthenticate, saslHandshake } from '@sendonce/kafka-protocol';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, expectTypeOf, onTestFinished, test, vi } from 'vitest';
import { createKafkaTransport } from '../kafka-transport.ts';
import type { KafkaTransportOptions } from '../options.ts';
import { responseBytes, startScriptedBroker } from '../testkit/scripted-broker.testkit.ts';
import type { SaslOptions, SaslPassword } from './sasl-options.ts';

type Login = Extract<SaslOptions<SaslPassword>, { username: string }>;

async function start(given: Partial<Login>, more: Partial<KafkaTransportOptions> = {}) {
  const address = await createMemoryCluster().listen({ users: { payments: 'right' } });
  const sasl = { mechanism: 'scram-sha-256', username: 'payments', password: () => 'right', ...given } as const;
  const transport = createKafkaTransport({ brokers: address.brokers, sasl, unencryptedCredentialsTo: ['*'], ...more });
  onTestFinished(async () => {
    await transport.close();
    await address.close();
  });
  const logIn = (connection: string) => transport.request(1, metadata, {}, { timeoutMs: 20_000, connection });
  return { transport, logIn };
}

test.for(['plain', 'scram-sha-256', 'scram-sha-512'] as const)(
  "with mechanism: '%s', each login calls the sasl.password function for the current password, even after a rejected login",
  async (mechanism) => {
    let current = 'right';
    const { transport, logIn } = await start({ mechanism, password: async () => current });
    await transport.connect();
    current = 'outdated';
    await expect(logIn('new')).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED', retriable: true });
    current = 'right';
    await expect.poll(() => logIn('new').then(Boolean, () => false)).toBe(true);
  },
);

test.for<[string, () => unknown]>([
  [
    'the `sasl.password` function failed: the vault is closed.',
    () => {
      throw new Error('the vault is closed');
    },
  ],
  ['the `sasl.password` function failed: no vault', () => Promise.reject('no vault')],
  ['the `sasl.password` function must return a string', () => Buffer.from('right')],
  ['the `sasl.password` function must return a string', () => ''],
])(
  'when the sasl.password function fails or returns no password, connect() rejects with a retriable error that says "%s"',
  async ([text, password]) => {
    const { transport } = await start({ password: password as () => string });
    const error = await transport.connect().catch((thrown) => thrown);
    expect(error).toMatchObject({ retriable: true, message: expect.stringContaining(text) });
    expect(error.message).not.toContain('TLS');
  },
);

test('when the sasl.password function hangs, the login times out with an error that names the function, and the next login calls the function again', async () => {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const password = vi.fn(async () => 'right');
  const { transport } = await start({ password }, { runtime });
  await transport.connect();
  const logIn = () => transport.request(1, metadata, {}, { timeoutMs: 60_000, connection: 'new' });
  password.mockClear().mockReturnValueOnce(new Promise(() => {}));
  const failure = logIn().catch((error) => error);
  await expect.poll(() => password.mock.calls).toHaveLength(1);
  await runtime.advance(31_000);
  expect((await failure).message).toContain('The `sasl.password` function has not returned.');
  await logIn();
});

test('when a login fails and the password ends with a line break, the error points out the white space', async () => {
  const { transport } = await start({ password: () => 'right\n' });
  await expect(transport.connect()).rejects.toThrow('`sasl.password` begins or ends with white space');
});

test('the password is masked in the error when the broker’s rejection quotes it', async () => {
  await using broker = await startScriptedBroker();
  const refusal = { errorCode: protocolErrorCodes.SASL_AUTHENTICATION_FAILED, errorMessage: 'Wrong: made-up' };
  broker.onRequest = ({ apiKey, reply }) =>
    reply(
      apiKey === saslHandshake.key ? responseBytes(saslHandshake, 1, {}) : responseBytes(saslAuthenticate, 1, refusal),
    );
  const transport = createKafkaTransport({
    brokers: `${broker.host}:${broker.port}`,
    sasl: { mechanism: 'plain', username: 'payments', password: () => 'made-up' },
    unencryptedCredentialsTo: [broker.host],
  });
  onTestFinished(() => transport.close());
  const shown = inspect(await transport.connect().catch((error) => error), { depth: null });
  expect(shown).toContain('Wrong: ***');
  expect(shown).not.toContain('made-up');
});

test('when the KafkaTransportOptions type is used without a type argument, sasl.password has the type `string`', () => {
  expectTypeOf<Extract<KafkaTransportOptions['sasl'], { username: string }>['password']>().toEqualTypeOf<string>();
});
