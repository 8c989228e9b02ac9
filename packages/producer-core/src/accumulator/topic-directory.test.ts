import { TransportError } from '@sendonce/foundation';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import {
  acknowledgeAll,
  type Bench,
  bench,
  benchWithOpenGate,
  holdMetadata,
  inFlight,
  nextRequest,
  refreshMetadata,
  send,
  warningLog,
} from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

function failMetadata({ transport }: Bench, name: keyof typeof protocolErrorCodes): void {
  transport.onMetadata = async (topics) => ({
    ...transport.describe(topics),
    topics: topics.map((topic) => ({ topic, errorCode: protocolErrorCodes[name], partitions: [] })),
  });
}

const ofType = ({ events }: Bench, type: string) => events.filter((event) => event.type === type);

describe('errors in a topic’s metadata', () => {
  test.each([
    ['TOPIC_AUTHORIZATION_FAILED', 'AuthorizationError', 'AUTHORIZATION', 'DESCRIBE and WRITE'],
    ['INVALID_TOPIC_EXCEPTION', 'DeliveryError', 'INVALID_TOPIC', '249'],
  ] as const)('%s fails waiting records at once, and is not retried', async (errorName, name, code, remedy) => {
    const all = await bench();
    failMetadata(all, errorName);
    const sends = [watch(all.producer.send({ topic: 'payments', value: 'a' })), send(all, 'b', { partition: 2 })];
    await all.runtime.settle();
    const error = { name, code, deliveryStatus: 'not-stored', attempts: 0, topic: 'payments' };
    expect(sends).toMatchObject([-1, 2].map((partition) => ({ error: { ...error, partition } })));
    expect(String(sends[0]!.error)).toMatch(new RegExp(`topic payments.*${remedy}.*was not written`));
    expect(sends[0]!.error).not.toHaveProperty('cause');
    await all.runtime.advance(5_000);
    expect(all.transport.metadataRequests).toHaveLength(1);
  });

  test('when a topic becomes unusable, each batch fails with its own status, and one in flight still gets its response', async () => {
    const all = await benchWithOpenGate({ batchSize: 512 }, new ScriptedTransport({ payments: [1, 2] }));
    const lost = await inFlight(all, 'lost');
    const answered = send(all, 'answered', { partition: 1 });
    const request = await nextRequest(all);
    await all.runtime.advance(200);
    const queued = send(all, 'queued');
    failMetadata(all, 'TOPIC_AUTHORIZATION_FAILED');
    lost.request.lose();
    await all.runtime.settle();
    expect(lost.sends[0]!.error).toMatchObject({ code: 'AUTHORIZATION', deliveryStatus: 'unknown', attempts: 1 });
    expect(String(lost.sends[0]!.error)).toContain('may have been written');
    expect(queued.error).toMatchObject({ code: 'AUTHORIZATION', deliveryStatus: 'not-stored' });
    request.respond();
    await all.runtime.settle();
    expect(answered).toHaveProperty('value');
    expect(all.producer.stats()).toMatchObject({ pendingRecords: 0, bufferUsedBytes: 0 });

    expect(all.events[0]).toMatchObject({ type: 'resolving', trigger: 'refused' });

    all.transport.onMetadata = null;
    expect((await inFlight(all, 'later')).request.batch).toMatchObject({
      epoch: 1,
      baseSequence: 0,
      values: ['later'],
    });
  });

  test('C13: a batch that has already failed does not fail again when its topic becomes unusable', async () => {
    const all = await benchWithOpenGate();
    const first = await inFlight(all, 'a');
    const second = await inFlight(all, 'b');
    await all.runtime.advance(200);
    failMetadata(all, 'TOPIC_AUTHORIZATION_FAILED');
    first.request.refuse('UNKNOWN_SERVER_ERROR');
    second.request.lose();
    await all.runtime.settle();
    expect([...first.sends, ...second.sends]).toMatchObject([
      { error: { code: 'REFUSED' } },
      { error: { code: 'AUTHORIZATION' } },
    ]);
    expect(all.producer.stats()).toMatchObject({ state: 'ready', recordsUnknown: 2 });
  });

  test('another error is retried while records wait, and is the cause of their timeout', async () => {
    const all = await bench({ maxBlockMs: 1_000 });
    failMetadata(all, 'LEADER_NOT_AVAILABLE');
    const sent = send(all, 'a');
    await all.runtime.advance(3_000);
    const cause = {
      code: 'METADATA_FAILED',
      retriable: true,
      message: expect.stringContaining('LEADER_NOT_AVAILABLE'),
    };
    expect(sent.error).toMatchObject({ code: 'METADATA_TIMEOUT', cause });
    expect(all.transport.metadataRequests.length).toBeGreaterThan(2);
    expect(all.runtime.pendingTasks).toBe(0);
  });

  test('a failed metadata request is reported to hooks, and one that cannot succeed is the cause of the record’s error', async () => {
    const all = await bench();
    const cause = new TransportError('Wrong password.', {
      sent: 'no',
      code: 'AUTHENTICATION_FAILED',
      retriable: false,
    });
    all.transport.onMetadata = () => Promise.reject(cause);
    const sent = send(all, 'a');
    await all.runtime.settle();
    expect(sent.error).toMatchObject({ cause, message: expect.stringContaining('Wrong password.') });
    expect(all.events).toEqual([{ type: 'metadata-failed', error: cause }]);
  });

  test.each([
    ['no partitions', [], 'no partitions'],
    ['a gap in its partitions', [0, 2], 'partition 2'],
  ])('a response with %s is retried, and the record’s timeout says what was wrong', async (_, indexes, fault) => {
    const all = await bench({ maxBlockMs: 500 });
    const partitions = indexes.map((partition) => ({ partition, errorCode: 0, leader: 1, leaderEpoch: 0 }));
    all.transport.onMetadata = async () => ({ brokers: [], topics: [{ topic: 'payments', errorCode: 0, partitions }] });
    const sent = send(all, 'a');
    await all.runtime.advance(500);
    expect(sent.error).toMatchObject({
      cause: { code: 'MALFORMED_METADATA', retriable: true, message: expect.stringContaining(fault) },
    });
  });

  test('a response about a topic that the producer does not use is ignored', async () => {
    const all = await bench({}, new ScriptedTransport({ payments: [1], invoices: [1] }));
    all.transport.onMetadata = async () => all.transport.describe(['invoices', 'payments']);
    expect((await inFlight(all, 'a')).request.batch.topic).toBe('payments');
  });

  test('a record for a partition that a fresh response does not list fails at once, and the error gives the range', async () => {
    const all = await benchWithOpenGate({}, new ScriptedTransport({ payments: [1, 1, 1] }));
    await all.runtime.advance(100);
    holdMetadata(all);
    const sent = send(all, 'a', { partition: 3 });
    await all.runtime.settle();
    expect(sent.error).toMatchObject({ code: 'UNKNOWN_PARTITION', deliveryStatus: 'not-stored', partition: 3 });
    expect(String(sent.error)).toContain('0 to 2');
  });
});

