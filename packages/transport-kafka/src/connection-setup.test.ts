import { metadata, produce, saslAuthenticate, saslHandshake } from '@sendonce/kafka-protocol';
import { type ProtocolTransport, protocolErrorCodes } from '@sendonce/producer-core/transport';
import { expect, onTestFinished, test } from 'vitest';
import { createKafkaTransport } from './kafka-transport.ts';
import type { KafkaTransportOptions } from './options.ts';
import {
  metadataReply,
  produceReply,
  responseBytes,
  type ScriptedBroker,
  startScriptedBroker,
} from './testkit/scripted-broker.testkit.ts';

function transportTo({ host, port }: ScriptedBroker, options: Partial<KafkaTransportOptions> = {}): ProtocolTransport {
  const transport = createKafkaTransport({ brokers: `${host}:${port}`, ...options });
  onTestFinished(() => transport.close());
  return transport;
}

test.each([
  ['a body that cannot be decoded as v0', '00230100120000000200000000'],
  ['an invalid version range', '002300000001001200030002'],
])(
  'the transport repeats ApiVersions as v0 when the broker’s UNSUPPORTED_VERSION response has %s',
  async (_, refusal) => {
    await using broker = await startScriptedBroker({ versionsRefusal: Buffer.from(refusal, 'hex') });
    broker.onRequest = ({ reply }) => reply(metadataReply(broker));
    expect((await transportTo(broker).metadata([])).brokers).toHaveLength(1);
  },
);

test.each([
  ['[7d0ab893]: Too many connects', { code: 'NO_BROKER_REACHABLE', retriable: true }],
  ['[7d0ab893]: Access denied', { code: 'AUTHENTICATION_FAILED', retriable: false }],
])(
  'when Amazon MSK rejects a SASL login with "%s", connect() fails with an error that matches %j',
  async (errorMessage, expected) => {
    await using broker = await startScriptedBroker();
    const refusal = { errorCode: protocolErrorCodes.SASL_AUTHENTICATION_FAILED, errorMessage };
    broker.onRequest = ({ apiKey, reply }) =>
      reply(
        apiKey === saslHandshake.key
          ? responseBytes(saslHandshake, 1, {})
          : responseBytes(saslAuthenticate, 1, refusal),
      );
    const sasl = { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: 'made-up' }) } as const;
    await expect(
      transportTo(broker, { sasl, unencryptedCredentialsTo: [broker.host] }).connect(),
    ).rejects.toMatchObject({
      ...expected,
      message: expect.stringContaining(errorMessage),
    });
  },
);

test('the transport follows another cluster only if its bootstrap address leads there', async () => {
  await using bootstrap = await startScriptedBroker();
  await using listed = await startScriptedBroker();
  const brokers = [{ nodeId: 1, host: listed.host, port: listed.port }];
  const serve = (broker: ScriptedBroker, clusterId: string) => {
    broker.onRequest = ({ reply }) => reply(responseBytes(metadata, 12, { clusterId, brokers }));
  };
  const transport = transportTo(bootstrap);
  const clusterAfterReconnecting = async (atBootstrap: string) => {
    bootstrap.onRequest = ({ socket }) => socket.destroy();
    await expect(transport.metadata([])).rejects.toMatchObject({ code: 'CONNECTION_LOST' });
    serve(bootstrap, atBootstrap);
    return (await transport.metadata([])).clusterId;
  };
  serve(bootstrap, 'own');
  await transport.connect();

  serve(listed, 'other');
  expect([await clusterAfterReconnecting('own'), listed.seen.length > 0]).toEqual(['own', true]);
  expect(await clusterAfterReconnecting('other')).toBe('other');
});

test('when another cluster takes over a broker’s address, the transport fails a produce request with CLUSTER_CHANGED instead of sending it there', async () => {
  await using broker = await startScriptedBroker();
  let clusterId = 'first';
  const brokers = [{ nodeId: 1, host: broker.host, port: broker.port }];
  broker.onRequest = ({ apiKey, reply }) =>
    reply(apiKey === produce.key ? produceReply('payments') : responseBytes(metadata, 12, { clusterId, brokers }));
  const transport = transportTo(broker);
  const partitions = [{ topic: 'payments', partition: 0, batch: Buffer.from('batch') }];
  const send = (clusterId: string) => transport.produce(1, { acks: 'all', timeoutMs: 20_000, partitions, clusterId });
  await transport.connect();
  expect(transport.clusterId).toBe('first');

  clusterId = 'second';
  await expect(send('first')).rejects.toMatchObject({ code: 'CLUSTER_CHANGED', sent: 'no', retriable: true });
  expect(broker.seen.filter(({ apiKey }) => apiKey === produce.key)).toEqual([]);

  // Nor is metadata taken from a connection that may still lead to the first cluster.
  await transport.metadata([]);
  expect(broker.seen.at(-1)!.connection).not.toBe(broker.seen[0]!.connection);

  // The refused connection is not kept.
  clusterId = 'first';
  await transport.metadata([]);
  expect(await send('first')).toMatchObject([{ errorCode: 0 }]);
});
