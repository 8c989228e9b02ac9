import { randomBytes } from 'node:crypto';
import { fetch } from '@sendonce/kafka-protocol';
import { expect, onTestFinished, test } from 'vitest';
import { createKafkaTransport } from '../kafka-transport.ts';
import { metadataReply, plainOpener, responseBytes, startScriptedBroker } from '../testkit/scripted-broker.testkit.ts';

test.each([
  ['the default socket', undefined],
  ['a socket from the connectionOpener option', plainOpener()],
])(
  'fetched records are not overwritten by later responses, and a small batch does not keep a large response in memory (over %s)',
  async (_, connectionOpener) => {
    await using broker = await startScriptedBroker();
    const sizes = [[700_000, 100], [500_000], [10, 900_000, 20_000], [100], [300_000, 300_000], [1_000_000]];
    const sent = sizes.map((ofResponse) => ofResponse.map((bytes) => randomBytes(bytes)));
    const unsent = [...sent];
    broker.onRequest = ({ apiKey, reply }) => {
      if (apiKey !== fetch.key) return reply(metadataReply(broker));
      const partitions = unsent.shift()!.map((records, partitionIndex) => ({ partitionIndex, records: [records] }));
      reply(responseBytes(fetch, 12, { responses: [{ topic: 'payments', partitions }] }));
    };
    const transport = createKafkaTransport({ brokers: [`${broker.host}:${broker.port}`], connectionOpener });
    onTestFinished(() => transport.close());
    await transport.connect();
    const responses = await Promise.all(
      sizes.map((ofResponse) => {
        const topics = [{ topic: 'payments', partitions: ofResponse.map((_, partition) => ({ partition })) }];
        return transport.request(1, fetch, { topics }, { timeoutMs: 60_000, connection: 'fetch' });
      }),
    );
    const received = responses.flatMap(({ body }) => body.responses[0]!.partitions.map(({ records }) => records![0]!));
    expect(sent.flat().map((records, index) => records.equals(received[index]!))).not.toContain(false);
    expect(received[1]!.buffer.byteLength).toBe(100);
  },
);
