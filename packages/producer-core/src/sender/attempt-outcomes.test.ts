import { TransportError } from '@sendonce/foundation';
import { describe, expect, test } from 'vitest';
import type { AttemptOutcome, BatchOutcome } from '../hooks/hooks.ts';
import { markersPauseMs } from '../protocol/reply-table.ts';
import {
  acknowledgeAll,
  type Bench,
  bench,
  benchWithOpenGate,
  inFlight,
  nextRequest,
  send,
  warningLog,
} from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';
import { unknownTopicLimit } from './attempt-outcomes.ts';

const wrongPassword = (sent: 'no' | 'maybe') =>
  new TransportError('Wrong password.', { sent, code: 'AUTHENTICATION_FAILED', retriable: false });
const shortTimeouts = { deliveryTimeoutMs: 900, requestTimeoutMs: 500 };
const contentErrors = ['MESSAGE_TOO_LARGE', 'INVALID_RECORD'] as const;

/** Refuses every batch that has a value starting with `bad`, and acknowledges the others. */
function refuseBadRecords({ transport }: Bench, isNamed: boolean): string[] {
  const stored: string[] = [];
  transport.onProduce = (request) => {
    const { values } = request.batch;
    const bad = values.flatMap((message, batchIndex) => (message.startsWith('bad') ? { batchIndex, message } : []));
    if (bad.length > 0)
      return request.refuse('INVALID_RECORD', { errorMessage: 'summary', ...(isNamed && { recordErrors: bad }) });
    stored.push(`${request.batch.baseSequence}: ${values.join(' ')}`);
    request.respond();
  };
  return stored;
}

describe('a request without a response', () => {
  test.each([
    ['no', 'not-stored', 0, 'safe to resend'],
    ['maybe', 'unknown', 1, 'may have been written'],
  ] as const)(
    "an error that is not retriable, with sent: '%s', fails the record as '%s', and later records are delivered",
    async (sent, deliveryStatus, attempts, advice) => {
      const all = await benchWithOpenGate();
      const { sends, request } = await inFlight(all, 'a');
      const cause = wrongPassword(sent);
      request.fail(cause);
      await all.runtime.settle();
      expect(sends[0]!.error).toMatchObject({ code: 'AUTHENTICATION_FAILED', deliveryStatus, attempts, cause });
      expect(String(sends[0]!.error)).toMatch(new RegExp(`payments-0.*Wrong password.*${advice}`));
      if (sent === 'maybe') expect(all.events[0]).toMatchObject({ type: 'resolving', trigger: 'refused' });
      const numbers = sent === 'no' ? { epoch: 0, baseSequence: 1 } : { epoch: 1, baseSequence: 0 };
      expect((await inFlight(all, 'b')).request.batch).toMatchObject({ ...numbers, values: ['b'] });
    },
  );

  test.each(['throws', 'rejects'])(
    'when a transport %s with an error of its own, the batch is retried, and may be stored',
    async (how) => {
      const all = await bench(shortTimeouts);
      const cause = new RangeError('a bug in the transport');
      all.transport.onProduce = (request) => {
        if (how === 'throws') throw cause;
        request.fail(cause);
      };
      const sent = send(all, 'a');
      await all.runtime.advance(900);
      expect(all.transport.take().length).toBeGreaterThan(1);
      expect(sent.error).toMatchObject({ deliveryStatus: 'unknown', cause: { sent: 'maybe', cause } });
    },
  );

  test.each([{ partition: 1 }, { topic: 'invoices' }])(
    'an acknowledgement for %j does not count for another batch, which may still be stored',
    async (other) => {
      const all = await bench(shortTimeouts);
      all.transport.onProduce = (request) => request.respond(other);
      const sent = send(all, 'a');
      await all.runtime.advance(900);
      expect(sent.error).toMatchObject({ deliveryStatus: 'unknown', cause: { sent: 'maybe' } });
    },
  );

  test('C12: requests that fail after close are not retried', async () => {
    const all = await bench();
    const { request } = await inFlight(all, 'a');
    await all.runtime.runUntilSettled(all.producer.close({ timeoutMs: 0 }));
    request.lose();
    await all.runtime.settle();
    expect(all.runtime.pendingTasks).toBe(0);
    expect(all.producer.stats()).toMatchObject({ recordsUnknown: 1, bufferUsedBytes: 0, requestsInFlight: 0 });
  });
});

