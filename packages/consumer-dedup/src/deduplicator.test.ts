import { Run } from '@sendonce/postgres';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { maxBatchMessages } from './argument-checks.ts';
import { createDeduplicator } from './deduplicator.ts';
import { memoryStore } from './memory/memory-store.ts';
import { ConflictError, DedupConfigError, StoreUnavailableError } from './model/errors.ts';
import type { DedupHooks } from './model/hooks.ts';
import { committable, isCommittable } from './model/outcome.ts';
import type { LeaseStore } from './model/store.ts';
import { latch } from './testing/latch.ts';
import { messageOf } from './testing/messages.ts';

/** A memory store with some of its calls replaced. */
function storeWith(calls: Partial<LeaseStore>): LeaseStore {
  return Object.assign(memoryStore(), calls);
}

describe('events without a usable idempotency key or offset', () => {
  it('D1: an event without an idempotency key fails with MISSING_KEY', async () => {
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n' });
    const outcome = await dedup.process({ value: 'x' }, () => undefined);
    expect(outcome).toMatchObject({ status: 'failed', reason: 'message', key: null, error: { code: 'MISSING_KEY' } });
  });

  it("D1: with onMissingKey: 'use-position', a redelivered record is a duplicate, but the same event at another offset is not", async () => {
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n', onMissingKey: 'use-position' });
    const at = (offset: number) => ({ topic: 't', partition: 0, offset, value: 'x' });
    const statuses = [];
    for (const offset of [1, 1, 2]) statuses.push((await dedup.process(at(offset), () => undefined)).status);
    expect(statuses).toEqual(['processed', 'duplicate', 'processed']);
  });

  it("D1: with onMissingKey: 'use-position', a record at the same offset of a recreated topic is not a duplicate", async () => {
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n', onMissingKey: 'use-position' });
    const statuses = [];
    for (const topicId of ['former', 'present', 'present']) {
      const at = { topic: 't', partition: 0, topicId };
      statuses.push((await dedup.process({ offset: 0, value: 'x' }, () => undefined, at)).status);
    }
    expect(statuses).toEqual(['processed', 'processed', 'duplicate']);
  });

  it('D1: a key function that throws fails only its own event, with the error that it threw', async () => {
    const error = new Error('no id');
    const dedup = createDeduplicator({
      store: memoryStore(),
      namespace: 'n',
      key: ({ value }) => {
        if (value === 'bad') throw error;
        return value;
      },
    });
    const outcomes = await dedup.processBatch([{ value: 'good' }, { value: 'bad' }], () => undefined, {
      at: { topic: 'payments', partition: 0 },
    });
    expect(outcomes).toMatchObject([{ status: 'processed' }, { status: 'failed', reason: 'message', error }]);
  });

  it('an event whose offset is not a number fails with a configuration error', async () => {
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n' });
    const outcome = await dedup.process({ ...messageOf('a'), offset: 'ten' }, () => undefined);
    expect(outcome).toMatchObject({ status: 'failed', reason: 'config' });
  });
});

describe('the fingerprint option', () => {
  it('D2: a resent event with changed content is a duplicate, not a conflict, when the option is false or a function that ignores the change', async () => {
    const blind = createDeduplicator({ store: memoryStore(), namespace: 'n', fingerprint: false });
    await blind.process(messageOf('a', { value: '1' }), () => undefined);
    expect((await blind.process(messageOf('a', { value: '2' }), () => undefined)).status).toBe('duplicate');
    const amounts = createDeduplicator({
      store: memoryStore(),
      namespace: 'n',
      fingerprint: ({ value }) => String(JSON.parse(String(value)).amount),
    });
    const process = (value: string) => amounts.process(messageOf('a', { value }), () => undefined);
    const statuses = [];
    for (const value of ['{"amount":1,"sentAt":1}', '{"amount":1,"sentAt":2}', '{"amount":2,"sentAt":1}']) {
      statuses.push((await process(value)).status);
    }
    expect(statuses).toEqual(['processed', 'duplicate', 'conflict']);
  });
});

