import { type CompressionCodec, readBatchHeader } from '@sendonce/kafka-protocol/record-batch';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import {
  acknowledgeAll,
  type Bench,
  bench,
  benchWithOpenGate,
  inFlight,
  nextRequest,
  refreshMetadata,
  send,
} from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

const partitionsOf = ({ transport }: Bench) =>
  transport.take().map(({ batches }) => batches.map(({ partition }) => partition));

describe('building produce requests', () => {
  test('a request tells the transport the acks, the timeouts and whether it may be copied', async () => {
    const all = await bench({ requestTimeoutMs: 700, deliveryTimeoutMs: 9_000 });
    const { request } = (await inFlight(all, 'a')).request;
    expect(request).toMatchObject({ acks: 'all', timeoutMs: 700, callerTimeoutMs: 9_000, mayBeCopied: true });
    expect(readBatchHeader(request.partitions[0]!.batch).isTransactional).toBe(false);
  });

  test('a full batch is sent at once, without waiting for the end of the event-loop turn', async () => {
    const all = await benchWithOpenGate({ batchSize: 512 });
    for (const letter of ['a', 'b']) send(all, letter.repeat(400));
    expect(all.transport.only().batch.values).toEqual(['a'.repeat(400)]);
  });

  test('the records of one event-loop turn schedule one task, not one each', async () => {
    const all = await benchWithOpenGate({}, new ScriptedTransport({ payments: [1, 1] }));
    send(all, 'a');
    const { pendingTasks } = all.runtime;
    for (const partition of [0, 1]) send(all, 'b', { partition });
    expect(all.runtime.pendingTasks).toBe(pendingTasks);
  });

  test('onAttemptStarted runs before the transport gets the request', async () => {
    const order: string[] = [];
    const all = await bench({ hooks: { onAttemptStarted: () => void order.push('hook') } });
    all.transport.onProduce = () => order.push('transport');
    await inFlight(all, 'a');
    expect(order).toEqual(['hook', 'transport']);
  });

  test('a record that a callback enqueues joins the batch that the same response releases', async () => {
    const all = await bench();
    const record = (value: string) => ({ topic: 'payments', value });
    all.producer.enqueue(record('a'), () => all.producer.enqueue(record('c')));
    const request = await nextRequest(all);
    send(all, 'b');
    await all.runtime.settle();
    request.respond();
    expect((await nextRequest(all)).batch.values).toEqual(['b', 'c']);
  });

  test('a callback that calls flush does not make the producer send before that callback has returned', async () => {
    const all = await benchWithOpenGate();
    let requestsSeen = -1;
    all.producer.enqueue({ topic: 'payments', value: 'a' }, () => {
      send(all, 'b');
      watch(all.producer.flush());
      requestsSeen = all.transport.requests.length;
    });
    (await nextRequest(all)).respond();
    expect((await nextRequest(all)).batch.values).toEqual(['b']);
    expect(requestsSeen).toBe(0);
  });

  test('C18: a batch that has lingered and been acknowledged leaves no timer', async () => {
    const all = await bench();
    const { request } = await inFlight(all, 'a');
    send(all, 'b');
    await all.runtime.settle();
    acknowledgeAll(all);
    request.respond();
    await all.runtime.settle();
    expect(all.producer.stats()).toMatchObject({ pendingRecords: 0, deadlines: 0 });
  });

  test("with acks: 'none', flush sends a lingering batch at once", async () => {
    const all = await bench({ acks: 'none', idempotence: false });
    await inFlight(all, 'a');
    send(all, 'b');
    await all.runtime.settle();
    watch(all.producer.flush());
    expect(all.transport.only().batch.values).toEqual(['b']);
  });

  test('a record in flight at close is told that it may have been written', async () => {
    const all = await bench();
    const { sends } = await inFlight(all, 'a');
    await all.runtime.runUntilSettled(all.producer.close({ timeoutMs: 0 }));
    expect(String(sends[0]!.error)).toMatch(/closed before payments-0.*may have been written/);
  });

  test('C5: a broker has at most maxInFlight requests, across its partitions, and a response lets the next one go', async () => {
    const all = await bench({ maxInFlight: 2, lingerMs: 0 }, new ScriptedTransport({ payments: [1, 1, 1] }));
    for (const partition of [0, 1, 2]) {
      send(all, 'a', { partition });
      await all.runtime.settle();
    }
    expect(all.producer.stats().requestsInFlight).toBe(2);
    all.transport.take()[0]!.respond();
    await all.runtime.settle();
    expect(partitionsOf(all)).toEqual([[2]]);
  });

  test('batches share a request up to maxRequestSize, and those left over go first in the next one', async () => {
    const transport = new ScriptedTransport({ payments: [1, 1, 1] });
    const all = await bench({ maxRequestSize: 1_000, batchSize: 512, maxInFlight: 1 }, transport);
    const { request } = await inFlight(all, 'first');
    // Each record makes a batch of 500 bytes.
    for (const partition of [1, 1, 2, 2, 0, 0]) send(all, 'x'.repeat(430), { partition });
    await all.runtime.advance(10);
    transport.onProduce = (next) => next.respond();
    request.respond();
    await all.runtime.advance(10);
    const requests = partitionsOf(all);
    expect(requests.map(({ length }) => length)).toEqual([2, 2, 2]);
    expect(requests.flat().slice(0, 3).toSorted()).toEqual([0, 1, 2]);
  });

  test('C8: a batch whose delivery timeout has passed during a pause of the process is not sent', async () => {
    const all = await benchWithOpenGate({ maxInFlight: 1 }, new ScriptedTransport({ payments: [1, 1] }));
    const { request } = await inFlight(all, 'a');
    const queued = send(all, 'b', { partition: 1 });
    await all.runtime.advance(10);
    all.runtime.stall(119_990);
    request.respond();
    await all.runtime.advance(10);
    expect(queued.error).toMatchObject({ name: 'DeliveryTimeoutError', deliveryStatus: 'not-stored', attempts: 0 });
    expect(all.transport.take()).toEqual([]);
  });

  test('C8: a timeout names the partition and the option, and counts the attempt in flight', async () => {
    const all = await bench({ deliveryTimeoutMs: 900, requestTimeoutMs: 500 });
    const { sends } = await inFlight(all, 'a');
    await all.runtime.advance(900);
    expect(sends[0]!.error).toMatchObject({ attempts: 1, topic: 'payments', partition: 0 });
    expect(String(sends[0]!.error)).toMatch(/payments-0 within deliveryTimeoutMs \(900 ms\)/);
    expect(all.events).toMatchObject([{ type: 'resolving', trigger: 'delivery-timeout' }]);
  });

  test.each([
    ['none', [['a'], ['b']]],
    ['leader', [['a', 'b']]],
  ] as const)("with acks: '%s', the records before and after a flush form the batches %j", async (acks, batches) => {
    const transport = new ScriptedTransport({ payments: [1, 1] });
    const all = await benchWithOpenGate({ acks, idempotence: false, maxInFlight: 1 }, transport);
    const { request } = await inFlight(all, 'busy');
    send(all, 'a');
    watch(all.producer.flush());
    send(all, 'b');
    acknowledgeAll(all);
    request.respond();
    await all.runtime.advance(10);
    expect(transport.take().map(({ batch }) => batch.values)).toEqual(batches);
  });
});

