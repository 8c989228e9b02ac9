/** Failovers at every step of a partition, on a model of the store. `test/checkpoints.test.ts` has the same mechanism on Postgres. */
import { describe, expect, it } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import type { TopicPartition } from '../model/message.ts';
import { deadlock, ModelStore, nextTurn } from '../testkit/model-store.testkit.ts';

const newDedup = (store: ModelStore, options: object = {}) =>
  createDeduplicator({ store, namespace: 'ledger', commitOffsets: true, ...options });

/** Reads a partition as `@sendonce/consumer` does. An event's effect is its offset, and so is its idempotency key by default. */
function readerOf(store = new ModelStore(), position: Partial<TopicPartition> = {}, dedup = newDedup(store)) {
  const checkpoint = dedup.createCheckpoint!((row) => row.reader! > at.reader!);
  const at = { topic: 'payments', topicId: 'one', partition: 0, reader: 'a', expectedOffset: 0n, checkpoint };
  Object.assign(at, position);
  const one = async (offset: number, key = `${at.partition}-${offset}`): Promise<string> => {
    const message = { offset, headers: { 'idempotency-key': key } };
    const outcome = await dedup.process(message, (_, { client }) => client.write(`${offset}`), at);
    if (outcome.status === 'failed') return String(Object(outcome.error).code);
    at.expectedOffset = BigInt(offset + 1);
    return outcome.status;
  };
  const process = async (...offsets: number[]): Promise<void> => {
    for (const offset of offsets) expect(await one(offset)).toBe('processed');
  };
  return { store, dedup, at, checkpoint, one, process };
}

function failNextCommit(store: ModelStore, error = new Error('connection lost')): void {
  store.beforeCommit = () => {
    store.beforeCommit = () => {};
    throw error;
  };
}

/** Calls `start`, and resolves when its commit is due. The returned function lets that commit go on. */
async function holdCommit(store: ModelStore, start: () => Promise<unknown>): Promise<() => Promise<unknown>> {
  const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  store.beforeCommit = () => {
    store.beforeCommit = () => {};
    reached.resolve();
    return released.promise;
  };
  const running = start();
  await Promise.race([reached.promise, running]);
  return () => {
    released.resolve();
    return running;
  };
}

