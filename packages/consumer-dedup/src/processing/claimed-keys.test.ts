import type { Transaction } from '@electric-sql/pglite';
import { describe, expect, it, onTestFinished } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import { pgliteStore } from '../postgres/index.ts';
import { usePGlite } from '../testkit/pglite.testkit.ts';

const db = usePGlite();

let namespaces = 0;
const messageOf = (offset: number, key = `key ${offset}`) => ({ offset, headers: { 'idempotency-key': key } });

function newDeduplicator() {
  const namespace = `claimed-${namespaces++}`;
  const dedup = createDeduplicator({ store: pgliteStore({ db: db() }), namespace, commitOffsets: true });
  onTestFinished(() => dedup.close());
  return dedup;
}

describe('with a checkpoint for its partition', () => {
  function setUp() {
    const dedup = newDeduplicator();
    const checkpoint = dedup.createCheckpoint!(() => false);
    const at = { topic: 'payments', partition: 0, reader: 'a', expectedOffset: 0n, checkpoint };
    async function process(...messages: ReturnType<typeof messageOf>[]) {
      const outcomes = await dedup.processBatch(messages, () => {}, { at });
      at.expectedOffset = BigInt(messages.at(-1)!.offset + 1);
      return outcomes.map(({ status }) => status);
    }
    const stored = async () => (await dedup.offsets(['payments'])).map(({ nextOffset }) => nextOffset);
    return { dedup, at, checkpoint, process, stored };
  }

  it('only the first transaction stores its offset, and the checkpoint stores that of the last', async () => {
    const { checkpoint, process, stored } = setUp();
    await process(messageOf(0));
    await process(messageOf(1));
    expect(await process(messageOf(2, 'key 0'), messageOf(3))).toEqual(['duplicate', 'processed']);
    await process(messageOf(4));
    expect(await stored()).toEqual([1n]);
    await checkpoint.store();
    expect(await stored()).toEqual([5n]);
  });

  it('a transaction that has only duplicates stores its offset itself', async () => {
    const { process, stored } = setUp();
    await process(messageOf(0));
    expect(await process(messageOf(1, 'key 0'))).toEqual(['duplicate']);
    expect(await stored()).toEqual([2n]);
  });

  it('a batch that spans two partitions stores both offsets at once, without waiting for a checkpoint', async () => {
    const { dedup, at, process, stored } = setUp();
    await process(messageOf(0));
    await dedup.processBatch([messageOf(1), { ...messageOf(7), topic: 'payments', partition: 1 }], () => {}, { at });
    expect(await stored()).toEqual([2n, 8n]);
  });

  it('D6: a failover that loses a batch is noticed, although the key of the batch’s duplicate has survived', async () => {
    const { dedup, at, process } = setUp();
    await process(messageOf(0));
    await process(messageOf(1, 'key 0'), messageOf(2));
    await db().query('DELETE FROM sendonce_dedup_keys_0 WHERE namespace = $1 AND "offset" = 2', [dedup.namespace]);
    expect(await dedup.process(messageOf(3), () => {}, at)).toMatchObject({ error: { code: 'STORE_BEHIND' } });
  });
});

describe('when a handler meets a full disk', () => {
  type Context = { client: Transaction };
  const at = { topic: 'payments', partition: 0 };
  const fillDisk = (client: Transaction) =>
    client.query("DO $$ BEGIN RAISE EXCEPTION 'No space left on device' USING ERRCODE = '53100'; END $$");
  const outage = { status: 'failed', reason: 'store', error: { code: 'STORE_UNAVAILABLE' } };

  it.each([
    ['batch', 1],
    ['batch', 2],
    ['message', 1],
    ['message', 2],
  ] as const)('that is an outage, with isolate: %s and %i events', async (isolate, count) => {
    const messages = Array.from({ length: count }, (_, offset) => messageOf(offset));
    const handle = async (_: unknown, { client }: Context) => void (await fillDisk(client));
    const outcomes = await newDeduplicator().processBatch(messages, handle, { at, isolate });
    expect(outcomes).toMatchObject(messages.map(() => outage));
  });

  it('events that fit one at a time are processed, with isolate: message', async () => {
    const handle = async (batch: readonly unknown[], { client }: Context) =>
      void (batch.length > 1 && (await fillDisk(client)));
    const messages = [messageOf(0), messageOf(1)];
    const outcomes = await newDeduplicator().processBatch(messages, handle, { at, isolate: 'message' });
    expect(outcomes.map(({ status }) => status)).toEqual(['processed', 'processed']);
  });
});