describe('following a partition’s leader', () => {
  test('metadata with an older leader epoch is ignored until the known leader has failed three times', async () => {
    const all = await benchWithOpenGate({}, Object.assign(new ScriptedTransport(), { leaderEpoch: 5 }));
    Object.assign(all.transport, { topics: { payments: [2] }, leaderEpoch: 0 });
    await refreshMetadata(all);
    all.transport.onProduce = (request) => (request.brokerId === 1 ? request.lose() : request.respond());
    send(all, 'a');
    await all.runtime.advance(5_000);
    expect(all.transport.take().map(({ brokerId }) => brokerId)).toEqual([1, 1, 1, 2]);
  });

  test.each([
    ['without a leader epoch', -1],
    ['with the same leader epoch', 5],
  ])('metadata %s moves the partition at once', async (_, leaderEpoch) => {
    const all = await benchWithOpenGate({}, Object.assign(new ScriptedTransport(), { leaderEpoch: 5 }));
    Object.assign(all.transport, { topics: { payments: [2] }, leaderEpoch });
    await refreshMetadata(all);
    expect((await inFlight(all, 'a')).request.brokerId).toBe(2);
  });

  test.each([
    ['the first leader', 0, [[1, 0]], []],
    ['a new epoch of the same leader', 0, [[1, 1]], [1]],
    [
      'a leader after a time without one',
      0,
      [
        [-1, 1],
        [2, 2],
      ],
      [2],
    ],
    ['a new leader in a cluster without leader epochs', -1, [[2, -1]], [2]],
  ])("'leader-changed' events for %s", async (_, leaderEpoch, responses, brokerIds) => {
    const all = await benchWithOpenGate({}, Object.assign(new ScriptedTransport(), { leaderEpoch }));
    for (const [leader, epoch] of responses) {
      Object.assign(all.transport, { topics: { payments: [leader] }, leaderEpoch: epoch });
      await refreshMetadata(all);
    }
    expect(all.events).toMatchObject(brokerIds.map((brokerId) => ({ type: 'leader-changed', brokerId })));
  });

  test('C7: after a new leader epoch, only one batch is in flight until the leader acknowledges it', async () => {
    const all = await benchWithOpenGate();
    all.transport.leaderEpoch++;
    await refreshMetadata(all);
    await inFlight(all, 'a');
    send(all, 'b');
    await all.runtime.advance(100);
    expect(all.transport.take()).toEqual([]);
  });

  test('a request to a former leader still counts as in flight, and its acknowledgement is accepted', async () => {
    const all = await bench();
    const { sends, request } = await inFlight(all, 'a');
    Object.assign(all.transport, { topics: { payments: [2] }, leaderEpoch: 1 });
    await refreshMetadata(all);
    send(all, 'b');
    expect(all.producer.stats().requestsInFlight).toBe(1);
    request.respond();
    expect(await nextRequest(all)).toMatchObject({ brokerId: 2, batch: { baseSequence: 1, values: ['b'] } });
    expect(sends[0]).toHaveProperty('value');
  });

  test('a response for a partition that has moved away lets the former leader’s next request go', async () => {
    const all = await bench({ maxInFlight: 1, lingerMs: 0 }, new ScriptedTransport({ payments: [1, 1] }));
    const { request } = await inFlight(all, 'a');
    send(all, 'b', { partition: 1 });
    all.transport.topics = { payments: [2, 1] };
    await refreshMetadata(all);
    request.respond();
    await all.runtime.settle();
    expect(partitionsOf(all)).toEqual([[1]]);
  });

  test('batches that fill up while their partition has no leader are sent in order once it has one', async () => {
    const all = await bench({ batchSize: 512 }, new ScriptedTransport({ payments: [-1] }));
    const values = ['a', 'b'].map((letter) => letter.repeat(400));
    for (const value of values) send(all, value);
    await all.runtime.advance(100);
    all.transport.topics = { payments: [1] };
    const stored = acknowledgeAll(all);
    await all.runtime.advance(1_000);
    expect(stored).toEqual(values);
  });

  test('a queued batch moves to its new leader, while the former leader’s other partitions stay', async () => {
    const all = await bench({ maxInFlight: 1, lingerMs: 0 }, new ScriptedTransport({ payments: [1, 1, 1] }));
    const { request } = await inFlight(all, 'a');
    for (const partition of [1, 2]) send(all, 'b', { partition });
    Object.assign(all.transport, { topics: { payments: [1, 2, 1] } });
    await refreshMetadata(all);
    expect(all.transport.only()).toMatchObject({ brokerId: 2, batch: { partition: 1 } });
    request.respond();
    expect(await nextRequest(all)).toMatchObject({ brokerId: 1, batch: { partition: 2 } });
  });
});