describe('D6: when the deduplication store is unavailable', () => {
  it('the event fails after storeTimeoutMs, without running the handler', async () => {
    const store = storeWith({ claim: () => new Promise(() => {}) });
    const dedup = createDeduplicator({ store, namespace: 'n', storeTimeoutMs: 20 });
    let ran = false;
    const outcome = await dedup.process(messageOf('a'), () => {
      ran = true;
    });
    expect(outcome).toMatchObject({ status: 'failed', reason: 'store' });
    expect(ran).toBe(false);
  });

  it('a store that failed to open is opened again for the next event', async () => {
    let tries = 0;
    const store = storeWith({
      open: async () => {
        if (++tries === 1) throw new Error('not yet');
      },
    });
    const dedup = createDeduplicator({ store, namespace: 'n' });
    const outcome = await dedup.process(messageOf('a'), () => undefined);
    expect(outcome).toMatchObject({ status: 'failed', reason: 'store', error: { code: 'STORE_UNAVAILABLE' } });
    expect((await dedup.process(messageOf('a'), () => undefined)).status).toBe('processed');
  });

  it('a failure to release the claim does not hide the handler’s error', async () => {
    const error = new Error('handler');
    const store = storeWith({ release: () => Promise.reject(new Error('store')) });
    const outcome = await createDeduplicator({ store, namespace: 'n' }).process(messageOf('a'), () => {
      throw error;
    });
    expect(outcome).toMatchObject({ status: 'failed', reason: 'handler', error });
  });

  it.each([
    ['an error', () => Promise.reject(new Error('away'))],
    ['a malformed response', async () => undefined as never],
  ])(
    'the deduplicator aborts the handler’s signal with LEASE_LOST if every lease renewal gets %s',
    async (_, renew) => {
      const store = storeWith({ renew });
      const dedup = createDeduplicator({ store, namespace: 'n', leaseMs: 100 });
      const outcome = await dedup.process(messageOf('a'), async (_, { signal }) => {
        await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }));
        return signal.reason.code;
      });
      // No other consumer took the claim over, so the key is still marked as processed.
      expect(outcome).toMatchObject({ status: 'processed', result: 'LEASE_LOST' });
    },
  );
});

describe('handler results', () => {
  it('D7: when a handler’s result cannot be serialised as JSON, the event fails, but a redelivery does not run the handler again', async () => {
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n', keepResult: true });
    for (const [index, result] of [1n, () => undefined, Symbol('s')].entries()) {
      let effects = 0;
      const handler = () => {
        effects++;
        return result;
      };
      const message = messageOf(`key-${index}`);
      expect(await dedup.process(message, handler)).toMatchObject({ status: 'failed', error: { code: 'RESULT' } });
      expect(await dedup.process(message, handler)).toMatchObject({ status: 'duplicate' });
      expect(effects).toBe(1);
    }
  });

  it('a batch handler that returns the wrong number of results fails its events, but a redelivery does not run them again', async () => {
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n' });
    const outcomes = await dedup.processBatch([messageOf('a'), messageOf('b')], () => ['only one']);
    expect(outcomes).toMatchObject([{ error: { code: 'RESULT' } }, { error: { code: 'RESULT' } }]);
    const again = await dedup.processBatch([messageOf('a'), messageOf('b')], () => ['only one']);
    expect(again.map(({ status }) => status)).toEqual(['duplicate', 'duplicate']);
  });
});