describe('without a failover', () => {
  it('only the first transaction stores its offset, and each checkpoint stores that of the last', async () => {
    const { store, checkpoint, process } = readerOf();
    await process(0, 1, 2);
    expect(store.storedOffset()).toBe(1n);
    await checkpoint.store();
    await process(3);
    expect(store.storedOffset()).toBe(3n);
    await checkpoint.store();
    expect(store.storedOffset()).toBe(4n);
  });

  it('in a quiet partition, checkpoints send nothing, and the next transaction stores its offset itself', async () => {
    const { store, checkpoint, process } = readerOf();
    await checkpoint.store();
    await process(0, 1);
    await checkpoint.store();
    store.checkpoint = () => Promise.reject(new Error('no request is needed'));
    await checkpoint.store();
    await process(2, 3);
    expect(store.storedOffset()).toBe(3n);
  });

  it('a duplicate, and the first event after a skipped one, store their offsets themselves', async () => {
    const { store, checkpoint, one, process } = readerOf();
    await process(0, 1);
    expect([await one(2, '0-0'), store.storedOffset()]).toEqual(['duplicate', 3n]);
    await process(3, 4);
    checkpoint.interrupt();
    await process(6, 7);
    expect(store.storedOffset()).toBe(7n);
  });

  it('a batch that has only duplicates before a failed event stores its offset itself', async () => {
    const { store, dedup, at, checkpoint, process } = readerOf();
    await process(0, 1);
    const keyed = (offset: number, key: string) => ({ offset, headers: { 'idempotency-key': key } });
    await dedup.processBatch([keyed(2, '0-0'), { offset: 3 }, keyed(4, 'new')], () => {}, { at });
    expect(store.storedOffset()).toBe(3n);
    await checkpoint.store();
    expect(store.storedOffset()).toBe(3n);
  });

  it('a transaction that cannot look for a key stores its offset, as does one that the store has retried', async () => {
    const { store, process } = readerOf();
    await process(0, 1);
    failNextCommit(store, deadlock);
    await process(2);
    expect(store.storedOffset()).toBe(3n);
    store.overrides = { findsKeys: false };
    await process(3, 4);
    expect(store.storedOffset()).toBe(5n);
  });

  it('a checkpoint leaves out a transaction that has not committed, or whose commit has failed', async () => {
    const { store, checkpoint, one, process } = readerOf();
    await process(0, 1);
    const commit = await holdCommit(store, () => one(2));
    await checkpoint.store();
    expect(store.storedOffset()).toBe(2n);
    await commit();
    failNextCommit(store);
    await one(3);
    await checkpoint.store();
    expect([store.storedOffset(), store.effects]).toEqual([3n, '0 1 2']);
  });

  it('a transaction that commits during a checkpoint is stored by the next one', async () => {
    const { store, checkpoint, process } = readerOf();
    await process(0, 1);
    const commit = await holdCommit(store, () => checkpoint.store());
    await process(2);
    await commit();
    expect(store.storedOffset()).toBe(2n);
    await checkpoint.store();
    expect(store.storedOffset()).toBe(3n);
  });

  it('a checkpoint that waits behind one with the same offset sends no request', async () => {
    const { store, checkpoint, process } = readerOf();
    await process(0, 1);
    const commit = await holdCommit(store, () => checkpoint.store());
    store.checkpoint = () => Promise.reject(new Error('no request is needed'));
    await Promise.all([checkpoint.store(), commit()]);
    expect(store.storedOffset()).toBe(2n);
  });

  it('H2: a checkpoint that fails rejects, so that Kafka gets no offset, and the next one stores the offset', async () => {
    const { store, checkpoint, process } = readerOf();
    await process(0, 1);
    failNextCommit(store);
    await expect(checkpoint.store()).rejects.toThrow('connection lost');
    await checkpoint.store();
    expect(store.storedOffset()).toBe(2n);
  });

  it('close() waits for a running checkpoint', async () => {
    const { store, dedup, checkpoint, process } = readerOf();
    await process(0, 1);
    const commit = await holdCommit(store, () => checkpoint.store());
    const closing = dedup.close().then(() => store.storedOffset());
    await nextTurn();
    await commit();
    expect(await closing).toBe(2n);
  });

  it.each([
    ['a seek', { reader: 'b' }],
    ['a change of the expected offset', { expectedOffset: 2n }],
  ])('after %s, the old offset is stored first, and the next event stores its own', async (_, change) => {
    const { store, at, checkpoint, one, process } = readerOf();
    await process(0, 1, 2);
    Object.assign(at, change);
    const commit = await holdCommit(store, () => one(7));
    for (let turn = 0; turn < 5; turn++) await nextTurn();
    expect(store.effects).toBe('0 1 2');
    expect([await commit(), store.storedOffset()]).toEqual(['processed', 8n]);
    await checkpoint.store();
    expect(store.storedOffset()).toBe(8n);
  });

  it('after a seek back, no checkpoint stores the offset from before the seek', async () => {
    const { store, at, checkpoint, one, process } = readerOf();
    await process(0, 1, 2, 3);
    at.reader = 'b';
    await one(1, 'new');
    await checkpoint.store();
    expect(store.storedOffset()).toBe(2n);
  });

  it('an event fails if the offset from before its seek cannot be stored', async () => {
    const { store, at, one, process } = readerOf();
    await process(0, 1);
    at.reader = 'b';
    failNextCommit(store, Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }));
    expect([await one(5), await one(5), store.effects]).toEqual(['ECONNREFUSED', 'processed', '0 1 5']);
  });

  it('the checkpoint of another deduplicator is ignored', async () => {
    const { store, at, process } = readerOf();
    at.checkpoint = readerOf().checkpoint;
    await process(0, 1);
    expect(store.storedOffset()).toBe(2n);
  });

  it.each([
    [{ retentionMs: 3_600_000 }, {}, 'function'],
    [{ retentionMs: 3_599_999 }, {}, 'undefined'],
    [{ commitOffsets: false }, {}, 'undefined'],
    [{}, { checkpoint: undefined }, 'undefined'],
  ])('with the options %j and a store with %o, createCheckpoint is of type %s', (options, members, type) => {
    expect(typeof newDedup(Object.assign(new ModelStore(), members), options).createCheckpoint).toBe(type);
  });
});