describe('C11: a batch that is refused for its size or for some of its records', () => {
  test('the records that the broker names fail, and the others are resent in order with the same first sequence number', async () => {
    const all = await benchWithOpenGate();
    const stored = refuseBadRecords(all, true);
    const sends = ['bad 1', 'a', 'b', 'bad 2'].map((value) => send(all, value));
    await all.runtime.advance(1_000);
    expect(stored).toEqual(['1: a b']);
    const refused = { code: 'REFUSED', deliveryStatus: 'not-stored', message: expect.stringContaining('summary') };
    expect(sends).toMatchObject([
      { error: refused },
      { value: { offset: 1_000n } },
      { value: { offset: 1_001n } },
      { error: refused },
    ]);
    expect(all.producer.stats()).toMatchObject({ splits: 1, pendingRecords: 0, bufferUsedBytes: 0, deadlines: 0 });
    expect(all.events).toContainEqual({ type: 'batch-split', topic: 'payments', partition: 0, recordCount: 4 });
  });

  test('a single named record fails with the broker’s reason for that record', async () => {
    const all = await benchWithOpenGate();
    refuseBadRecords(all, true);
    const sends = ['a', 'bad: no key'].map((value) => send(all, value));
    await all.runtime.advance(1_000);
    expect(String(sends[1]!.error)).toContain('bad: no key');
  });

  test('when the broker names no record, bisection finds the invalid one, and the others are stored in order', async () => {
    const all = await benchWithOpenGate({ maxInFlight: 1 });
    const stored = refuseBadRecords(all, false);
    const sends = ['a', 'b', 'c', 'bad'].map((value) => send(all, value));
    const flushed = all.producer.flush();
    await all.runtime.runUntilSettled(flushed);
    expect(stored).toEqual(['1: a b', '3: c']);
    expect(sends[3]!.error).toMatchObject({ code: 'REFUSED', deliveryStatus: 'not-stored' });
  });

  test('record numbers outside the batch are ignored', async () => {
    const all = await benchWithOpenGate();
    const { sends, request } = await inFlight(all, 'a', 'b');
    const recordErrors = [-1, 1, 2].map((batchIndex) => ({ batchIndex, message: `record ${batchIndex}` }));
    request.refuse('INVALID_RECORD', { recordErrors });
    expect((await nextRequest(all)).batch.values).toEqual(['a']);
    expect(String(sends[1]!.error)).toContain('record 1');
  });

  test('when the broker names every record, the batch fails without being split', async () => {
    const all = await benchWithOpenGate();
    refuseBadRecords(all, true);
    const sends = ['bad 1', 'bad 2'].map((value) => send(all, value));
    await all.runtime.advance(1_000);
    expect(sends).toMatchObject(Array(2).fill({ error: { code: 'REFUSED' } }));
    expect(all.producer.stats()).toMatchObject({ splits: 0, attempts: 2 });
  });

  test('an error that is not about records fails the whole batch', async () => {
    const all = await benchWithOpenGate();
    const { sends, request } = await inFlight(all, 'a', 'b');
    request.refuse('POLICY_VIOLATION');
    await all.runtime.settle();
    const error = { code: 'REFUSED', deliveryStatus: 'not-stored', attempts: 1, cause: { errorCode: 44 } };
    expect(sends).toMatchObject([{ error }, { error }]);
    expect(String(sends[0]!.error)).toMatch(/POLICY_VIOLATION.*payments-0/);
    expect(String(sends[0]!.error)).not.toMatch(/timestamp|Create the topic/);
    expect(all.events).toMatchObject([
      { type: 'resolving', topic: 'payments', partition: 0, trigger: 'refused' },
      { type: 'epoch-bumped', epoch: 1, trigger: 'refused' },
    ]);
    expect(all.producer.stats()).toMatchObject({ resolutions: 1, epochBumps: 1, dataLossSuspected: 0 });
  });

  test('INVALID_TIMESTAMP gives the record’s time and the topic’s setting', async () => {
    const all = await benchWithOpenGate();
    const sent = send(all, 'a', { timestamp: Date.UTC(2030, 0, 1) });
    (await nextRequest(all)).refuse('INVALID_TIMESTAMP');
    await all.runtime.settle();
    expect(String(sent.error)).toMatch(/2030-01-01T00:00:00.*message\.timestamp\.after\.max\.ms.*this host's clock/);
  });

  test.each(contentErrors)(
    'after a lost response, %s does not split the batch, since it may be stored whole',
    async (errorName) => {
      const all = await bench();
      const { sends, request } = await inFlight(all, 'a', 'b');
      request.lose();
      (await nextRequest(all)).refuse(errorName);
      await all.runtime.advance(1_000);
      expect(all.transport.take()).toEqual([]);
      expect(sends).toMatchObject(Array(2).fill({ error: { deliveryStatus: 'unknown' } }));
      expect(all.events[0]).toMatchObject({ type: 'resolving', trigger: 'refused' });
      expect((await inFlight(all, 'c')).request.batch).toMatchObject({ epoch: 1, baseSequence: 0 });
    },
  );

  test.each(contentErrors)('without idempotence, %s does not revive a batch that has timed out', async (errorName) => {
    const all = await bench({ ...shortTimeouts, idempotence: false });
    const { request } = await inFlight(all, 'a', 'b');
    await all.runtime.advance(900);
    request.refuse(errorName);
    await all.runtime.settle();
    expect((await inFlight(all, 'c')).request.batch.values).toEqual(['c']);
    expect(all.producer.stats()).toMatchObject({ state: 'ready', splits: 0 });
  });

  test.each(contentErrors)('%s for a batch that has timed out neither splits nor resends it', async (errorName) => {
    const all = await bench(shortTimeouts);
    const { request } = await inFlight(all, 'a', 'b');
    await all.runtime.advance(900);
    request.refuse(errorName);
    await all.runtime.settle();
    expect((await inFlight(all, 'c')).request.batch).toMatchObject({ epoch: 1, baseSequence: 0, values: ['c'] });
    expect(all.producer.stats()).toMatchObject({ state: 'ready', splits: 0, recordsUnknown: 2, recordsNotStored: 0 });
  });

  test.each(contentErrors)(
    '%s does not split a batch that a later acknowledgement has proved stored',
    async (errorName) => {
      const all = await benchWithOpenGate();
      const first = await inFlight(all, 'a', 'b');
      (await inFlight(all, 'c')).request.respond();
      await all.runtime.settle();
      first.request.refuse(errorName);
      await all.runtime.advance(1_000);
      expect(all.transport.take()).toEqual([]);
      expect(first.sends).toMatchObject(Array(2).fill({ value: { offset: -1n } }));
    },
  );

  test.each(contentErrors)('C9: %s during resolution splits the batch only in the new epoch', async (errorName) => {
    const all = await benchWithOpenGate();
    const first = await inFlight(all, 'a');
    const second = await inFlight(all, 'b', 'c');
    first.request.refuse('POLICY_VIOLATION');
    second.request.refuse(errorName);
    expect((await nextRequest(all)).batch).toMatchObject({ epoch: 1, baseSequence: 0, values: ['b', 'c'] });
  });

  test('the halves of a split batch count against bufferMemory, and keep its delivery timeout', async () => {
    const all = await bench(shortTimeouts);
    const { sends, request } = await inFlight(all, 'a'.repeat(500), 'b'.repeat(500));
    await all.runtime.advance(400);
    request.refuse('MESSAGE_TOO_LARGE');
    await all.runtime.advance(499);
    expect(all.producer.stats().bufferUsedBytes).toBeGreaterThan(1_000);
    expect(sends).toStrictEqual([{}, {}]);
    await all.runtime.advance(1);
    expect(sends).toMatchObject(['unknown', 'not-stored'].map((deliveryStatus) => ({ error: { deliveryStatus } })));
  });

  test('a single record that the broker finds too large fails with the topic’s setting in its error', async () => {
    const all = await bench();
    const { sends, request } = await inFlight(all, 'a');
    request.refuse('MESSAGE_TOO_LARGE');
    await all.runtime.settle();
    expect(String(sends[0]!.error)).toMatch(/a record of \d+ bytes.*MESSAGE_TOO_LARGE.*max\.message\.bytes/);
  });
});

describe('C9: a failed batch that is resent to learn whether an earlier one is stored', () => {
  /** The broker has rejected the probe of batch `a`, so the failed batch behind it is in flight as the next probe. */
  async function withFailedProbe() {
    const all = await benchWithOpenGate();
    const first = await inFlight(all, 'a');
    const second = await inFlight(all, 'b', 'c');
    first.request.refuse('NOT_ENOUGH_REPLICAS');
    second.request.refuse('UNKNOWN_SERVER_ERROR');
    (await nextRequest(all)).refuse('OUT_OF_ORDER_SEQUENCE_NUMBER');
    return { ...all, probe: await nextRequest(all) };
  }

  test.each([...contentErrors, 'POLICY_VIOLATION'] as const)(
    'after %s, the earlier batch moves to a new epoch',
    async (errorName) => {
      const all = await withFailedProbe();
      all.probe.refuse(errorName);
      expect((await nextRequest(all)).batch).toMatchObject({ epoch: 1, baseSequence: 0, values: ['a'] });
    },
  );

  test('after an inconclusive error, it is sent again', async () => {
    const all = await withFailedProbe();
    all.probe.refuse('UNKNOWN_SERVER_ERROR');
    expect((await nextRequest(all)).batch).toMatchObject({ epoch: 0, values: ['b', 'c'] });
  });
});

describe('C9: batches that cannot be carried into a new epoch', () => {
  test("a batch that a broker may have stored before REQUEST_TIMED_OUT fails as 'unknown', and is not renumbered", async () => {
    const all = await benchWithOpenGate();
    const { sends, request } = await inFlight(all, 'a');
    request.refuse('REQUEST_TIMED_OUT');
    all.transport.onProduce = (retry) => retry.refuse('OUT_OF_ORDER_SEQUENCE_NUMBER');
    await all.runtime.advance(2_000);
    expect(sends[0]!.error).toMatchObject({ code: 'UNCERTAIN', deliveryStatus: 'unknown' });
    expect(all.transport.take().map(({ batch }) => batch.epoch)).toEqual([0, 0]);
  });

  test("a batch that may still arrive under the old epoch fails as 'unknown', and is not renumbered", async () => {
    const all = await benchWithOpenGate();
    const first = await inFlight(all, 'a');
    const second = await inFlight(all, 'b');
    first.request.refuse('POLICY_VIOLATION');
    second.request.lose();
    (await nextRequest(all)).refuse('OUT_OF_ORDER_SEQUENCE_NUMBER');
    await all.runtime.advance(2_000);
    expect(second.sends[0]!.error).toMatchObject({ code: 'UNCERTAIN', deliveryStatus: 'unknown', partition: 0 });
    expect(String(second.sends[0]!.error)).toContain('may have been written');
    expect(all.transport.take()).toEqual([]);
  });

  test('a batch that a later one has overtaken on a truncated log fails as OVERTAKEN, and is not stored out of order', async () => {
    const all = await benchWithOpenGate();
    const first = await inFlight(all, 'a');
    const second = await inFlight(all, 'b');
    first.request.refuse('NOT_ENOUGH_REPLICAS');
    second.request.respond({ baseOffset: 0n });
    all.transport.onProduce = (request) => request.refuse('OUT_OF_ORDER_SEQUENCE_NUMBER');
    await all.runtime.advance(2_000);
    expect(first.sends[0]!.error).toMatchObject({ code: 'OVERTAKEN', deliveryStatus: 'not-stored' });
    expect(String(first.sends[0]!.error)).toMatch(/unclean leader election.*out of order/);
    expect(all.events).toContainEqual({
      type: 'data-loss-suspected',
      topic: 'payments',
      partition: 0,
      trigger: 'offset-went-back',
    });
  });

  test.each(['OUT_OF_ORDER_SEQUENCE_NUMBER', 'UNKNOWN_PRODUCER_ID'] as const)(
    'a broker that answers every batch with %s does not make the producer use up epochs without a backoff',
    async (errorName) => {
      const all = await benchWithOpenGate();
      all.transport.onProduce = (request) => {
        if (request.batch.epoch < 5) request.refuse(errorName);
      };
      send(all, 'a');
      await all.runtime.advance(200);
      expect(all.producer.stats()).toMatchObject({ epochBumps: 2, dataLossSuspected: 1 });
    },
  );
});

describe('C11: responses that end a record or the producer', () => {
  test.each([
    ['TOPIC_AUTHORIZATION_FAILED', 'WRITE on the topic'],
    ['CLUSTER_AUTHORIZATION_FAILED', 'IDEMPOTENT_WRITE on the cluster'],
    ['TRANSACTIONAL_ID_AUTHORIZATION_FAILED', 'WRITE and DESCRIBE on the transactional ID'],
  ] as const)('after %s, the record’s error names the missing permission, %s', async (errorName, permission) => {
    const all = await bench();
    const { sends, request } = await inFlight(all, 'a');
    request.refuse(errorName);
    await all.runtime.settle();
    expect(String(sends[0]!.error)).toMatch(new RegExp(`payments-0.*${permission}`));
  });

  test('a fenced producer’s records fail with PRODUCER_FENCED, and the error names its producer ID', async () => {
    const all = await bench();
    const { sends, request } = await inFlight(all, 'a');
    request.refuse('PRODUCER_FENCED');
    await all.runtime.settle();
    expect(sends[0]!.error).toMatchObject({ code: 'PRODUCER_FENCED', message: expect.stringContaining('5001') });
  });

  test.each([
    ['NONE', 0n, 123],
    ['DUPLICATE_SEQUENCE_NUMBER', -1n, 7],
  ] as const)('after %s, the record has the offset %s and the timestamp %i', async (errorName, offset, timestamp) => {
    const all = await bench();
    const sent = send(all, 'a', { timestamp: 7 });
    (await nextRequest(all)).refuse(errorName, { baseOffset: 0n, logAppendTimeMs: 123 });
    await all.runtime.settle();
    expect(sent.value).toMatchObject({ offset, timestamp });
  });

  test('a log that keeps losing records causes one warning a minute, which identifies the partition', async () => {
    const { logger, warnings } = warningLog();
    const all = await benchWithOpenGate({ logger });
    const counts = [];
    for (const waitMs of [0, 30_000, 30_000]) {
      await all.runtime.advance(waitMs);
      (await inFlight(all, 'a')).request.respond({ baseOffset: 0n });
      await all.runtime.settle();
      counts.push(warnings.length);
    }
    expect(counts).toEqual([1, 1, 2]);
    expect(warnings[0]).toMatchObject({ code: 'SENDONCE_DATA_LOSS_SUSPECTED', topic: 'payments', partition: 0 });
  });
});

describe('C11: unknown-topic responses', () => {
  async function refuseTimes(all: Bench, times: number): Promise<void> {
    for (let count = 0; count < times; count++) (await nextRequest(all)).refuse('UNKNOWN_TOPIC_OR_PARTITION');
    await all.runtime.settle();
  }

  test('the count starts again after an acknowledgement, and after a batch has failed', async () => {
    const all = await benchWithOpenGate();
    for (const isAcknowledged of [true, false, true]) {
      const sent = send(all, 'a');
      await refuseTimes(all, unknownTopicLimit - 1);
      expect(sent).toStrictEqual({});
      if (isAcknowledged) (await nextRequest(all)).respond();
      else {
        await refuseTimes(all, 1);
        expect(sent.error).toMatchObject({
          code: 'UNKNOWN_TOPIC',
          message: expect.stringContaining('Create the topic'),
        });
      }
      await all.runtime.settle();
    }
  });

  test.each([
    ['maybe', 'keeps waiting, since the broker may be restarting', {}],
    ['no', 'fails', { error: expect.objectContaining({ code: 'UNKNOWN_TOPIC' }) }],
  ] as const)("after a request that failed with sent: '%s', the record %s", async (sent, _, outcome) => {
    const all = await benchWithOpenGate();
    const { sends, request } = await inFlight(all, 'a');
    request.lose(sent);
    await refuseTimes(all, unknownTopicLimit);
    expect(sends[0]).toStrictEqual(outcome);
  });
});

describe('the backoff before a retry', () => {
  async function pausesOf(all: Bench, count: number): Promise<number[]> {
    let { request } = await inFlight(all, 'a');
    const pauses = [];
    while (pauses.length < count) {
      const failedAtMs = all.runtime.monotonicMs();
      request.refuse('NOT_ENOUGH_REPLICAS');
      request = await nextRequest(all);
      pauses.push(2 ** Math.round(Math.log2((all.runtime.monotonicMs() - failedAtMs) / 100)) * 100);
    }
    request.respond();
    await all.runtime.settle();
    return pauses;
  }

  test('doubles with each failure, and starts again after an acknowledgement', async () => {
    const all = await bench();
    expect(await pausesOf(all, 3)).toEqual([100, 200, 400]);
    expect(await pausesOf(all, 1)).toEqual([100]);
  });

  test('counts batches that fail together as one failure', async () => {
    const all = await benchWithOpenGate();
    const requests = [await inFlight(all, 'a'), await inFlight(all, 'b'), await inFlight(all, 'c')];
    for (const { request } of requests) request.lose();
    const stored = acknowledgeAll(all);
    await all.runtime.advance(120);
    expect(stored).toEqual(['a', 'b', 'c']);
  });

  test('is the short pause for transaction markers after CONCURRENT_TRANSACTIONS', async () => {
    const all = await bench();
    (await inFlight(all, 'a')).request.refuse('CONCURRENT_TRANSACTIONS');
    await nextRequest(all);
    expect(all.runtime.monotonicMs()).toBe(markersPauseMs);
  });

  test.each([
    ['no broker', { brokerId: -1, leaderEpoch: 1 }],
    ['the known leader epoch', { brokerId: 2, leaderEpoch: 0 }],
  ])('is kept, and metadata is requested, if the response’s leader hint names %s', async (_, currentLeader) => {
    const all = await bench();
    (await inFlight(all, 'a')).request.refuse('NOT_LEADER_OR_FOLLOWER', { currentLeader });
    expect((await nextRequest(all)).brokerId).toBe(1);
    await all.runtime.advance(100);
    expect(all.transport.metadataRequests).toHaveLength(2);
    expect(all.events).toEqual([]);
  });

  test('is skipped if the hint names a new leader, which may be broker 0', async () => {
    const all = await bench();
    (await inFlight(all, 'a')).request.refuse('NOT_LEADER_OR_FOLLOWER', {
      currentLeader: { brokerId: 0, leaderEpoch: 1 },
    });
    await all.runtime.settle();
    expect(all.transport.only().brokerId).toBe(0);
    expect(all.events).toEqual([
      { type: 'leader-changed', topic: 'payments', partition: 0, brokerId: 0, leaderEpoch: 1 },
    ]);
  });
});

describe('a leader that may have been replaced without knowing it', () => {
  test.each([
    ['is silent', [1, 2], 1],
    ['lacks replicas', [1, 2], 1],
    ['lacks replicas', [1], 0],
  ])(
    'when it %s, with the brokers %j, the producer requests metadata %i times in 19 s',
    async (fault, brokerIds, count) => {
      const all = await benchWithOpenGate({}, Object.assign(new ScriptedTransport(), { brokerIds }));
      if (fault !== 'is silent') all.transport.onProduce = (request) => request.refuse('NOT_ENOUGH_REPLICAS');
      all.transport.metadataRequests = [];
      send(all, 'a');
      await all.runtime.advance(9_999);
      expect(all.transport.metadataRequests).toEqual([]);
      await all.runtime.advance(9_000);
      expect(all.transport.metadataRequests).toHaveLength(count);
    },
  );

  test('one failure causes no metadata request, however old the metadata is', async () => {
    const all = await benchWithOpenGate({}, Object.assign(new ScriptedTransport(), { brokerIds: [1, 2] }));
    await all.runtime.advance(20_000);
    (await inFlight(all, 'a')).request.refuse('NOT_ENOUGH_REPLICAS');
    await all.runtime.advance(1_000);
    expect(all.transport.metadataRequests).toHaveLength(1);
  });
});

test('hooks and stats() report each attempt of a batch, and its outcome', async () => {
  const attempts: AttemptOutcome[] = [];
  const batches: BatchOutcome[] = [];
  const all = await bench({
    hooks: {
      onAttemptEnded: (_, outcome) => void attempts.push(outcome),
      onBatchSettled: (_, outcome) => void batches.push(outcome),
    },
  });
  (await inFlight(all, 'a', 'b')).request.lose();
  (await nextRequest(all)).refuse('NOT_ENOUGH_REPLICAS');
  (await nextRequest(all)).respond({ baseOffset: 7n });
  await all.runtime.settle();
  (await inFlight(all, 'c')).request.refuse('POLICY_VIOLATION');
  await all.runtime.settle();
  expect(attempts.slice(0, 3)).toMatchObject([
    { action: 'lost', baseOffset: -1n, error: { sent: 'maybe' } },
    { action: 'retry', errorName: 'NOT_ENOUGH_REPLICAS', error: { errorCode: 19 } },
    { action: 'stored', baseOffset: 7n, errorName: null, error: null },
  ]);
  (await inFlight(all, 'd')).request.respond();
  await all.runtime.settle();
  expect(batches).toMatchObject([
    { deliveryStatus: 'stored', attempts: 3, baseOffset: 7n },
    { deliveryStatus: 'not-stored', attempts: 1, baseOffset: -1n },
    { deliveryStatus: 'stored', attempts: 1 },
  ]);
  expect(all.producer.stats()).toMatchObject({
    requests: 5,
    attempts: 5,
    retries: 2,
    attemptsLost: 1,
    responses: { stored: 2, retry: 1, refused: 1 },
    recordsAcknowledged: 3,
    recordsNotStored: 1,
    recordsUnknown: 0,
    unhandledFailures: 0,
  });
  expect(all.events.map(({ type }) => type)).not.toContain('unheard-failures');
});
