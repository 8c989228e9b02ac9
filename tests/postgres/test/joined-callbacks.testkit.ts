/** What holds for a library whose own object is joined, so that sendonce knows which code is in a transaction's callback. */
import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { barrier, deadLettersIn, once, startService } from './joined.testkit.ts';

/** `open` is as for `itJoins`. */
export function itMarksCallbacks(newDatabase, open) {
  it('sends the event of code that runs beside a rollback, and fails for that of the function, also after other I/O', async () => {
    const { handle, add, transaction, legs, kafka } = await startService(newDatabase, open);
    const handler = async (id, { publish }) => {
      const [begun, published] = [barrier(2), barrier(2)];
      const announce = (value) => setImmediate().then(() => publish({ topic: 'invoices', value }));
      const declined = transaction(async (tx) => {
        await begun().then(published);
        if (id === 'b') await announce('inside');
        await add(id, '1', tx);
        throw new Error('declined');
      });
      const parallel = begun().then(() => announce('parallel'));
      await Promise.all([declined.catch(() => {}), parallel.then(published)]);
    };
    await handle('ab', handler, once);
    expect([await legs(), kafka.records('invoices').map(({ value }) => String(value))]).toEqual([[], ['parallel']]);
    expect(deadLettersIn(kafka)).toEqual([expect.stringContaining('pass { transaction }')]);
  });
}
