import type { Statement } from '@sendonce/postgres';
import { claimTypes } from './claim-function.ts';
import { lockOf, phaseOf, tablesInUse } from './generations.ts';
import { claimOneTypes, storeOffsetTypes } from './migration-5.ts';
import { hasKeyTypes } from './migration-6.ts';
import type { TableNames } from './names.ts';

/**
 * Schema-qualified, since these run under the caller's search_path, where other roles may have
 * defined operators.
 */
const equals = 'OPERATOR(pg_catalog.=)';
const differs = 'OPERATOR(pg_catalog.<>)';
const less = 'OPERATOR(pg_catalog.<)';

/** One column for each array. */
function rowsOf(...arrays: readonly string[]): string {
  return `ROWS FROM (${arrays.map((array) => `pg_catalog.unnest(${array})`).join(', ')})`;
}

interface ClaimForms {
  readonly alone: string;
  /** 10 and 11 are an earlier transaction's key and time. See `migration-6.ts`. */
  readonly findingKey: string;
  /** Where that key is known to exist. */
  readonly afterKey: string;
}

/** The statements of one epoch. */
export interface Statements {
  readonly epoch: number;
  /** The key tables that a claim writes. */
  readonly written: readonly string[];
  /**
   * Comes first, and takes no snapshot: what is read after it is true for as long as the lock is held, at every isolation level. The claim
   * reads the epoch under it, and does nothing when it is not the one the lock is for.
   */
  readonly lock: Statement;
  /** See `claim-function.ts` for its parameters and result. */
  readonly claim: ClaimForms;
  /** The same for one key: see `migration-5.ts`. */
  readonly claimOne: ClaimForms;
  /** Gives up keys that this transaction inserted, one statement for each table. 1 namespace, 2 keys. */
  readonly forget: readonly string[];
  /** One statement for each table. 1 namespace, 2 keys, 3 values. */
  update(column: 'result' | 'note'): readonly string[];
  /**
   * 1 namespace, 2 topics, 3 partitions, 4 next offsets, 5 topic ids, 6 first offsets that were processed, 7 readers, 8 expected offsets.
   * Returns the rows that it wrote. `found` is below the expected offset where the row was: then it is the row's offset, or 0 for no row of this
   * topic, and the transaction must roll back. The check is part of the upsert: under `serializable`, a SELECT on so small a table would make
   * the transactions of all partitions conflict.
   */
  readonly storeOffsets: string;
  readonly storeOffset: string;
  /** 1 namespace, 2 topic, 3 partition. */
  readonly readOffset: string;
}

/** Every argument has its exact type, or another role's overload could be a better match. */
function typed(types: readonly string[], numbers: readonly number[] = []): string {
  return types.map((type, index) => `$${numbers[index] ?? index + 1}::${type}`).join(', ');
}

export function statementsFor(names: TableNames, epoch: number): Statements {
  const { keys, claims, offsets } = names;
  const lock = `LOCK TABLE ${names.epochs[lockOf(epoch)]} IN ACCESS SHARE MODE`;
  const written = tablesInUse(epoch).written.map((table) => keys[table]!);
  const forms = (alone: string): ClaimForms => ({
    alone,
    findingKey: `${alone}, ${names.hasKey}(${typed(hasKeyTypes, [1, 3, 10, 11])}) AS has_key`,
    afterKey: `${alone}, true AS has_key`,
  });
  return {
    epoch,
    written,
    lock: { sql: lock },
    claim: forms(`SELECT ${claims[phaseOf(epoch)]}(${typed(claimTypes)}) AS claim`),
    claimOne: forms(`SELECT ${names.claimOne}(${typed(claimOneTypes)}) AS claim`),
    forget: written.map(
      (table) => `DELETE FROM ${table} WHERE namespace ${equals} $1 AND key ${equals} ANY ($2::pg_catalog.bytea[])`,
    ),
    update: (column) =>
      written.map(
        (table) =>
          `UPDATE ${table} AS kept SET ${column} = given.value FROM ${rowsOf('$2::pg_catalog.bytea[]', '$3::pg_catalog.text[]')} AS given (key, value) WHERE kept.namespace ${equals} $1 AND kept.key ${equals} given.key`,
      ),
    storeOffsets: `INSERT INTO ${offsets} AS stored (namespace, topic, partition, next_offset, topic_id, reader)
SELECT $1, given.* FROM ${rowsOf('$2::pg_catalog.text[]', '$3::pg_catalog.int4[]', '$4::pg_catalog.int8[]', '$5::pg_catalog.text[]', '$7::pg_catalog.text[]')} AS given
ON CONFLICT (namespace, topic, partition) DO UPDATE SET reader = excluded.reader, updated_at = pg_catalog.now(),
  next_offset = coalesce((
    SELECT CASE WHEN stored.topic_id ${differs} excluded.topic_id THEN 0 WHEN stored.next_offset ${less} given.expected THEN stored.next_offset END
    FROM ${rowsOf('$2::pg_catalog.text[]', '$3::pg_catalog.int4[]', '$8::pg_catalog.int8[]')} AS given (topic, partition, expected)
    WHERE given.topic ${equals} excluded.topic AND given.partition ${equals} excluded.partition AND given.expected IS NOT NULL
  ), excluded.next_offset),
  topic_id = CASE WHEN stored.next_offset ${less} excluded.next_offset THEN coalesce(excluded.topic_id, stored.topic_id) ELSE excluded.topic_id END
WHERE stored.next_offset ${less} excluded.next_offset OR stored.topic_id ${differs} excluded.topic_id OR EXISTS (
  SELECT FROM ${rowsOf('$2::pg_catalog.text[]', '$3::pg_catalog.int4[]', '$6::pg_catalog.int8[]')} AS given (topic, partition, processed_from)
  WHERE given.topic ${equals} excluded.topic AND given.partition ${equals} excluded.partition AND given.processed_from ${less} stored.next_offset
)
RETURNING topic, partition::pg_catalog.text AS partition, (CASE WHEN stored.xmax ${equals} 0 THEN 0 ELSE next_offset END)::pg_catalog.text AS found`,
    readOffset: `SELECT next_offset::pg_catalog.text AS found FROM ${offsets} WHERE namespace ${equals} $1 AND topic ${equals} $2 AND partition ${equals} $3`,
    storeOffset: `SELECT ${names.storeOffset}(${typed(storeOffsetTypes)})`,
  };
}
