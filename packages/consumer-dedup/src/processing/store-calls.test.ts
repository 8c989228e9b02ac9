/** What reaches a transaction store, and what follows from its failures. The store is a stub, so any failure can be injected at an exact step. */
import { describe, expect, it, vi } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import { StoreUnavailableError } from '../model/errors.ts';
import type { SharedCall } from '../model/handler.ts';
import type { DedupTransaction, NextOffset, TransactionStore } from '../model/store.ts';
import type { DeduplicatorOptions } from '../options.ts';

const at = { topic: 'payments', partition: 0 };
const deadlock = new Error('deadlock');

/** `a=1` is the key `a` with the value `1`. */
function messagesOf(keys: string) {
  return keys.split(' ').map((text, offset) => {
    const [key, value = '0'] = text.split('=');
    return { topic: at.topic, offset, value, headers: { 'idempotency-key': key } };
  });
}

/** Every key is fresh. `commits` has the result of each commit in turn: the store retries after a deadlock. */
function setUp(options: Partial<DeduplicatorOptions<TransactionStore<null>>> = {}, commits: (Error | null)[] = []) {
  const calls: string[] = [];
  const claimed: Buffer[][] = [];
  const offsets: NextOffset[] = [];
  const note = (call: string) => async (): Promise<void> => void calls.push(call);
  const transaction = (attempt: number): DedupTransaction<null> => ({
    client: null,
    startedAtMs: 0,
    attempt,
    async claim(requests) {
      calls.push('claim');
      claimed.push(requests.map(({ key }) => key));
      return requests.map(() => 'fresh');
    },
    forget: note('forget'),
    keepResults: note('keepResults'),
    storeOffsets: async (next) => void offsets.push(...next),
    savepoint: (work) => note('savepoint')().then(work),
    wantsRetry: (error) => error === deadlock,
  });
  const store: TransactionStore<null> = {
    kind: 'transaction',
    name: 'stub',
    checksOffsets: true,
    open: async () => [],
    offsets: async () => [],
    maintain: () => new Promise(() => {}),
    async transaction({ onRetry }, work) {
      for (let attempt = 1; ; attempt++) {
        try {
          const result = await work(transaction(attempt));
          const failure = commits.shift();
          if (failure) throw failure;
          calls.push('commit');
          return result;
        } catch (error) {
          calls.push('rollback');
          if (error !== deadlock) throw error;
          onRetry?.(attempt, error);
        }
      }
    },
  };
  const dedup = createDeduplicator({ store, namespace: 'ledger', ...options });
  /** Starts the first `most` messages at once, and does not wait for them. */
  const share = async (keys: string, handle: (offset: number) => unknown = () => {}, most = 100) => {
    const running: Promise<SharedCall>[] = [];
    const outcomes = await dedup.shareTransaction!(messagesOf(keys), at, async ({ count, run }) => {
      while (running.length < Math.min(count, most)) running.push(run(({ offset }) => handle(offset)));
    });
    return { outcomes, ran: await Promise.all(running) };
  };
  return { dedup, store, share, calls, claimed, offsets };
}

const isSorted = (keys: Buffer[]): boolean => keys.toSorted(Buffer.compare).every((key, index) => key === keys[index]);

