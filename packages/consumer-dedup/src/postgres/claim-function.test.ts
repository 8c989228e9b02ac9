import { PGlite } from '@electric-sql/pglite';
import { afterAll, expect, it } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import { messageOf } from '../testing/messages.ts';
import { epochPhases } from './generations.ts';
import { pgliteStore } from './index.ts';

const db = new PGlite();
afterAll(() => db.close());

it('D8: in every phase of the tables’ rotation, a batch claims no idempotency key of the two epochs before', async () => {
  const store = pgliteStore({ db, table: 'rotating' });
  await store.ensureSchema();
  await using dedup = createDeduplicator({ store, namespace: 'ledger' });
  for (let epoch = 0; epoch < epochPhases + 2; epoch++) {
    await db.query('UPDATE rotating_state SET epoch = $1', [epoch]);
    const epochs = [epoch - 2, epoch - 1, epoch].filter((each) => each >= 0);
    const outcomes = await dedup.processBatch(
      epochs.map((each) => messageOf(`key-${each}`)),
      () => {},
    );
    expect(outcomes.map(({ status }) => status)).toEqual(
      epochs.map((each) => (each === epoch ? 'processed' : 'duplicate')),
    );
  }
});
