import type { EachMessagePayload } from 'kafkajs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import type { KeyGroup } from '../job/batch-plan.ts';
import { memoryStore } from '../memory/memory-store.ts';
import type { Outcome } from '../model/outcome.ts';
import type { LeaseStore } from '../model/store.ts';
import type { DeduplicatorOptions } from '../options.ts';
import { hold } from '../testing/fixture.ts';
import { messageOf, type TestMessage } from '../testing/messages.ts';
import { claimOf } from './lease-operations.ts';
import { UnmarkedKeys } from './unmarked-keys.ts';

const leaseMs = 60_000;
const at = { topic: 'payments', partition: 0 };
const statusesOf = (outcomes: readonly Outcome[]): string[] => outcomes.map(({ status }) => status);
const keyOf = ({ headers }: TestMessage): string => String(headers['idempotency-key']);
const batchOf = (keys: string): TestMessage[] =>
  [...keys].map((key) => messageOf(key, { offset: BigInt(key.charCodeAt(0)) }));

/** A deduplicator whose store can fail to mark keys, and a rival whose requests always reach the same store. */
function setUp(options: Partial<DeduplicatorOptions<LeaseStore>> = {}) {
  const state = { nowMs: 0, lost: null as 'request' | 'response' | 'silently' | null };
  let keys = memoryStore({ clock: () => state.nowMs });
  const direct: LeaseStore = {
    kind: 'lease',
    name: 'test',
    open: () => keys.open(),
    claim: (...request) => keys.claim(...request),
    renew: (...request) => keys.renew(...request),
    complete: (...request) => keys.complete(...request),
    release: (...request) => keys.release(...request),
  };
  const complete: LeaseStore['complete'] = async (...request) => {
    if (state.lost === null) return keys.complete(...request);
    if (state.lost === 'silently') return new Promise(() => {});
    if (state.lost === 'response') await keys.complete(...request);
    throw new Error('connection reset');
  };
  const [effects, logged, reported]: [string[], string[], string[]] = [[], [], []];
  // With this `storeTimeoutMs`, a failed request to mark an event as done is not retried within the call.
  const common = { namespace: 'n', leaseMs, waitMs: 1, storeTimeoutMs: 100, ...options };
  const dedup = createDeduplicator({
    ...common,
    store: { ...direct, complete },
    logger: { warn: (message) => logged.push(message) },
    hooks: { onOutcome: ({ status }) => reported.push(status) },
  });
  const effect = (message: TestMessage): string => {
    effects.push(keyOf(message));
    return `sent ${keyOf(message)}`;
  };
  return {
    state,
    dedup,
    rival: createDeduplicator({ ...common, store: direct }),
    effects,
    logged,
    reported,
    effect,
    effectOfEach: (messages: readonly TestMessage[]): string[] => messages.map(effect),
    flush(): void {
      keys = memoryStore({ clock: () => state.nowMs });
    },
    async duringOutage<T>(work: () => Promise<T>, lost: 'request' | 'response' = 'request'): Promise<T> {
      state.lost = lost;
      return work().finally(() => (state.lost = null));
    },
  };
}