describe('with a transactional store, the deduplicator', () => {
  it('D5: claims idempotency keys in sorted order, but passes events to the handler in their original order', async () => {
    const { dedup, claimed } = setUp();
    const messages = messagesOf('e c a d b');
    const handled: unknown[] = [];
    await dedup.processBatch(messages, (fresh) => void handled.push(...fresh), { at });
    expect(handled).toEqual(messages);
    expect(isSorted(claimed[0]!)).toBe(true);
  });

  it('D3: runs the handler again in a new transaction after a deadlock', async () => {
    const { dedup, calls } = setUp();
    const outcome = await dedup.process(messagesOf('a')[0]!, (_, { attempt }) =>
      attempt === 1 ? Promise.reject(deadlock) : 'done',
    );
    expect(outcome).toMatchObject({ status: 'processed', result: 'done', attempt: 2 });
    expect(calls).toEqual(['claim', 'rollback', 'claim', 'commit']);
  });

  it('D7: reports a StoreUnavailableError thrown in the handler as a store failure, not a handler failure', async () => {
    const error = new StoreUnavailableError('connection lost');
    const outcome = await setUp().dedup.process(messagesOf('a')[0]!, () => Promise.reject(error));
    expect(outcome).toMatchObject({ status: 'failed', reason: 'store', error });
  });

  it.each([
    [true, 'done', ['claim', 'keepResults', 'commit']],
    [true, undefined, ['claim', 'commit']],
    [false, 'done', ['claim', 'commit']],
  ])(
    'stores the handler’s result only if keepResult is on and the result is defined (keepResult: %s, result: %s)',
    async (keepResult, result, expected) => {
      const { dedup, calls } = setUp({ keepResult });
      await dedup.process(messagesOf('a')[0]!, () => result);
      expect(calls).toEqual(expected);
    },
  );

  it('D6: passes a batch’s offsets to the store sorted by topic and partition, with `expectedOffset` set only for the partition that the caller named', async () => {
    const { dedup, offsets } = setUp({ commitOffsets: true });
    const sources = [
      { topic: 'refunds', partition: 0 },
      { topic: 'payments', partition: 1 },
      { topic: 'audit', partition: 2 },
      { topic: 'payments', partition: 0 },
      { topic: 'payments', partition: 2 },
    ];
    const messages = messagesOf('a b c d e').map((message, index) => ({ ...message, ...sources[index], offset: 9 }));
    await dedup.processBatch(messages, () => {}, { at: { ...at, expectedOffset: 9n, reader: 'reader' } });
    expect(offsets.map(({ topic, partition, expectedOffset }) => [topic, partition, expectedOffset])).toEqual([
      ['audit', 2, undefined],
      ['payments', 0, 9n],
      ['payments', 1, undefined],
      ['payments', 2, undefined],
      ['refunds', 0, undefined],
    ]);
    expect(offsets[1]).toMatchObject({ reader: 'reader' });
  });

  it('D2: stores no offset beyond a failed event, even if an event with a higher offset comes earlier in the batch', async () => {
    const { dedup, offsets } = setUp({ commitOffsets: true });
    const [a, keyless, c] = messagesOf('a =1 c');
    await dedup.processBatch([a!, c!, keyless!], () => {}, { at, isolate: 'message' });
    expect(offsets).toMatchObject([{ nextOffset: 1n }]);
  });

  it('D6: still stores the other events’ offsets when one event’s offset is invalid', async () => {
    const { dedup, offsets } = setUp({ commitOffsets: true });
    const [a, b] = messagesOf('a b');
    await dedup.processBatch([a!, { ...b!, offset: 'none' }], () => {}, { at, isolate: 'message' });
    expect(offsets).toMatchObject([{ nextOffset: 1n }]);
  });

  it('begins no transaction for an event without an idempotency key', async () => {
    const { dedup, calls } = setUp();
    expect(await dedup.process(messagesOf('=1')[0]!, () => {})).toMatchObject({ reason: 'message' });
    expect(calls).toEqual([]);
  });
});