describe('invalid arguments are rejected at once, with a typed error', () => {
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n' });

  it.each([null, undefined, 'abc', { length: 1 }])(
    'processBatch rejects %j in place of an array of events',
    async (messages) => {
      await expect(dedup.processBatch(messages as never, () => undefined)).rejects.toThrow(DedupConfigError);
    },
  );

  it('processBatch, eachMessage and eachBatch reject a handler that is not a function', async () => {
    await expect(dedup.processBatch([], null as never)).rejects.toThrow(/handler: must be a function/);
    expect(() => dedup.eachMessage(undefined as never)).toThrow(DedupConfigError);
    expect(() => dedup.eachBatch({} as never)).toThrow(DedupConfigError);
  });

  it.each([
    [{ maxMessages: Number.NaN }, /maxMessages/],
    [{ maxMessages: 0 }, /maxMessages/],
    [{ maxMessages: -1 }, /maxMessages/],
    [{ maxMessages: 1.5 }, /maxMessages/],
    [{ isolate: 'all' }, /isolate/],
    [{ maxMessage: 5 }, /maxMessage: is not an option/],
    [null, /options/],
  ])('eachBatch() throws when given these options: %o', (options, message) => {
    expect(() => dedup.eachBatch(() => undefined, options as never)).toThrow(message);
  });

  it.each(['', ' ', '1.5', 'x'])('an event with the offset %j fails with the code CONFIG', async (offset) => {
    const outcome = await dedup.process({ ...messageOf('a'), offset }, () => undefined);
    expect(outcome).toMatchObject({ status: 'failed', reason: 'config', error: { code: 'CONFIG' } });
  });
});

describe('processBatch', () => {
  it('rejects a batch longer than maxBatchMessages, and an unknown value for the `isolate` option', async () => {
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n' });
    const many = Array.from({ length: maxBatchMessages + 1 }, (_, index) => messageOf(`k${index}`));
    await expect(dedup.processBatch(many, () => undefined)).rejects.toThrow(DedupConfigError);
    await expect(dedup.processBatch([], () => undefined, { isolate: 'all' as 'batch' })).rejects.toThrow(/isolate/);
  });
});

describe('deduplicator hooks', () => {
  const failing: DedupHooks = {
    onOutcome: () => {
      throw new Error('hook');
    },
    onStoreOperation: async () => {
      throw new Error('hook');
    },
  };

  it('an event is still processed when the onOutcome and onStoreOperation hooks throw', async () => {
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n', hooks: failing });
    expect((await dedup.process(messageOf('a'), () => undefined)).status).toBe('processed');
  });

  it('onOutcome is called for each event, and onStoreOperation for each request to the store', async () => {
    const seen: string[] = [];
    const dedup = createDeduplicator({
      store: memoryStore(),
      namespace: 'ledger',
      hooks: {
        onOutcome: ({ namespace, store, status, reason, source, durationMs }) =>
          seen.push(`${namespace} ${store} ${status} ${reason} ${source.offset} ${durationMs >= 0}`),
        onStoreOperation: ({ operation, keys, error }) => seen.push(`${operation} ${keys} ${error}`),
      },
    });
    await dedup.process(messageOf('a', { offset: 7n }), () => undefined);
    await dedup.process(messageOf('b', { offset: 8n }), () => {
      throw new Error('no');
    });
    expect(seen).toEqual([
      'claim 1 null',
      'complete 1 null',
      'ledger memory processed null 7 true',
      'claim 1 null',
      'release 1 null',
      'ledger memory failed handler 8 true',
    ]);
  });
});

describe('D2: deciding whether an event’s offset may be committed', () => {
  it('isCommittable() accepts processed and duplicate outcomes, and committable() throws the error of a failure or a conflict', async () => {
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n' });
    const error = new Error('handler');
    const failed = await dedup.process(messageOf('a'), () => {
      throw error;
    });
    expect(isCommittable(failed)).toBe(false);
    expect(() => committable(failed)).toThrow(error);
    const processed = await dedup.process(messageOf('a'), () => 5);
    expect(committable(processed)).toBe(processed);
    expect(isCommittable(await dedup.process(messageOf('a'), () => 5))).toBe(true);
    const conflict = await dedup.process(messageOf('a', { value: 'other' }), () => 5);
    expect(isCommittable(conflict)).toBe(false);
    expect(() => committable(conflict)).toThrow(ConflictError);
  });
});

it('deduplicator.offsets() rejects with a DedupConfigError when the commitOffsets option is off', async () => {
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n' });
  await expect(dedup.offsets(['t'])).rejects.toThrow(DedupConfigError);
});

