import { once } from 'node:events';
import { setTimeout as after } from 'node:timers/promises';
import { apiVersions, fetch, initProducerId, listOffsets, metadata, produce } from '@sendonce/kafka-protocol';
import { describe, expect, it, vi } from 'vitest';
import { EventLog } from '../config/events.ts';
import { createMemoryCluster } from '../index.ts';
import { batchOf } from '../testkit/batches.testkit.ts';
import { RawClient } from './raw-client.testkit.ts';
import { servedApis } from './served-apis.ts';

const topics = { payments: { partitions: 2 } };

describe('every request that is announced', () => {
  const announced = [...servedApis.values()].flatMap(({ api, announced: { max } }) =>
    Array.from(
      { length: max - api.versions.min + 1 },
      (_, index) => [api.name, api.versions.min + index, api] as const,
    ),
  );

  it.each(announced)('%s %i gets a response', async (_name, version, api) => {
    const cluster = createMemoryCluster({ topics });
    await using address = await cluster.listen();
    using client = new RawClient(address.brokers[0]!);
    const body = api.key === produce.key ? { acks: -1 } : {};
    await expect(client.request(api, version, body)).resolves.toBeDefined();
  });
});

it('topics are identified by ID in versions that support it, and an unknown ID is an error', async () => {
  const cluster = createMemoryCluster({ topics });
  await using address = await cluster.listen();
  using client = new RawClient(address.brokers[0]!);
  const { topics: found } = await client.request(metadata, 12, { topics: [{ name: 'payments' }] });
  const { topicId } = found[0]!;
  const strange = 'abcdefghijklmnopqrstuw';
  const partitionData = [{ index: 1, records: [batchOf({})] }];
  const produced = await client.request(produce, 13, {
    acks: -1,
    timeoutMs: 100,
    topicData: [topicId, strange].map((id) => ({ topicId: id, partitionData })),
  });
  expect(produced.responses.map((each) => each.partitionResponses[0]!.errorCode)).toEqual([0, 100]);
  const partitions = [{ partition: 1, fetchOffset: 0n, partitionMaxBytes: 1000 }];
  const fetched = await client.request(fetch, 18, {
    topics: [topicId, strange].map((id) => ({ topicId: id, partitions })),
  });
  expect(fetched.responses.map((each) => each.partitions[0]!.errorCode)).toEqual([0, 100]);
  expect(fetched.responses[0]!.partitions[0]).toMatchObject({ highWatermark: 1n, records: [expect.any(Buffer)] });
  const again = await client.request(metadata, 12, {
    topics: [
      { name: null, topicId },
      { name: null, topicId: strange },
    ],
  });
  expect(again.topics.map(({ name, errorCode }) => [name, errorCode])).toEqual([
    ['payments', 0],
    [null, 100],
  ]);
});

it('the log keeps the bytes of a request that is all batch, and no whole request for the sake of a small one', async () => {
  const cluster = createMemoryCluster({ topics });
  await using address = await cluster.listen();
  using client = new RawClient(address.brokers[0]!);
  const partitionData = [200_000, 10].map((bytes, index) => ({
    index,
    records: [batchOf({ value: 'x'.repeat(bytes) })],
  }));
  await client.request(produce, 3, { acks: 1, topicData: [{ name: 'payments', partitionData }] });
  const heldBytes = [0, 1].map((index) => cluster.partition('payments', index).batches()[0]!.buffer.byteLength);
  expect(heldBytes[0]).toBeLessThan(250_000);
  // Node cuts small buffers out of larger ones.
  expect(heldBytes[1]).toBeLessThan(100_000);
  expect(cluster.dump('payments', 0)).toMatchObject([{ isvalid: true, baseOffset: 0 }]);
});