describe('retrying a handled event that the store failed to mark as done', () => {
  const processed = { status: 'processed', result: 'sent a', attempt: 1 };

  it.each([
    ['the lease has not expired', 'request', 0],
    ['the lease has expired', 'request', 2 * leaseMs],
    ['only the store’s response was lost', 'response', 0],
  ] as const)(
    'D4: when %s, process() reports the event as processed without rerunning the handler',
    async (_, lost, laterMs) => {
      const { state, dedup, rival, effect, effects, reported, logged, duringOutage } = setUp({ keepResult: true });
      for (let tries = 0; tries < 2; tries++) {
        const outcome = await duringOutage(() => dedup.process(messageOf('a'), effect), lost);
        expect(outcome).toMatchObject({ status: 'failed', reason: 'store', error: { commit: 'unknown' } });
      }
      state.nowMs += laterMs;
      expect(await dedup.process(messageOf('a'), effect)).toMatchObject(processed);
      expect(await rival.process(messageOf('a'), effect)).toMatchObject({ first: { result: 'sent a' } });
      await dedup.process(messageOf('a'), effect);
      expect(effects).toEqual(['a']);
      expect(reported).toEqual(['failed', 'failed', 'processed', 'duplicate']);
      expect(logged).toEqual([]);
    },
  );

  it('D4: if the store has lost the claim, process() warns and marks the event as done without rerunning the handler', async () => {
    const { dedup, rival, effect, effects, logged, flush, duringOutage } = setUp();
    await duringOutage(() => dedup.process(messageOf('a'), effect));
    flush();
    expect(await dedup.process(messageOf('a'), effect)).toMatchObject(processed);
    expect(await rival.process(messageOf('a'), effect)).toMatchObject({ status: 'duplicate' });
    expect(effects).toEqual(['a']);
    expect(logged).toEqual([expect.stringContaining('the store lost a claim')]);
  });

  it.each([
    ['succeeds', () => {}, 'duplicate'],
    ['fails', () => Promise.reject(new Error('no')), 'processed'],
  ])(
    'D4: process() does not rerun the handler when another consumer takes the claim over and then %s',
    async (_, end, status) => {
      const { state, dedup, rival, effect, effects, duringOutage } = setUp();
      await duringOutage(() => dedup.process(messageOf('a'), effect));
      state.nowMs += 2 * leaseMs;
      const finish = await hold(rival, 'a', end);
      expect(await dedup.process(messageOf('a'), effect)).toMatchObject({ status: 'in-progress' });
      await finish();
      expect(await dedup.process(messageOf('a'), effect)).toMatchObject({ status });
      expect(effects).toEqual(['a']);
    },
  );

  it('D4: processBatch() waits while another consumer holds the claim and, when that consumer fails, marks the event as done without rerunning the handler', async () => {
    const { state, dedup, rival, effect, effects, duringOutage } = setUp({ waitMs: 60_000 });
    await duringOutage(() => dedup.process(messageOf('a'), effect));
    state.nowMs += 2 * leaseMs;
    const finish = await hold(rival, 'a', () => Promise.reject(new Error('no')));
    // The other partition's message runs once the retry has found its own key held.
    const outcomes = await dedup.processBatch([messageOf('a'), messageOf('b', { partition: 1 })], async (messages) => {
      await finish();
      return messages.map(effect);
    });
    expect(outcomes).toMatchObject([{ status: 'processed', result: 'sent a' }, { status: 'processed' }]);
    expect(await rival.process(messageOf('a'), effect)).toMatchObject({ status: 'duplicate' });
    expect(effects).toEqual(['a', 'b']);
  });

  it('D4: process() does not rerun the handler if the first attempt lost its lease to another consumer, which then failed', async () => {
    const { state, dedup, rival, effect, effects } = setUp();
    const finishOwn = await hold(dedup, 'a', () => effect(messageOf('a')));
    state.nowMs += 2 * leaseMs;
    const finishRival = await hold(rival, 'a', () => Promise.reject(new Error('no')));
    expect(await finishOwn()).toMatchObject({ status: 'failed', reason: 'lease-lost' });
    await finishRival();
    expect(await dedup.process(messageOf('a'), effect)).toMatchObject(processed);
    expect(effects).toEqual(['a']);
  });

  it('with legacyKeys: true, process() marks the idempotency key as done after an outage, and leaves no legacy name held', async () => {
    const { state, dedup, effect, effects, duringOutage, rival } = setUp({ legacyKeys: true });
    await duringOutage(() => dedup.process(messageOf('a'), effect));
    expect(await dedup.process(messageOf('a'), effect)).toMatchObject(processed);
    // A legacy name that was left held would make this message wait.
    expect(await rival.process(messageOf('a'), effect)).toMatchObject({ status: 'duplicate' });
    expect([effects, state.nowMs]).toEqual([['a'], 0]);
  });

  it('if the handler’s result contained a function, process() reports a duplicate and does not rerun the handler', async () => {
    const { dedup, effect, effects, duringOutage } = setUp();
    const handler = (message: TestMessage) => ({ text: effect(message), close() {} });
    await duringOutage(() => dedup.process(messageOf('a'), handler));
    expect(await dedup.process(messageOf('a'), handler)).toMatchObject({ status: 'duplicate' });
    expect(effects).toEqual(['a']);
  });

  it('the eachMessage adapter does not rerun the handler when KafkaJS redelivers the event', async () => {
    const { dedup, effects, duringOutage } = setUp();
    const eachMessage = dedup.eachMessage(() => effects.push('a'));
    const deliver = () => {
      const message = { ...messageOf('a'), key: null, offset: '0' };
      return eachMessage({ ...at, message, heartbeat: async () => {} } as unknown as EachMessagePayload);
    };
    await expect(duringOutage(deliver)).rejects.toThrow('could not be marked as done');
    await deliver();
    expect(effects).toEqual(['a']);
  });
});

