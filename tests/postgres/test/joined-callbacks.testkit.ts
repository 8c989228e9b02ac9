/** What holds for a library whose own object is joined, so that sendonce knows which code is in a transaction's callback. */
import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { barrier, startService } from './joined.testkit.ts';

/** `open` is as for `itJoins`. */
export function itMarksCallbacks(newDatabase, open) {
  it('drops the event of a rolled-back transaction that had awaited other I/O, and sends the event of parallel code', async () => {
    const { handle, add, transaction, legs, kafka, said } = await startService(newDatabase, open);
    await handle('a', async (id, { publish }) => {
      const [begun, published] = [barrier(2), barrier(2)];
      const announce = (value) => setImmediate().then(() => publish({ topic: 'invoices', value }));
      const declined = transaction(async (tx) => {
        await begun().then(published);
        await announce('inside');
        await add(id, '1', tx);
        throw new Error('declined');
      });
      const parallel = begun().then(() => announce('parallel'));
      await Promise.all([expect(declined).rejects.toThrow('declined'), parallel.then(published)]);
    });
    expect([await legs(), kafka.records('invoices').map(({ value }) => String(value))]).toEqual([[], ['parallel']]);
    expect(said('SENDONCE_EVENT_IN_ROLLBACK')).toEqual([expect.stringContaining('and with it an event')]);
  });
}
