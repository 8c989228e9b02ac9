import { PGlite } from '@electric-sql/pglite';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import { pgliteStore } from '../postgres/index.ts';
import type { EachMessageOptions } from './kafkajs.ts';

let db: PGlite;
let namespaces = 0;

beforeAll(async () => {
  db = await PGlite.create();
  await pgliteStore({ db }).ensureSchema();
}, 300_000);

afterAll(() => db.close());

describe.each(['eachMessage', 'eachBatch'] as const)(
  'after a database failover has lost committed transactions, the %s adapter for KafkaJS',
  (adapter) => {
    /** Sets up a partition of a compacted topic in which the offsets 3, 5 and 7 have been processed. */
    async function setUp(options: EachMessageOptions<unknown>) {
      const namespace = `n${++namespaces}`;
      const warnings: string[] = [];
      const logger = { warn: (line: string) => void warnings.push(line) };
      const dedup = createDeduplicator({ store: pgliteStore({ db }), namespace, commitOffsets: true, logger });
      const eachMessage = dedup.eachMessage(() => {}, options);
      const eachBatch = dedup.eachBatch(() => {}, options);
      const at = { topic: 'payments', partition: 0 };
      const deliver = (offset: number): Promise<void> => {
        const message = { offset: String(offset), headers: { 'idempotency-key': `k${offset}` } };
        if (adapter === 'eachMessage') return eachMessage({ ...at, message });
        return eachBatch({ batch: { ...at, messages: [message] }, resolveOffset() {}, async heartbeat() {} });
      };
      for (const offset of [3, 5, 7]) await deliver(offset);
      const change = (sql: string) => db.query(`${sql} WHERE namespace = $1`, [namespace]);
      const stored = async () => (await dedup.offsets(['payments']))[0]?.nextOffset;
      return { deliver, change, stored, warnings };
    }

    test("blocks the partition with STORE_BEHIND until the consumer seeks back, even if onUncommittable returns 'commit'", async () => {
      const { deliver, change, stored, warnings } = await setUp({ onUncommittable: () => 'commit' });
      await change('UPDATE sendonce_dedup_offsets SET next_offset = 4');
      const blocked = { code: 'PARTITION_BLOCKED', cause: { code: 'STORE_BEHIND', expected: 8n, stored: 4n } };
      await expect(deliver(9)).rejects.toMatchObject(blocked);
      await expect(deliver(9)).rejects.toMatchObject(blocked);
      expect(warnings.at(-1)).toContain('seek back to offset 4');
      expect(await stored()).toBe(4n);
      for (const offset of [5, 7, 9]) await deliver(offset);
      expect(await stored()).toBe(10n);
    });

    test.each([
      ['UPDATE sendonce_dedup_offsets SET next_offset = 4', '4'],
      ['DELETE FROM sendonce_dedup_offsets', '3'],
    ])(
      'calls its `seek` option to rewind the partition to the lost events (loss simulated by "%s")',
      async (sql, offset) => {
        const positions: unknown[] = [];
        const { deliver, change, stored } = await setUp({ seek: (position) => positions.push(position) });
        await change(sql);
        await expect(deliver(9)).rejects.toThrow('has lost transactions');
        expect(positions).toEqual([{ topic: 'payments', partition: 0, offset }]);
        await deliver(5);
        expect(await stored()).toBe(6n);
      },
    );
  },
);
