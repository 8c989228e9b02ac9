import { fetch, metadata } from '@sendonce/kafka-protocol';
import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import { expect, onTestFinished, test } from 'vitest';
import { createKafkaTransport } from './kafka-transport.ts';
import { responseBytes, type ScriptedBroker, startScriptedBroker } from './testkit/scripted-broker.testkit.ts';

const rebootstrap = responseBytes(metadata, 13, { errorCode: protocolErrorCodes.REBOOTSTRAP_REQUIRED });
const naming = ({ host, port }: ScriptedBroker) =>
  responseBytes(metadata, 13, { brokers: [{ nodeId: 1, host, port }] });
const options = { timeoutMs: 60_000, connection: 'fetch' };

test.each(['metadata', 'request'])(
  'when a broker answers transport.%s() with REBOOTSTRAP_REQUIRED, the transport drops its known brokers and reconnects through the bootstrap list',
  async (method) => {
    await using old = await startScriptedBroker({ metadataVersion: 13 });
    await using next = await startScriptedBroker({ metadataVersion: 13 });
    let bootstrap = old;
    old.onRequest = ({ apiKey, reply }) => {
      if (apiKey === metadata.key) reply(bootstrap === old ? naming(old) : rebootstrap);
    };
    next.onRequest = ({ apiKey, reply }) => reply(apiKey === fetch.key ? responseBytes(fetch, 12, {}) : naming(next));
    const transport = createKafkaTransport({ brokers: () => [`${bootstrap.host}:${bootstrap.port}`] });
    onTestFinished(() => transport.close());
    await transport.connect();
    const pending = transport.request(1, fetch, {}, options).catch((error: unknown) => error);
    await old.request(1);
    bootstrap = next;
    if (method === 'request') await transport.request(null, metadata, {}, options);
    expect((await transport.metadata([])).brokers).toMatchObject([{ port: next.port }]);
    expect(await pending).toMatchObject({ code: 'CONNECTION_LOST', sent: 'maybe', retriable: true });
    await transport.request(1, fetch, {}, options);
    expect(next.seen.map(({ apiKey }) => apiKey)).toEqual([metadata.key, fetch.key]);
  },
);

test('when the bootstrap broker itself keeps answering REBOOTSTRAP_REQUIRED, metadata() rejects with a retriable error instead of reconnecting forever', async () => {
  await using broker = await startScriptedBroker({ metadataVersion: 13 });
  broker.onRequest = ({ reply }) => reply(rebootstrap);
  const transport = createKafkaTransport({ brokers: [`${broker.host}:${broker.port}`] });
  onTestFinished(() => transport.close());
  await expect(transport.metadata([])).rejects.toMatchObject({ errorCode: 129, retriable: true });
  expect(broker.seen).toHaveLength(2);
  broker.onRequest = ({ reply }) => reply(naming(broker));
  expect((await transport.metadata([])).brokers).toHaveLength(1);
});

test('a request that starts just before REBOOTSTRAP_REQUIRED makes the transport drop its connections fails with a retriable CONNECTION_LOST, not with TRANSPORT_CLOSED', async () => {
  await using broker = await startScriptedBroker({ metadataVersion: 13 });
  let isRequired = false;
  let other: Promise<unknown> | undefined;
  broker.onRequest = ({ reply }) => reply(isRequired ? rebootstrap : naming(broker));
  const transport = createKafkaTransport({
    brokers: [`${broker.host}:${broker.port}`],
    // Called after the response has arrived, and before the transport acts on it.
    onRequest: () => {
      if (isRequired) other ??= transport.metadata([]).catch((error: unknown) => error);
    },
  });
  onTestFinished(() => transport.close());
  await transport.connect();
  isRequired = true;
  await transport.request(null, metadata, {}, options);
  expect(await other).toMatchObject({ code: 'CONNECTION_LOST', sent: 'no', retriable: true });
});