it('an unexpected error from the store fails the event with StoreUnavailableError, with that error as its cause', async () => {
  const cause = new TypeError('bug');
  const store = storeWith({ claim: () => Promise.reject(cause) });
  const outcome = await createDeduplicator({ store, namespace: 'n' }).process(messageOf('a'), () => undefined);
  expect(outcome).toMatchObject({ status: 'failed', error: expect.any(StoreUnavailableError) });
  expect((outcome as { error: Error }).error.cause).toBe(cause);
});

it('D4: onLeaseLost is not called when a lease renewal fails only because the events have just been marked as done', async () => {
  const store = memoryStore();
  const renewed = latch();
  const found: (readonly boolean[])[] = [];
  const slow = storeWith({
    claim: (...args) => store.claim(...args),
    release: (...args) => store.release(...args),
    async renew(...args) {
      found.push(await store.renew(...args));
      // The latch opens a turn later, so the renewal's response is handled before `complete` returns.
      setImmediate(renewed.open);
      return found.at(-1)!;
    },
    async complete(...args) {
      const responses = await store.complete(...args);
      await renewed.opened;
      return responses;
    },
  });
  const lost: unknown[] = [];
  const dedup = createDeduplicator({
    store: slow,
    namespace: 'n',
    leaseMs: 1_000,
    hooks: { onLeaseLost: (event) => lost.push(event) },
  });
  const outcomes = await dedup.processBatch([messageOf('a'), messageOf('b')], () => undefined);
  expect(outcomes.map(({ status }) => status)).toEqual(['processed', 'processed']);
  expect(found[0]).toEqual([false, false]);
  expect(lost).toEqual([]);
});

it('D4: onLeaseLost is not called when a lease expires while the store is already marking its event as done', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const store = memoryStore();
  const completing = latch();
  const responded = latch();
  const slow = storeWith({
    claim: (...args) => store.claim(...args),
    renew: () => new Promise(() => undefined),
    async complete(...args) {
      completing.open();
      await responded.opened;
      return store.complete(...args);
    },
  });
  const lost: unknown[] = [];
  const hooks: DedupHooks = { onLeaseLost: (event) => lost.push(event) };
  const dedup = createDeduplicator({ store: slow, namespace: 'n', leaseMs: 1_000, storeTimeoutMs: 60_000, hooks });
  const processing = dedup.process(messageOf('a'), () => undefined);
  await completing.opened;
  await vi.advanceTimersByTimeAsync(2_000);
  responded.open();
  expect((await processing).status).toBe('processed');
  expect(lost).toEqual([]);
});

it.each(['key', 'tenant', 'fingerprint'])(
  'when the `%s` option is an async function, process() reports a configuration error and causes no unhandled rejection',
  async (option) => {
    const read = () => Promise.reject(new Error('not JSON'));
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n', [option]: read });
    const outcome = await dedup.process({ topic: 't', headers: { 'idempotency-key': 'a' } }, () => {});
    expect(outcome).toMatchObject({ status: 'failed', reason: 'config', error: { fields: [option] } });
  },
);

describe('what a handler on a lease store gets only when it asks', () => {
  it('D4: a signal that is first read after the lease was lost has aborted, also in a copy of the context', async () => {
    const lost = Promise.withResolvers<unknown>();
    const store = storeWith({ renew: async () => [false] });
    const dedup = createDeduplicator({ store, namespace: 'n', leaseMs: 300, hooks: { onLeaseLost: lost.resolve } });
    const outcome = await dedup.process(messageOf('a'), async (_, context) => {
      await lost.promise;
      return { ...context };
    });
    expect(outcome).toMatchObject({
      result: { attempt: 1, signal: { aborted: true, reason: { code: 'LEASE_LOST' } } },
    });
  });

  it('a lazy query that the handler returns starts in the handler’s async context', async () => {
    const { isAlwaysNeeded } = Run;
    onTestFinished(() => void Object.assign(Run, { isAlwaysNeeded }));
    Run.isAlwaysNeeded = true;
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n' });
    // biome-ignore lint/suspicious/noThenProperty: an ORM's query is such an object.
    const query = { then: (resolve: (key: unknown) => void) => resolve(Run.currentClaim()?.eventKey) };
    expect(await dedup.process(messageOf('a'), () => query)).toMatchObject({ result: 'a' });
  });
});
