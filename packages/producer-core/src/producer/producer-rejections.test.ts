import { loadCodec, readBatchHeader } from '@sendonce/kafka-protocol/record-batch';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { bench, benchWithOpenGate } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

const record = (value: string) => ({ topic: 'payments', value });

describe('C11: error responses to a produce request', () => {
  test('after UNKNOWN_PRODUCER_ID from a recreated topic, the producer bumps the epoch, and delivers the pending record', async () => {
    const { producer, runtime, transport } = await bench({ lingerMs: 0 });
    watch(producer.send(record('a')));
    await runtime.settle();
    transport.only().respond();
    const waiting = watch(producer.send(record('b')));
    await runtime.settle();
    for (const response of ['UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_PRODUCER_ID', 'UNKNOWN_PRODUCER_ID'] as const) {
      transport.only().refuse(response);
      await runtime.advance(2_000);
    }
    const again = transport.only();
    expect(again.batch).toMatchObject({ epoch: 1, baseSequence: 0, values: ['b'] });
    again.respond();
    await runtime.settle();
    expect(waiting.value).toMatchObject({ partition: 0 });
  });

  test('the producer retries at the new leader that an error response names, without a metadata request', async () => {
    const { producer, runtime, transport } = await bench();
    watch(producer.send(record('a')));
    await runtime.settle();
    transport.metadataRequests = [];
    transport.only().refuse('NOT_LEADER_OR_FOLLOWER', { currentLeader: { brokerId: 2, leaderEpoch: 9 } });
    await runtime.settle();
    expect(transport.only()).toMatchObject({ brokerId: 2 });
    expect(transport.metadataRequests).toEqual([]);
  });

  test('when an error response names a leader with an outdated leader epoch, the producer retries at the current leader', async () => {
    const { producer, runtime, transport } = await bench();
    transport.leaderEpoch = 5;
    watch(producer.send(record('a')));
    await runtime.settle();
    transport.only().refuse('NOT_LEADER_OR_FOLLOWER', { currentLeader: { brokerId: 2, leaderEpoch: 4 } });
    await runtime.advance(300);
    expect(transport.only()).toMatchObject({ brokerId: 1 });
  });

  test('when NOT_LEADER_OR_FOLLOWER names no new leader, the producer refreshes metadata, and retries at the new leader without backoff', async () => {
    const { producer, runtime, transport } = await bench({ retryBackoffMs: 100 });
    watch(producer.send(record('a')));
    await runtime.advance(500);
    transport.topics = { payments: [3] };
    transport.leaderEpoch = 1;
    transport.only().refuse('NOT_LEADER_OR_FOLLOWER');
    await runtime.settle();
    expect(transport.only()).toMatchObject({ brokerId: 3 });
  });

  test('after MESSAGE_TOO_LARGE, the producer halves the batch, keeping its sequence numbers, until only the oversized record fails', async () => {
    const { producer, runtime, transport } = await bench();
    const sends = ['a', 'b', 'c'].map((value) => watch(producer.send(record(value))));
    await runtime.settle();
    transport.only().refuse('MESSAGE_TOO_LARGE');
    await runtime.settle();
    const first = transport.only();
    expect(first.batch).toMatchObject({ baseSequence: 0, values: ['a', 'b'] });
    first.refuse('MESSAGE_TOO_LARGE');
    await runtime.settle();
    const a = transport.only();
    expect(a.batch).toMatchObject({ baseSequence: 0, values: ['a'] });
    a.refuse('MESSAGE_TOO_LARGE');
    await runtime.settle();
    expect(sends[0]!.error).toMatchObject({ name: 'RecordTooLargeError', deliveryStatus: 'not-stored' });
    // C9: The later batches are resent under their old sequence numbers, rejected, and renumbered from 0.
    for (const request of [transport.only()]) request.refuse('OUT_OF_ORDER_SEQUENCE_NUMBER');
    await runtime.settle();
    expect(producer.stats().splits).toBe(2);
    let offset = 10n;
    transport.onProduce = (request) => {
      request.respond({ baseOffset: offset });
      offset += BigInt(request.batch.values.length);
    };
    for (const request of transport.take()) request.refuse('OUT_OF_ORDER_SEQUENCE_NUMBER');
    await runtime.advance(2_000);
    expect(sends.slice(1).map(({ value }) => value?.offset)).toEqual([10n, 11n]);
    expect(producer.stats()).toMatchObject({ bufferUsedBytes: 0, pendingRecords: 0 });
  });

  test('C6, C9: when one part of a split batch is rejected and the next gets MESSAGE_TOO_LARGE, the producer still delivers the remaining records in order', async () => {
    const { producer, runtime, transport } = await bench();
    const sends = [...'abcdefgh'].map((value) => watch(producer.send(record(value))));
    await runtime.settle();
    transport.only().refuse('MESSAGE_TOO_LARGE');
    await runtime.settle();
    transport.only().refuse('MESSAGE_TOO_LARGE');
    await runtime.settle();
    transport.only().refuse('POLICY_VIOLATION');
    await runtime.settle();
    const requested = transport.only();
    expect(requested.batch).toMatchObject({ baseSequence: 2, values: ['c', 'd'] });
    requested.refuse('MESSAGE_TOO_LARGE');
    await runtime.settle();
    const stored: string[] = [];
    transport.onProduce = (request) => {
      request.respond({ baseOffset: BigInt(stored.length) });
      stored.push(...request.batch.values);
    };
    const afterRecreation = transport.only();
    expect(afterRecreation.batch).toMatchObject({ baseSequence: 0, values: ['c', 'd'] });
    afterRecreation.respond({ baseOffset: 0n });
    stored.push(...afterRecreation.batch.values);
    await runtime.advance(2_000);
    expect(stored.join('')).toBe('cdefgh');
    for (const { error } of sends.slice(0, 2))
      expect(error).toMatchObject({ code: 'REFUSED', deliveryStatus: 'not-stored' });
    expect(sends.slice(2).map(({ value }) => value?.offset)).toEqual([0n, 1n, 2n, 3n, 4n, 5n]);
  });

  test('when a compressed batch gets MESSAGE_TOO_LARGE, the producer splits it in two, and compresses each half', async () => {
    const gzip = await loadCodec('gzip');
    const transport = new ScriptedTransport();
    transport.codecs = [gzip];
    const { producer, runtime } = await bench({ compression: gzip }, transport);
    const sends = ['a', 'b', 'c'].map((value) => watch(producer.send(record(value))));
    await runtime.settle();
    transport.only().refuse('MESSAGE_TOO_LARGE');
    await runtime.settle();
    const first = transport.only();
    expect(first.batch).toMatchObject({ baseSequence: 0, values: ['a', 'b'] });
    expect(readBatchHeader(Buffer.from(first.batch.hex, 'hex')).codecId).toBe(1);
    first.respond({ baseOffset: 0n });
    await runtime.settle();
    transport.only().respond({ baseOffset: 2n });
    await runtime.settle();
    expect(sends.map(({ value }) => value?.offset)).toEqual([0n, 1n, 2n]);
    expect(producer.stats()).toMatchObject({ bufferUsedBytes: 0, pendingRecords: 0 });
  });

  test('a record fails with UNKNOWN_TOPIC after five UNKNOWN_TOPIC_OR_PARTITION responses', async () => {
    const { producer, runtime, transport } = await benchWithOpenGate();
    const sent = watch(producer.send(record('a')));
    transport.onProduce = (request) => request.refuse('UNKNOWN_TOPIC_OR_PARTITION');
    await runtime.advance(10_000);
    expect(sent.error).toMatchObject({ code: 'UNKNOWN_TOPIC', deliveryStatus: 'unknown', attempts: 5 });
  });

  test('an unknown error code fails the batch with an unknown delivery status, and the next batch is still sent', async () => {
    const { producer, runtime, transport } = await bench();
    const sent = watch(producer.send(record('a')));
    await runtime.settle();
    transport.only().respond({ errorCode: 12_345 });
    await runtime.settle();
    expect(sent.error).toMatchObject({ code: 'REFUSED', deliveryStatus: 'unknown' });
    watch(producer.send(record('b')));
    await runtime.settle();
    expect(transport.only().batch).toMatchObject({ epoch: 1, baseSequence: 0 });
  });

  test('TOPIC_AUTHORIZATION_FAILED fails the record with an AuthorizationError, and other topics continue', async () => {
    const { producer, runtime, transport } = await bench({}, new ScriptedTransport({ payments: [1], other: [1] }));
    const denied = watch(producer.send(record('a')));
    await runtime.settle();
    transport.only().refuse('TOPIC_AUTHORIZATION_FAILED');
    const allowed = watch(producer.send({ topic: 'other', value: 'b' }));
    await runtime.settle();
    transport.only().respond({ baseOffset: 1n });
    await runtime.settle();
    expect(denied.error).toMatchObject({ name: 'AuthorizationError', deliveryStatus: 'not-stored', topic: 'payments' });
    expect(allowed.value?.offset).toBe(1n);
  });

  test('a response that omits the requested partition counts as lost, and the batch is retried', async () => {
    const { producer, runtime, transport } = await bench();
    const sent = watch(producer.send(record('a')));
    await runtime.settle();
    transport.only().injectError([]);
    await runtime.advance(200);
    transport.only().respond({ baseOffset: 2n });
    await runtime.settle();
    expect(sent.value?.offset).toBe(2n);
  });

  test('P2: after DUPLICATE_SEQUENCE_NUMBER, send resolves with the offset -1n instead of the offset in the response', async () => {
    const { producer, runtime, transport } = await bench();
    const sent = watch(producer.send(record('a')));
    await runtime.settle();
    transport.only().refuse('DUPLICATE_SEQUENCE_NUMBER', { baseOffset: 77n });
    await runtime.settle();
    expect(sent.value?.offset).toBe(-1n);
  });
});
