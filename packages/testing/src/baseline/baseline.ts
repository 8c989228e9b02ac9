/** Records what a database holds, and later puts that back, with no more rights than its owner has. */
import type { BedDatabase, Run } from '../database.ts';
import { recordObjects } from './objects.ts';
import { emptying, recordRows, restoreRows } from './rows.ts';
import { literal, relations, scriptOf } from './sql.ts';
import { unguarded } from './unguarded.ts';

/** The oldest first, since a view can only read older ones. */
const refreshes = `
  SELECT format('REFRESH MATERIALIZED VIEW %s WITH %s DATA;', oid::regclass, CASE WHEN NOT relispopulated THEN 'NO' END) AS sql
  FROM pg_class WHERE relkind = 'm' ORDER BY oid`;

/** Returns a script that sets each sequence to its present value. */
async function recordSequences(run: Run): Promise<string> {
  const reads = (await run(`SELECT name FROM (${relations}) r WHERE kind = 'S'`)).map(
    ({ name }) =>
      `((SELECT format('SELECT setval(%L, %s, %L);', ${literal(name!)}, last_value, is_called) FROM ${name}))`,
  );
  return reads.length === 0 ? '' : scriptOf(await run(`SELECT sql FROM (VALUES ${reads.join()}) v (sql)`));
}

/** Drops newer objects, and puts the rest back. `objects.ts` explains `keepsSetUp`. */
export type Restore = (keepsSetUp: boolean) => Promise<void>;

/** Records the objects, rows and sequences. */
export async function recordBaseline({ run, transact }: Pick<BedDatabase, 'run' | 'transact'>): Promise<Restore> {
  const planRemoval = await recordObjects(run);
  let seeds = await unguarded(transact, recordRows);
  const afterRows = (await recordSequences(run)) + scriptOf(await run(refreshes));

  return async (keepsSetUp) => {
    const { eventTriggers, partitions, rest } = await planRemoval(keepsSetUp);
    if (eventTriggers !== '') await run(eventTriggers);
    if (partitions !== '') await unguarded(transact, (run, tables) => run(emptying(tables) + partitions));
    if (rest !== '') await run(rest);
    seeds = await unguarded(transact, async (run, tables) => {
      const restored = await restoreRows(run, tables, seeds);
      if (afterRows !== '') await run(afterRows);
      return restored;
    });
  };
}
