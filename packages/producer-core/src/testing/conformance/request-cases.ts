import assert from 'node:assert/strict';
import { fetch, listOffsets, protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { ProtocolError } from '@sendonce/kafka-protocol/transport';
import { defineRawCase, longTimeoutMs, type RawProducer, rejectsAs, rejectsAsTransportError } from './case-support.ts';
import type { ConformanceCase } from './environment.ts';

const timeoutMs = 400;
const options = { timeoutMs: longTimeoutMs, connection: 'questions' };
/** The last one that knows topics by their names. */
const fetchVersions = { min: 4, max: 12 };
const client = -1;
const latest = -1n;

async function endOf(transport: ProtocolTransport, { brokerId, topic, partition }: RawProducer): Promise<bigint> {
  const probe = {
    replicaId: client,
    topics: [{ name: topic, partitions: [{ partitionIndex: partition, timestamp: latest }] }],
  };
  const { body } = await transport.request(brokerId, listOffsets, probe, options);
  const response = body.topics[0]!.partitions[0]!;
  assert.equal(response.errorCode, 0);
  return response.offset;
}

/** Waits at the broker until something is stored behind `offset`. */
async function readFrom(
  transport: ProtocolTransport,
  { brokerId, topic, partition }: RawProducer,
  offset: bigint,
  requestTimeoutMs = longTimeoutMs,
): Promise<Buffer> {
  const partitions = [{ partition, fetchOffset: offset, partitionMaxBytes: 1_000_000 }];
  const { body } = await transport.request(
    brokerId,
    fetch,
    { maxWaitMs: longTimeoutMs, minBytes: 1, topics: [{ topic, partitions }] },
    { timeoutMs: requestTimeoutMs, connection: 'records', versions: fetchVersions },
  );
  const response = body.responses[0]!.partitions[0]!;
  assert.equal(response.errorCode, 0);
  return Buffer.concat(response.records ?? []);
}

/** Requests of every kind, by their tables. */
export const requestCases: readonly ConformanceCase[] = [
  defineRawCase(
    ['T5'],
    'a request by its table is answered in a version that both sides know, and within what the caller asks for',
    [],
    async ({ producer, transport }) => {
      await producer.send(producer.batch(0, ['a', 'b']));
      assert.equal(await endOf(transport, producer), 2n);
      const { version } = await transport.request(null, listOffsets, {}, { ...options, versions: { min: 1, max: 3 } });
      assert.equal(version, 3);
      const unknown = transport.request(null, listOffsets, {}, { ...options, versions: { min: 90, max: 99 } });
      const { errorCode } = await rejectsAs(ProtocolError, unknown, 'an unknown version');
      assert.equal(errorCode, protocolErrorCodes.UNSUPPORTED_VERSION);
      assert.equal(await endOf(transport, producer), 2n, 'and goes on after it');
    },
  ),

  defineRawCase(
    ['T3'],
    'a request that waits at the broker holds up neither those on other connections nor a producer',
    [],
    async ({ producer, transport }) => {
      let isWaiting = true;
      const read = readFrom(transport, producer, 0n).finally(() => {
        isWaiting = false;
      });
      assert.equal(await endOf(transport, producer), 0n);
      assert.ok(isWaiting);
      assert.equal((await producer.send(producer.batch(0, ['awaited']))).errorCode, 0);
      assert.ok((await read).includes('awaited'));
    },
  ),

  defineRawCase(
    ['T2', 'T4'],
    'a request whose answer is lost rejects in its time, as maybe sent; the next one under its name uses a new connection',
    ['lose-replies', 'count-traffic'],
    async ({ producer, transport, environment }) => {
      await producer.send(producer.batch(0, ['stored']));
      await readFrom(transport, producer, 0n);
      environment.faults.loseReplies({ api: 'fetch', times: 1 });
      const connections = environment.faults.connectionsOpened();
      const startMs = environment.runtime.monotonicMs();
      const error = await rejectsAsTransportError(readFrom(transport, producer, 0n, timeoutMs), 'fetch');
      const tookMs = environment.runtime.monotonicMs() - startMs;
      assert.equal(error.sent, 'maybe');
      assert.ok(tookMs >= timeoutMs - 20, `not before its time: ${tookMs} ms`);
      assert.ok(tookMs <= timeoutMs + 100 + environment.slackMs, `not long after it: ${tookMs} ms`);
      assert.ok((await readFrom(transport, producer, 0n)).includes('stored'));
      assert.equal(environment.faults.connectionsOpened(), connections + 1, 'one new connection, and one only');
    },
  ),

  defineRawCase(
    ['T2'],
    'close ends a request that waits at the broker; after it, and to a broker that does not exist, nothing is sent',
    [],
    async ({ producer, transport }) => {
      const nowhere = transport.request(987_654, listOffsets, {}, options);
      assert.equal((await rejectsAsTransportError(nowhere, 'to nobody')).sent, 'no');
      const waiting = rejectsAsTransportError(readFrom(transport, producer, 0n), 'while it waits');
      await endOf(transport, producer);
      await transport.close();
      await waiting;
      const late = [transport.request(null, listOffsets, {}, options), readFrom(transport, producer, 0n)];
      const errors = await Promise.all(late.map((attempt) => rejectsAsTransportError(attempt, 'after close')));
      for (const { sent } of errors) assert.equal(sent, 'no');
    },
  ),
];