describe('a topic that metadata does not list', () => {
  test.each(['UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_TOPIC_ID'] as const)(
    'if the producer has written to it, its records fail after five %s responses, without a warning about its name',
    async (errorName) => {
      const all = await benchWithOpenGate({}, new ScriptedTransport({ payments: [1, -1] }));
      failMetadata(all, errorName);
      all.transport.metadataRequests = [];
      const sent = send(all, 'a', { partition: 1 });
      await all.runtime.run({ until: () => 'error' in sent, maxSteps: 100 });
      expect(sent.error).toMatchObject({ code: 'UNKNOWN_TOPIC', deliveryStatus: 'not-stored' });
      expect(String(sent.error)).toContain('Create it');
      await all.runtime.advance(5_000);
      expect(all.transport.metadataRequests).toHaveLength(5);
      expect(ofType(all, 'topic-missing')).toEqual([]);
    },
  );

  test('while a broker may be restarting, the producer keeps asking, and delivers the records once the topic is back', async () => {
    const all = await benchWithOpenGate({}, new ScriptedTransport({ payments: [1, -1] }));
    (await inFlight(all, 'a')).request.lose();
    const stored = acknowledgeAll(all);
    failMetadata(all, 'UNKNOWN_TOPIC_OR_PARTITION');
    send(all, 'b', { partition: 1 });
    await all.runtime.advance(8_000);
    Object.assign(all.transport, { onMetadata: null, topics: { payments: [1, 1] } });
    await all.runtime.advance(1_500);
    expect(stored).toEqual(['a', 'b']);
  });

  test('if the producer has never written to it, the fifth response causes one warning, and its records keep waiting', async () => {
    const { logger, warnings } = warningLog();
    const all = await bench({ logger }, new ScriptedTransport({}));
    const sent = send(all, 'a');
    await all.runtime.run({ until: () => warnings.length > 0, maxSteps: 100 });
    expect(all.transport.metadataRequests).toHaveLength(5);
    await all.runtime.advance(10_000);
    expect(warnings).toMatchObject([
      { code: 'SENDONCE_TOPIC_MISSING', topic: 'payments', message: expect.stringContaining('ensureTopics') },
    ]);
    expect(sent).toStrictEqual({});
    await all.runtime.advance(50_000);
    expect(String(sent.error)).toContain('ensureTopics');
    expect(sent.error).toMatchObject({ cause: { code: 'UNKNOWN_TOPIC', retriable: true } });
  });
});