describe('shareTransaction(), which handles several events in one store transaction,', () => {
  it('D5: claims all idempotency keys in one sorted request, and makes no other request but the commit', async () => {
    const { share, calls, claimed, offsets } = setUp();
    const { ran } = await share('e c a d b');
    expect([isSorted(claimed[0]!), calls, offsets]).toEqual([true, ['claim', 'commit'], []]);
    expect(ran.map(({ hasFailed }) => hasFailed)).not.toContain(true);
  });

  it('D3: runs handlers one at a time, and commits only after the last has ended', async () => {
    const { share, calls } = setUp();
    await share('a b', async (offset) => {
      calls.push(`start ${offset}`);
      await new Promise(setImmediate);
      calls.push(`end ${offset}`);
    });
    expect(calls).toEqual(['claim', 'start 0', 'end 0', 'start 1', 'end 1', 'commit']);
  });

  it('D6: after the consumer seeks back from offset 9 to 2, tells the store to expect offset 2, not 9', async () => {
    const { dedup, offsets } = setUp({ commitOffsets: true });
    await dedup.shareTransaction!(messagesOf('a b c').slice(2), { ...at, expectedOffset: 9n }, async ({ run }) => {
      await run(() => {});
    });
    expect(offsets).toMatchObject([{ expectedOffset: 2n, nextOffset: 3n }]);
  });

  it('D8: starts the store’s background maintenance, which expires old keys', async () => {
    const { share, store } = setUp();
    const maintain = vi.spyOn(store, 'maintain');
    await share('a');
    expect(maintain).toHaveBeenCalledOnce();
  });

  it('gives a duplicate within the transaction the `note` that the onMessage hook returned for the first copy', async () => {
    const { outcomes } = await setUp({ hooks: { onMessage: () => ({ note: 'trace' }) } }).share('a a');
    expect(outcomes).toMatchObject([{ status: 'processed' }, { status: 'duplicate', first: { note: 'trace' } }]);
  });

  it('D7: runs no further handler after one has failed', async () => {
    const { share, calls } = setUp();
    const error = new Error('poison');
    const { outcomes, ran } = await share('a b c', (offset) => calls.push(`${offset}`) && Promise.reject(error), 2);
    expect(calls).toEqual(['claim', '0', 'rollback']);
    expect(outcomes).toMatchObject([0, 1].map(() => ({ status: 'failed', reason: 'handler', error })));
    expect(ran.map(({ hasFailed }) => hasFailed)).toEqual([true, true]);
  });

  it.each([
    ['fails with a lost connection', new Error('connection lost'), {}],
    ['fails with a deadlock', deadlock, { commit: 'unknown' }],
  ])('D2: reports a store failure, and does not retry, if the commit %s', async (_, failure, error) => {
    const retries: unknown[] = [];
    const { share, calls } = setUp({ hooks: { onTransactionRetry: (event) => void retries.push(event) } }, [failure]);
    const { outcomes, ran } = await share('a');
    expect(outcomes).toMatchObject([{ status: 'failed', reason: 'store', error }]);
    expect(await ran[0]!.finish(null)).toMatchObject({ status: 'failed', error: { commit: 'unknown' } });
    expect([calls.filter((call) => call !== 'rollback'), retries]).toEqual([['claim'], []]);
  });

  it('D7: reports a deadlock in a handler as a store failure, without retrying the transaction', async () => {
    const { outcomes } = await setUp().share('a', () => Promise.reject(deadlock));
    expect(outcomes).toMatchObject([{ status: 'failed', reason: 'store', error: deadlock }]);
  });

  it('D2: reports a committed event as processed, without another store request, when the caller asks for its outcome afterwards', async () => {
    const { share, calls } = setUp();
    const { ran } = await share('a');
    expect(await ran[0]!.finish(at)).toMatchObject({ status: 'processed' });
    expect(calls).toEqual(['claim', 'commit']);
  });

  it('reruns a handler with the original event after a failed commit, even if the first run mutated the event', async () => {
    const { dedup } = setUp({}, [new Error('connection lost')]);
    const seen: string[] = [];
    let call!: SharedCall;
    await dedup.shareTransaction!(messagesOf('a=1'), at, async ({ run }) => {
      call = await run((message) => {
        seen.push(message.value);
        message.value = 'changed';
      });
    });
    await call.finish(at);
    expect(seen).toEqual(['1', '1']);
  });

  it('refuses to run a handler, with a CLOSED error, once all claimed events are handled or the transaction has ended', async () => {
    const { dedup } = setUp();
    const refused: Promise<unknown>[] = [];
    let runLater!: (handler: () => void) => Promise<SharedCall>;
    await dedup.shareTransaction!(messagesOf('a a=2'), at, async ({ run }) => {
      await run(() => {});
      refused.push(run(() => {}).catch((error) => error));
    });
    await dedup.shareTransaction!(messagesOf('a b'), at, async ({ run }) => {
      runLater = run;
    });
    refused.push(runLater(() => {}).catch((error) => error));
    expect(await Promise.all(refused)).toMatchObject([{ code: 'CLOSED' }, { code: 'CLOSED' }]);
  });

  it('commits nothing if the first event has no idempotency key, or if the caller runs no handler', async () => {
    const { share, calls } = setUp();
    expect([(await share('=1 a')).outcomes, calls]).toEqual([[], []]);
    await share('a', undefined, 0);
    expect(calls).toEqual(['claim', 'rollback']);
  });
});
