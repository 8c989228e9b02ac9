/**
 * Keeps the delayed events that a service schedules at its start, such as the first run of a monthly job. They are no seed rows, since they
 * follow the service's client, and a reset drops the tables that the client has created. Nor can the bed run the service's start again.
 */
import type { Run } from '../database.ts';
import { literal, relations } from './sql.ts';

/** The outboxes' tables of delayed rows, which may have any prefix. */
const tables = `SELECT name FROM (${relations}) r WHERE name ~ '_v4_delayed"?$' AND has_table_privilege(oid, 'SELECT')`;
const columns = 'digest, topic, key, value, headers, partition, timestamp_ms';

/**
 * Records the delayed events that are waiting. The result schedules them again, in the tables that exist then. Each gets the time that it
 * had left, so that it does not become due during a long suite.
 */
export async function recordDelayedEvents(run: Run): Promise<() => Promise<void>> {
  const inserts = new Map<string, string>();
  for (const { name } of await run(tables)) {
    const [found] = await run(
      `SELECT jsonb_agg(t)::text AS rows, to_jsonb(now()) #>> '{}' AS now FROM ${name} t HAVING count(*) > 0`,
    );
    if (found === undefined) continue;
    inserts.set(
      name!,
      `INSERT INTO ${name} (due_at, ${columns}) SELECT due_at + (now() - ${literal(found.now!)}), ${columns}
        FROM jsonb_populate_recordset(NULL::${name}, ${literal(found.rows!)}) ORDER BY position ON CONFLICT DO NOTHING`,
    );
  }
  return async () => {
    if (inserts.size === 0) return;
    for (const { name } of await run(tables)) if (inserts.has(name!)) await run(inserts.get(name!)!);
  };
}