describe('the checkpoint of a former owner', () => {
  it.each([
    ['a higher offset', { reader: 'b' }, 7],
    ['a higher offset, under an ID that does not supersede it', { reader: 'A' }, 7],
    ['a lower offset, after a log truncation', { reader: 'b' }, 1],
    ['an offset of the recreated topic', { topicId: 'two' }, 1],
  ])('changes nothing if the next owner has stored %s', async (_, position, offset) => {
    const { store, checkpoint, process } = readerOf();
    await process(0, 1, 2, 3);
    await readerOf(store, position).one(offset, 'new');
    await checkpoint.store();
    expect(store.storedOffset()).toBe(BigInt(offset + 1));
  });

  it('does not discard, when it is refused, the transactions that have begun a new chain meanwhile', async () => {
    const { store, checkpoint, one, process } = readerOf();
    await process(0, 1, 2);
    await readerOf(store, { reader: 'b' }).one(1, '0-1');
    const refuse = await holdCommit(store, () => checkpoint.store());
    await one(3, '0-0');
    await process(4, 5);
    await refuse();
    await checkpoint.store();
    expect(store.storedOffset()).toBe(6n);
  });

  it.each([
    ['one', undefined],
    [undefined, 'one'],
  ])('is stored if its topic ID is %s and that of the row is %s', async (own, ofRow) => {
    const { store, checkpoint, process } = readerOf(new ModelStore(), { topicId: own });
    await process(0, 1, 2);
    await readerOf(store, { topicId: ofRow }).one(1, '0-1');
    await checkpoint.store();
    expect(store.storedOffset()).toBe(3n);
  });
});

describe('D6: after a failover', () => {
  it('checkpoints that share a request store only the offsets of the partitions that have lost nothing', async () => {
    const store = new ModelStore();
    const dedup = newDedup(store);
    const readers = [0, 1, 2].map((partition) => readerOf(store, { partition }, dedup));
    for (const partition of [0, 2, 1]) await readers[partition]!.process(0, 1);
    store.failOver();
    await Promise.all(readers.map(({ checkpoint }) => checkpoint.store()));
    expect([0, 1, 2].map((partition) => store.storedOffset(partition))).toEqual([2n, 1n, 2n]);
    expect([await readers[1]!.one(2), await readers[2]!.one(2)]).toEqual(['STORE_BEHIND', 'processed']);
  });

  it('that has lost only a checkpoint, the stored offset stays behind, so that the consumer finds out', async () => {
    const { store, checkpoint, one, process } = readerOf();
    await process(0, 1, 2);
    await checkpoint.store();
    store.failOver();
    await process(3);
    await checkpoint.store();
    expect([store.storedOffset(), await one(4)]).toEqual([1n, 'STORE_BEHIND']);
  });

  it('that has lost only a checkpoint, a transaction that stores its offset fails', async () => {
    const { store, checkpoint, one, process } = readerOf();
    await process(0, 1, 2);
    await checkpoint.store();
    store.failOver();
    checkpoint.interrupt();
    expect([await one(3), store.storedOffset()]).toEqual(['STORE_BEHIND', 1n]);
  });

  it('between a checkpoint’s read and its write, that checkpoint fails', async () => {
    const { store, checkpoint, process } = readerOf();
    await process(0, 1);
    const commit = await holdCommit(store, () => checkpoint.store());
    store.failOver(2);
    await expect(commit()).rejects.toMatchObject({ code: 'STORE_BEHIND' });
  });

  // n is a new event, d a duplicate, c a checkpoint, i an interruption, and a digit a failover that loses so many commits.
  const stepsOf = (length: number): string[] =>
    length === 0 ? [''] : stepsOf(length - 1).flatMap((steps) => [...'ndci'].map((step) => steps + step));

  it.each([1, 2, 3])(
    'that loses %i commits, no sequence of steps moves the stored offset past a lost effect',
    async (lost) => {
      for (const steps of stepsOf(2).flatMap((before) => stepsOf(2).map((after) => `nn${before}${lost}${after}nc`))) {
        const { store, at, checkpoint, one } = readerOf();
        const acknowledged: bigint[] = [];
        for (const step of steps) {
          const offset = at.expectedOffset;
          if (step === 'c') await checkpoint.store();
          else if (step === 'i') checkpoint.interrupt();
          else if (step === 'd') await one(Number(offset), '0-0');
          else if (step !== 'n') store.failOver(lost);
          else if ((await one(Number(offset))) === 'processed') acknowledged.push(offset);
          const covered = acknowledged.filter((each) => each < (store.storedOffset() ?? 0n));
          const effects = store.effects.split(' ');
          if (!covered.every((each) => effects.includes(`${each}`))) expect.unreachable(`${steps}: ${effects}`);
        }
      }
    },
  );
});