describe('retrying a batch whose handled events could not be marked as done in the store', () => {
  it('D5: the handler receives only events that it has not handled yet, even when the retries group the events into different batches', async () => {
    const { dedup, effect, effectOfEach, effects, duringOutage } = setUp();
    await duringOutage(() => dedup.processBatch(batchOf('abcd'), effectOfEach));
    await duringOutage(() => dedup.processBatch(batchOf('ab'), effectOfEach));
    expect(await dedup.process(batchOf('a')[0]!, effect)).toMatchObject({ status: 'processed', result: 'sent a' });
    const outcomes = await dedup.processBatch(batchOf('abxdcdy'), effectOfEach);
    expect(outcomes.map((outcome) => (outcome.status === 'processed' ? outcome.result : outcome.status))).toEqual([
      'duplicate',
      'sent b',
      'sent x',
      'sent d',
      'sent c',
      'duplicate',
      'sent y',
    ]);
    expect(effects.join('')).toBe('abcdxy');
  });

  it('D7: when the handler threw partway through the batch, the retry gives it only the events that it had not passed to markDone()', async () => {
    const { dedup, effect, effectOfEach, effects, duringOutage } = setUp({ keepResult: true });
    await duringOutage(() =>
      dedup.processBatch(batchOf('abc'), async (messages, { markDone }) => {
        for (const message of messages.slice(0, 2)) await markDone(message, effect(message));
        throw new Error('no');
      }),
    );
    const outcomes = await dedup.processBatch(batchOf('abc'), effectOfEach);
    expect(outcomes).toMatchObject([{ result: 'sent a' }, { result: 'sent b' }, { result: 'sent c', attempt: 2 }]);
    expect(effects.join('')).toBe('abc');
  });

  it('a handler that returned the wrong number of results is not run again', async () => {
    const { dedup, effectOfEach, effects, duringOutage } = setUp();
    const handler = (messages: readonly TestMessage[]) => effectOfEach(messages).slice(1);
    await duringOutage(() => dedup.processBatch(batchOf('ab'), handler));
    expect(statusesOf(await dedup.processBatch(batchOf('ab'), handler))).toEqual(['duplicate', 'duplicate']);
    expect(effects.join('')).toBe('ab');
  });
});