describe('changes in a topic’s metadata', () => {
  test('a recreated topic causes one warning, and an unchanged one none', async () => {
    const { logger, warnings } = warningLog();
    const transport = Object.assign(new ScriptedTransport(), { topicId: 'old' });
    const all = await benchWithOpenGate({ logger }, transport);
    const counts = [];
    for (const topicId of ['old', undefined, 'new', 'new']) {
      Object.assign(transport, { topicId });
      await refreshMetadata(all);
      counts.push(warnings.length);
    }
    expect(counts).toEqual([0, 0, 1, 1]);
    expect(warnings).toMatchObject([{ code: 'SENDONCE_TOPIC_RECREATED', topic: 'payments' }]);
  });

  test('the first response about a recreated topic removes the partitions that it no longer has', async () => {
    const all = await benchWithOpenGate(
      {},
      Object.assign(new ScriptedTransport({ payments: [1, 1] }), { topicId: 'old' }),
    );
    Object.assign(all.transport, { topics: { payments: [1] }, topicId: 'new' });
    await refreshMetadata(all);
    const sent = send(all, 'a', { partition: 1 });
    await all.runtime.settle();
    expect(sent.error).toMatchObject({ code: 'UNKNOWN_PARTITION' });
  });

  test('the first response that lists fewer partitions may be stale, and removes none', async () => {
    const all = await benchWithOpenGate({}, new ScriptedTransport({ payments: [1, 1] }));
    all.transport.topics = { payments: [1] };
    await refreshMetadata(all);
    send(all, 'a', { partition: 1 });
    expect((await nextRequest(all)).batch.partition).toBe(1);
  });

  test('a pending batch of a partition that disappears is still retried at its leader', async () => {
    const all = await benchWithOpenGate({}, new ScriptedTransport({ payments: [1, 2] }));
    send(all, 'a', { partition: 1 });
    const request = await nextRequest(all);
    all.transport.topics = { payments: [1] };
    await refreshMetadata(all);
    await all.runtime.advance(1_000);
    request.refuse('NOT_ENOUGH_REPLICAS');
    expect(await nextRequest(all)).toMatchObject({ brokerId: 2, batch: { baseSequence: 0, values: ['a'] } });
  });

  test('a partition that disappears and returns continues its sequence numbers', async () => {
    const all = await benchWithOpenGate({}, new ScriptedTransport({ payments: [1, 1] }));
    send(all, 'a', { partition: 1 });
    (await nextRequest(all)).respond();
    all.transport.topics = { payments: [1] };
    await refreshMetadata(all);
    await all.runtime.advance(1_000);
    const refused = send(all, 'b', { partition: 1 });
    await all.runtime.advance(1_000);
    expect(refused.error).toMatchObject({ code: 'UNKNOWN_PARTITION' });
    all.transport.topics = { payments: [1, 1] };
    send(all, 'c', { partition: 1 });
    expect((await nextRequest(all)).batch).toMatchObject({ partition: 1, epoch: 0, baseSequence: 1, values: ['c'] });
  });

  test('two stale responses with fewer partitions remove none if a complete response lies between them', async () => {
    const all = await benchWithOpenGate({}, new ScriptedTransport({ payments: [1, 1] }));
    for (let round = 0; round < 2; round++) {
      all.transport.topics = { payments: [1] };
      await refreshMetadata(all);
      all.transport.topics = { payments: [1, 1] };
      const sent = send(all, 'a', { partition: 1 });
      (await nextRequest(all)).respond();
      await all.runtime.advance(1_000);
      expect(sent).toHaveProperty('value');
    }
  });

  test('a record that times out in a partition without a leader has NO_LEADER as its cause', async () => {
    const all = await bench(
      { deliveryTimeoutMs: 2_000, requestTimeoutMs: 500 },
      new ScriptedTransport({ payments: [-1, 0] }),
    );
    const sends = [0, 1].map((partition) => send(all, 'a', { partition }));
    await all.runtime.advance(1_000);
    expect(all.transport.only().brokerId).toBe(0);
    await all.runtime.advance(1_000);
    expect(sends[0]!.error).toMatchObject({ cause: { code: 'NO_LEADER', retriable: true } });
    expect(sends[1]!.error).not.toHaveProperty('cause');
  });
});