it('without tiered storage there is no newest record in it', async () => {
  const cluster = createMemoryCluster({ topics });
  await using address = await cluster.listen();
  using client = new RawClient(address.brokers[0]!);
  const topicData = [{ name: 'payments', partitionData: [{ index: 0, records: [batchOf({})] }] }];
  await client.request(produce, 3, { acks: 1, topicData });
  const find = [{ name: 'payments', partitions: [{ partitionIndex: 0, timestamp: -5n }] }];
  const { topics: found } = await client.request(listOffsets, 9, { topics: find });
  expect(found[0]!.partitions[0]).toMatchObject({ errorCode: 0, offset: -1n, timestamp: -1n, leaderEpoch: -1 });
});

it('a fetch waits for records, and what comes behind it on the connection waits too', async () => {
  const cluster = createMemoryCluster({ topics });
  await using address = await cluster.listen();
  using consumer = new RawClient(address.brokers[0]!);
  using producer = new RawClient(address.brokers[0]!);
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1000 }];
  consumer.send(fetch, 4, 1, { minBytes: 1, maxWaitMs: 60_000, topics: [{ topic: 'payments', partitions }] });
  consumer.send(initProducerId, 0, 2, { transactionalId: null });
  const topicData = [{ name: 'payments', partitionData: [{ index: 0, records: [batchOf({})] }] }];
  await producer.request(produce, 3, { acks: 1, timeoutMs: 100, topicData });
  const { header, body } = fetch.decodeResponse(4, await consumer.nextResponse());
  expect(header.correlationId).toBe(1);
  expect(body.responses[0]!.partitions[0]!.records).toHaveLength(1);
  expect(initProducerId.decodeResponse(0, await consumer.nextResponse()).header.correlationId).toBe(2);
});

it('a paused broker responds when it resumes, to a fetch too', async () => {
  const cluster = createMemoryCluster({ topics });
  await using address = await cluster.listen();
  using client = new RawClient(address.brokers[0]!);
  await client.request(apiVersions, 0, {});
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1000 }];
  client.send(fetch, 4, 1, { minBytes: 1, maxWaitMs: 20, topics: [{ topic: 'payments', partitions }] });
  const passedOn = new Promise<void>((resolve) => cluster.onEvent(({ type }) => type === 'request-sent' && resolve()));
  await passedOn;
  cluster.broker(1).pause();
  const response = client.nextResponse();
  expect(await Promise.race([response, after(60, 'silence')])).toBe('silence');
  cluster.broker(1).resume();
  expect(await response).toBeInstanceOf(Buffer);
});

it('a client that is newer than the broker learns which versions there are', async () => {
  const cluster = createMemoryCluster();
  await using address = await cluster.listen();
  using client = new RawClient(address.brokers[0]!);
  const request = Buffer.concat(apiVersions.encodeRequest(0, { correlationId: 5, clientId: null }, {}));
  request.writeInt16BE(9, 6);
  client.socket.write(request);
  const { header, body } = apiVersions.decodeResponse(0, await client.nextResponse());
  expect(header.correlationId).toBe(5);
  expect(body.errorCode).toBe(35);
  expect(body.apiKeys).toContainEqual({ apiKey: 18, minVersion: 0, maxVersion: 4 });
});