describe('after the store failed to mark a handled event as done', () => {
  const first = { ...at, topicId: 'old', token: {} };
  const others = [
    ['a copy of the event at another offset', messageOf('a', { offset: 7n }), first, 'duplicate'],
    [
      'an event with the same idempotency key but another payload',
      messageOf('a', { value: 'other' }),
      first,
      'conflict',
    ],
    ['the same record read again after a seek', messageOf('a'), { ...first, token: {} }, 'duplicate'],
    ['a copy of the event in a recreated topic', messageOf('a'), { ...first, topicId: 'new' }, 'duplicate'],
  ] as const;

  it.each(others)('D2: process() skips the handler for %s', async (_, message, where, status) => {
    const { dedup, effect, effects, duringOutage } = setUp();
    await duringOutage(() => dedup.process(messageOf('a'), effect, first));
    expect(await dedup.process(message, effect, where)).toMatchObject({ status, first: { source: { offset: 0n } } });
    expect(effects).toEqual(['a']);
  });

  it.each(others)(
    'D2: if the store has since lost all its data, process() runs the handler for %s',
    async (_, message, where) => {
      const { dedup, effect, effects, flush, duringOutage } = setUp();
      await duringOutage(() => dedup.process(messageOf('a'), effect, first));
      flush();
      expect(await dedup.process(message, effect, where)).toMatchObject({ status: 'processed' });
      expect(effects).toEqual(['a', 'a']);
    },
  );
});

describe('the in-memory list of handled events that could not be marked as done in the store', () => {
  const lease = { state: 'leased', fence: 1, attempt: 1, claimedAtMs: 0, takeover: false } as const;
  const groupOf = (key: string) =>
    ({ key: Buffer.from(key), fingerprint: null, source: { ...at, offset: 0n } }) as KeyGroup<unknown>;
  const add = (keys: UnmarkedKeys, key: string, value: unknown, result: string | null = null) =>
    keys.add(claimOf(groupOf(key), lease, { result, settled: null }), undefined, { value });
  const stateOf = (keys: UnmarkedKeys, key: string): string => {
    const found = keys.find(groupOf(key), undefined);
    return found === null ? 'forgotten' : found.returned === null && found.result === null ? 'key only' : 'whole';
  };

  it('forgets the oldest events when it has more than maxKeys', () => {
    const keys = new UnmarkedKeys(60_000, { maxKeys: 2, maxResultBytes: 1_000 });
    for (const key of 'abc') add(keys, key, undefined);
    expect([...'abc'].map((key) => stateOf(keys, key))).toEqual(['forgotten', 'whole', 'whole']);
  });

  it('stays within maxResultBytes by dropping old or oversized handler results, but keeps every idempotency key', () => {
    const keys = new UnmarkedKeys(60_000, { maxKeys: 10, maxResultBytes: 1_000 });
    add(keys, 'a', undefined);
    add(keys, 'b', 1, 'x'.repeat(300));
    add(keys, 'c', { body: Buffer.alloc(600) });
    add(keys, 'd', Buffer.alloc(2_000));
    expect([...'abcd'].map((key) => stateOf(keys, key))).toEqual(['whole', 'key only', 'whole', 'key only']);
  });

  it('forgets an event that has not been retried for retentionMs', () => {
    vi.useFakeTimers({ toFake: ['performance'] });
    onTestFinished(() => void vi.useRealTimers());
    const keys = new UnmarkedKeys(1_000);
    for (const key of 'ab') add(keys, key, undefined);
    vi.advanceTimersByTime(600);
    stateOf(keys, 'a');
    vi.advanceTimersByTime(600);
    expect([...'ab'].map((key) => stateOf(keys, key))).toEqual(['whole', 'forgotten']);
  });
});

it('D4: when a batch handler returns early because of a store outage, the retry skips only the events that the handler passed to markDone()', async () => {
  const { dedup, effect, effectOfEach, effects, flush, duringOutage } = setUp({ leaseMs: 300 });
  await duringOutage(() =>
    dedup.processBatch(batchOf('abc'), async ([first], { signal, markDone }) => {
      effect(first!);
      await markDone(first!).catch(() => {});
      flush();
      await vi.waitUntil(() => signal.aborted, 30_000);
    }),
  );
  expect(statusesOf(await dedup.processBatch(batchOf('abc'), effectOfEach))).toEqual(Array(3).fill('processed'));
  expect(effects).toEqual(['a', 'b', 'c']);
});

