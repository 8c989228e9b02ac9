import { createDeduplicator } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { describe, expect, test, vi } from 'vitest';
import { Ledger, type Options, pool, usePostgres, ways } from './ledger.testkit.ts';

usePostgres();

/** Starts a consumer that seeks when it gets its partition, and resolves when that seek has. */
async function seekWhenAssigned(ledger: Ledger, to: bigint, options: Options) {
  const warnings: string[] = [];
  let onSeek = (_: Promise<void>): void => {};
  const seeking = new Promise<void>((resolve) => {
    onSeek = resolve;
  });
  const consumer = await ledger.consume({
    ...options,
    logger: { info() {}, warn: (line) => void warnings.push(line) },
    hooks: {
      onEvent({ type }): void {
        if (type === 'partitions-assigned') onSeek(consumer.seek({ ...ledger.topicPartition, to }));
      },
    },
  });
  await seeking;
  return { consumer, warnings };
}

describe.each<[string, Options]>([
  ...ways,
  ['concurrency', { concurrency: 4 }],
  ['holdKeys', { holdKeys: true }],
  ['messagesPerTransaction', { messagesPerTransaction: 4 }],
])('a seek in partitions-assigned, with %s', (_, way) => {
  test('D3: skips events for good, and lets the later ones run', async () => {
    const ledger = new Ledger();
    for (const value of ['a', 'b']) {
      await ledger.send(value);
      await ledger.work(way);
    }
    await ledger.send('skipped', 'c');
    const { consumer, warnings } = await seekWhenAssigned(ledger, 3n, way);
    await ledger.reachEnd(consumer);
    await consumer.close();
    await ledger.send('d');
    const { incidents } = await ledger.work(way);
    expect([await ledger.applied(), warnings, incidents]).toEqual([['a', 'b', 'c', 'd'], [], []]);
  });

  test('is committed before Postgres responds, and holds for the next owner', async () => {
    const ledger = new Ledger();
    await ledger.send('a');
    await ledger.work(way);
    await ledger.send('skipped', 'b');
    let respond = (): void => {};
    const response = new Promise<[]>((resolve) => {
      respond = () => resolve([]);
    });
    const offsets = vi.spyOn(ledger.dedup, 'offsets').mockReturnValue(response);
    const { consumer } = await seekWhenAssigned(ledger, 2n, way);
    await consumer.close();
    respond();
    offsets.mockRestore();
    expect(ledger.committed).toBe(2);
    await ledger.work(way);
    expect(await ledger.applied()).toEqual(['a', 'b']);
  });

  test('rebuilds in a new namespace without a report of loss', async () => {
    const ledger = new Ledger();
    await ledger.send('a');
    await ledger.work(way);
    const dedup = createDeduplicator({ store: postgresStore({ pool }), namespace: 'rebuilt', commitOffsets: true });
    const { consumer, warnings } = await seekWhenAssigned(ledger, 0n, { ...way, dedup });
    await ledger.reachEnd(consumer);
    expect([await ledger.applied(), warnings]).toEqual([['a', 'a'], []]);
  });
});