describe('dropping idle topics', () => {
  const twoTopics = () => new ScriptedTransport({ payments: [1], invoices: [1] });

  /** Keeps sending to `invoices` until an unused `payments` has been dropped. */
  async function leaveIdle(all: Bench): Promise<void> {
    acknowledgeAll(all);
    for (let round = 0; round < 3; round++) {
      await all.runtime.advance(1_000);
      send(all, 'other', { topic: 'invoices' });
    }
    await all.runtime.advance(200);
    all.transport.take();
  }

  test('a topic is kept while a record waits for its metadata', async () => {
    const all = await bench({ metadataMaxAgeMs: 1_000 }, new ScriptedTransport({ invoices: [1] }));
    const sent = send(all, 'a');
    await leaveIdle(all);
    all.transport.topics.payments = [1];
    await all.runtime.advance(2_000);
    expect(sent).toHaveProperty('value');
  });

  test('C10: a topic is kept while one of its partitions still has a request in flight', async () => {
    const options = { metadataMaxAgeMs: 1_000, deliveryTimeoutMs: 900, requestTimeoutMs: 500 };
    const all = await bench(options, new ScriptedTransport({ payments: [1, 1], invoices: [2] }));
    const { request } = await inFlight(all, 'timed out');
    await leaveIdle(all);
    send(all, 'a');
    await all.runtime.advance(100);
    expect(all.transport.take()).toEqual([]);
    request.respond();
    expect((await nextRequest(all)).batch).toMatchObject({ epoch: 0, baseSequence: 1, values: ['a'] });
  });

  test('a topic that was dropped right after its last use is looked up again by the next send', async () => {
    const all = await benchWithOpenGate({ metadataMaxAgeMs: 1_000 }, twoTopics());
    failMetadata(all, 'TOPIC_AUTHORIZATION_FAILED');
    await refreshMetadata(all);
    all.transport.onMetadata = null;
    expect((await inFlight(all, 'a')).request.batch).toMatchObject({ epoch: 1, baseSequence: 0 });
  });

  test('C10: a topic at the last epoch is dropped only once there is a new producer ID, so no sequence number is reused', async () => {
    const transport = twoTopics();
    transport.onInitProducerId = async () => ({ producerId: 1n, epoch: 32_767 });
    const all = await benchWithOpenGate({ metadataMaxAgeMs: 1_000 }, transport);
    const identity = Promise.withResolvers<{ producerId: bigint; epoch: number }>();
    transport.onInitProducerId = () => identity.promise;
    await leaveIdle(all);
    expect((await inFlight(all, 'a')).request.batch).toMatchObject({ producerId: 1n, epoch: 32_767, baseSequence: 1 });
    expect(transport.identityRequests).toBe(2);
    identity.resolve({ producerId: 2n, epoch: 0 });
    await leaveIdle(all);
    expect((await inFlight(all, 'b')).request.batch).toMatchObject({ producerId: 2n, epoch: 0, baseSequence: 0 });
  });

  test('C10: a dropped topic resumes above every epoch that it has used, even if a topic with a lower one was dropped later', async () => {
    const transport = Object.assign(twoTopics(), { nextProducerId: 0n });
    const all = await benchWithOpenGate({}, transport);
    send(all, 'a', { topic: 'invoices' });
    (await nextRequest(all)).respond();
    (await inFlight(all, 'refused')).request.refuse('POLICY_VIOLATION');
    await all.runtime.settle();
    (await inFlight(all, 'stored in epoch 1')).request.respond();
    failMetadata(all, 'TOPIC_AUTHORIZATION_FAILED');
    for (const topic of ['payments', 'invoices']) await refreshMetadata(all, topic);
    transport.onMetadata = null;
    expect((await inFlight(all, 'b')).request.batch).toMatchObject({ epoch: 2, baseSequence: 0 });
  });

  test('without idempotence, the batches of a dropped topic still carry no epoch', async () => {
    const all = await benchWithOpenGate({ metadataMaxAgeMs: 1_000, idempotence: false }, twoTopics());
    await leaveIdle(all);
    expect((await inFlight(all, 'a')).request.batch).toMatchObject({ producerId: -1n, epoch: -1, baseSequence: -1 });
  });
});