describe('malformed bytes close their connection, and an event says why', () => {
  const frame = (...bytes: number[]): Buffer => Buffer.from([0, 0, 0, bytes.length, ...bytes]);

  it.each([
    ['a web browser', Buffer.from('GET / HTTP/1.1\r\n\r\n'), 'the client uses HTTP'],
    ['a client that wants TLS', Buffer.from([0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc]), 'the client uses TLS'],
    ['a size of 2 GB', Buffer.from([0x7f, 0xff, 0xff, 0xff]), 'a frame declares 2147483647 bytes'],
    ['a negative size', Buffer.from([0xff, 0xff, 0xff, 0xff]), 'a frame declares -1 bytes'],
    ['a frame without a header', frame(0, 3), 'a request of 2 bytes is too short'],
    ['a kind that is not there', frame(0, 99, 0, 0, 0, 0, 0, 1), 'API key 99 is not supported'],
    ['a version that is not there', frame(0, 3, 0, 99, 0, 0, 0, 1), 'Metadata version 99 is not supported'],
    ['Produce 0, which is only announced', frame(0, 0, 0, 0, 0, 0, 0, 1), 'Produce version 0 is not supported'],
    [
      'a list that can not be',
      frame(0, 3, 0, 1, 0, 0, 0, 1, 255, 255, 127, 0, 0, 0),
      'an array declares 2130706432 elements',
    ],
  ])('%s', async (_name, bytes, reason) => {
    const cluster = createMemoryCluster();
    await using address = await cluster.listen();
    using client = new RawClient(address.brokers[0]!);
    client.socket.write(bytes);
    await once(client.socket, 'close');
    const refused = cluster.events.filter(({ type }) => type === 'connection-refused');
    expect(refused).toEqual([expect.objectContaining({ brokerId: 1, reason: expect.stringContaining(reason) })]);
    using next = new RawClient(address.brokers[0]!);
    await next.request(apiVersions, 3, {});
  });
});

it('what a client wrote before it left is stored', async () => {
  const cluster = createMemoryCluster({ topics });
  await using address = await cluster.listen();
  using client = new RawClient(address.brokers[0]!);
  const stored = new Promise<void>((resolve) => cluster.onEvent(({ type }) => type === 'batch-stored' && resolve()));
  const topicData = [{ name: 'payments', partitionData: [{ index: 0, records: [batchOf({})] }] }];
  client.send(produce, 3, 1, { acks: 0, topicData });
  client.socket.end();
  await stored;
});

it('a broker that is down refuses connections, before and after listen, and has its port again when it is back', async () => {
  const cluster = createMemoryCluster({ brokers: 2 });
  cluster.broker(2).kill();
  await using address = await cluster.listen();
  cluster.broker(1).kill();
  for (const [index, broker] of address.brokers.entries()) {
    using refused = new RawClient(broker);
    const [error] = await once(refused.socket, 'error');
    expect(error).toMatchObject({ code: 'ECONNREFUSED' });
    cluster.broker(index + 1).restart();
    using accepted = new RawClient(broker);
    await accepted.request(apiVersions, 0, {});
  }
});

it('closing ends connections, frees the ports, and may be done twice; the cluster can listen again', async () => {
  const cluster = createMemoryCluster();
  const address = await cluster.listen();
  using client = new RawClient(address.brokers[0]!);
  await client.request(apiVersions, 0, {});
  const ended = once(client.socket, 'close');
  await address.close();
  await address.close();
  await ended;
  cluster.broker(1).restart();
  await using next = await cluster.listen();
  using again = new RawClient(next.brokers[0]!);
  await again.request(apiVersions, 0, {});
});

it.each(['before', 'after'] as const)(
  'a broker that starts again just %s its address closes opens no port',
  async (when) => {
    const cluster = createMemoryCluster();
    const address = await cluster.listen();
    using client = new RawClient(address.brokers[0]!);
    await client.request(apiVersions, 0, {});
    if (when === 'before') cluster.broker(1).restart();
    const closed = address.close();
    if (when === 'after') cluster.broker(1).restart();
    await closed;
    using refused = new RawClient(address.brokers[0]!);
    const [error] = await once(refused.socket, 'error');
    expect(error).toMatchObject({ code: 'ECONNREFUSED' });
  },
);

it('events without a listener are not built for each request', async () => {
  const cluster = createMemoryCluster({ topics });
  await using address = await cluster.listen();
  using client = new RawClient(address.brokers[0]!);
  await client.request(apiVersions, 0, {});
  const reported = vi.spyOn(EventLog.prototype, 'emit');
  const topicData = [{ name: 'payments', partitionData: [{ index: 0, records: [batchOf({})] }] }];
  await client.request(produce, 3, { acks: 1, topicData });
  expect(reported).not.toHaveBeenCalled();
  expect(cluster.eventCounts).toMatchObject({ 'request-sent': 2, 'batch-stored': 1 });
});