describe('C18: when a partition’s leader changes while its batch lingers', () => {
  /** Both brokers are busy, and the batches of partitions 1 and 2 linger for broker 1. Then partition 1 moves to broker 2. */
  async function moved() {
    const all = await bench({ lingerMs: 1_000 }, new ScriptedTransport({ payments: [1, 1, 1, 2] }));
    const former = (await inFlight(all, 'a')).request;
    send(all, 'a', { partition: 3 });
    const next = await nextRequest(all);
    for (const partition of [1, 2]) send(all, 'b', { partition });
    all.transport.topics = { payments: [1, 2, 1, 2] };
    await refreshMetadata(all);
    return { ...all, former, next };
  }

  test('the former leader’s response releases only the batches that stayed', async () => {
    const all = await moved();
    all.former.respond();
    await all.runtime.settle();
    expect(partitionsOf(all)).toEqual([[2]]);
  });

  test('the new leader’s response releases the batch that moved', async () => {
    const all = await moved();
    all.next.respond();
    await all.runtime.settle();
    expect(partitionsOf(all)).toEqual([[1]]);
  });
});

describe('an asynchronous compression codec', () => {
  /** The codec leaves the bytes as they are, and finishes when the test says so. */
  async function withSlowCodec() {
    const jobs: { finish(): void; fail(error: Error): void }[] = [];
    const compression: CompressionCodec = {
      name: 'slow',
      id: 1,
      compress: (bytes) => {
        const copy = Buffer.from(bytes);
        return new Promise((resolve, fail) => jobs.push({ finish: () => resolve(copy), fail }));
      },
      decompress: (bytes) => bytes,
    };
    const transport = Object.assign(new ScriptedTransport(), { codecs: [compression] });
    const all = await bench({ compression, batchSize: 512, deliveryTimeoutMs: 900, requestTimeoutMs: 500 }, transport);
    const values = ['a', 'b', 'c'].map((letter) => letter.repeat(400));
    const sends = values.map((value) => send(all, value));
    await all.runtime.advance(10);
    return { ...all, jobs, values, sends };
  }

  test('a batch that is compressed first does not overtake an earlier one', async () => {
    const all = await withSlowCodec();
    const stored = acknowledgeAll(all);
    all.jobs[1]!.finish();
    await all.runtime.advance(10);
    expect(stored).toEqual([]);
    all.jobs[0]!.finish();
    await all.runtime.advance(10);
    expect(stored).toEqual(all.values.slice(0, 2));
  });

  test('a batch that cannot be compressed fails, and the next one takes its sequence numbers', async () => {
    const all = await withSlowCodec();
    const cause = new Error('out of memory');
    all.jobs[1]!.finish();
    await all.runtime.settle();
    all.jobs[0]!.fail(cause);
    expect((await nextRequest(all)).batch).toMatchObject({ epoch: 0, baseSequence: 0, values: [all.values[1]] });
    expect(all.sends[0]!.error).toMatchObject({ cause, message: expect.stringContaining('slow') });
  });

  test('C13: a batch that times out while it is being compressed fails once, and is not sent afterwards', async () => {
    const all = await withSlowCodec();
    await all.runtime.advance(900);
    all.jobs[0]!.finish();
    all.jobs[1]!.fail(new Error('too late'));
    await all.runtime.advance(10);
    expect(all.transport.take()).toEqual([]);
    expect(all.producer.stats()).toMatchObject({ state: 'ready', recordsNotStored: 3, bufferUsedBytes: 0 });
  });
});

test('C13: when a transport breaks its contract, the producer stops with INTERNAL, and no caller waits forever', async () => {
  const all = await bench();
  const { sends, request } = await inFlight(all, 'a');
  request.respond({ baseOffset: Symbol('no offset') as never });
  await all.runtime.settle();
  expect(sends[0]).not.toStrictEqual({});
  expect(all.events).toMatchObject([{ type: 'fatal', error: { code: 'INTERNAL', cause: expect.any(TypeError) } }]);
});