describe('the last try to mark handled events as done', () => {
  async function afterOutage() {
    const fixture = setUp({ keepResult: true });
    await fixture.duringOutage(() => fixture.dedup.processBatch(batchOf('ab'), fixture.effectOfEach, { at }));
    fixture.state.nowMs += 2 * leaseMs;
    return fixture;
  }

  it.each(['close', 'releaseNext'] as const)('D4: after %s(), the next owner repeats no effect', async (end) => {
    const { dedup, rival, effectOfEach, effects } = await afterOutage();
    await dedup[end]!(at);
    expect(await rival.processBatch(batchOf('ab'), effectOfEach)).toMatchObject([
      { status: 'duplicate', first: { result: 'sent a' } },
      { status: 'duplicate', first: { result: 'sent b' } },
    ]);
    expect(effects).toEqual(['a', 'b']);
  });

  it('leaves the events of other partitions to their retries', async () => {
    const { dedup, effectOfEach } = await afterOutage();
    await dedup.releaseNext!({ ...at, partition: 1 });
    await dedup.process(messageOf('c'), () => {});
    expect(statusesOf(await dedup.processBatch(batchOf('ab'), effectOfEach, { at }))).toEqual([
      'processed',
      'processed',
    ]);
  });

  it('still remembers the events if the store is down when their partition is given up', async () => {
    const { dedup, effectOfEach, effects, duringOutage } = await afterOutage();
    await duringOutage(() => dedup.releaseNext!(at));
    await dedup.processBatch(batchOf('ab'), effectOfEach, { at: { ...at, token: {} } });
    expect(effects).toEqual(['a', 'b']);
  });

  it('delays no rebalance, and close() by one storeTimeoutMs, if the store is silent', async () => {
    const { dedup, state } = await afterOutage();
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    state.lost = 'silently';
    await dedup.releaseNext!(at);
    const onClosed = vi.fn();
    void dedup
      .close()
      .then(() => dedup.close())
      .then(onClosed);
    await vi.advanceTimersByTimeAsync(90);
    expect(onClosed).not.toHaveBeenCalled();
    await vi.advanceTimersByTimeAsync(30);
    expect(onClosed).toHaveBeenCalled();
  });

  it('delays close() by only a second if storeTimeoutMs is longer, and leaves no timer', async () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const { dedup, state, effectOfEach } = setUp({ storeTimeoutMs: 30_000 });
    state.lost = 'silently';
    await Promise.all([dedup.processBatch(batchOf('ab'), effectOfEach, { at }), vi.advanceTimersByTimeAsync(120_000)]);
    const onClosed = vi.fn();
    void dedup.close().then(onClosed);
    await vi.advanceTimersByTimeAsync(900);
    expect(onClosed).not.toHaveBeenCalled();
    await vi.advanceTimersByTimeAsync(200);
    expect([onClosed.mock.calls.length, vi.getTimerCount()]).toEqual([1, 0]);
  });

  it('D4: does not mark a key that another consumer has taken over', async () => {
    const { dedup, rival } = await afterOutage();
    const outcome = await rival.process(batchOf('a')[0]!, () => dedup.close().then(() => 'rival'));
    expect(outcome.status).toBe('processed');
    expect(await rival.processBatch(batchOf('ab'), () => {})).toMatchObject([
      { first: { result: 'rival' } },
      { first: { result: 'sent b' } },
    ]);
  });

  it('does not bring back a key that an operator has deleted', async () => {
    const { dedup, rival, flush } = await afterOutage();
    flush();
    await dedup.close();
    expect(statusesOf(await rival.processBatch(batchOf('ab'), () => {}))).toEqual(['processed', 'processed']);
  });
});
