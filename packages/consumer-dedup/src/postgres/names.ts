import { parseTable, safeSearchPath, unqualified } from '@sendonce/postgres';
import { fail } from '../model/option-values.ts';
import { epochLocks, epochPhases, generationTables } from './generations.ts';

/** Quoted and schema-qualified names of all that the store keeps in the database. */
export interface TableNames {
  /** The tables of processed keys, one for each generation (see `generations.ts`). */
  readonly keys: readonly string[];
  /** A view of all stored keys, for operators. */
  readonly view: string;
  readonly state: string;
  /** The retention periods that deduplicators have requested, and when each request expires. */
  readonly retentions: string;
  /**
   * Empty tables that exist only to be locked. An epoch is one stage in the rotation of the key tables (see `generations.ts`). Each
   * transaction locks the table of its epoch, so that the rotation can wait for all transactions of an epoch to end.
   */
  readonly epochs: readonly string[];
  readonly offsets: string;
  /** The functions that claim an array of keys, one for each phase in the rotation of the key tables. */
  readonly claims: readonly string[];
  /** The function that claims a single key. */
  readonly claimOne: string;
  /** The function that stores a single partition's offset. */
  readonly storeOffset: string;
  /** The function that finds an earlier transaction's key. */
  readonly hasKey: string;
  /** The claim functions of migrations 1 and 2. Earlier releases call them, and replace them in their `ensureSchema()`. */
  readonly legacyClaims: readonly string[];
  /** The table with one row for each migration that was applied. */
  readonly versions: string;
  /** The table that records, for each namespace, whether the last search found keys in format 1 (without topic and tenant). */
  readonly surveys: string;
  /** The table in which consumer groups announce themselves, so that two groups with the same namespace are detected. */
  readonly groups: string;
  /**
   * The table that records handlers' external calls. A call's rows are normally deleted when its handler commits. They stay if, for
   * example, the call's outcome is unknown or the handler has committed without receiving the call's result.
   */
  readonly calls: string;
  /** The table whose single row identifies the store, and says where its tables were created. */
  readonly home: string;
  readonly schema: string;
  /**
   * The state table's name without a schema, to detect a table elsewhere on the search_path. `null` if the option `table` names a schema.
   */
  readonly unqualifiedState: string | null;
}

export const defaultTable = 'sendonce_dedup';

/** The first statement of the store's own transactions. It keeps names from resolving to functions or operators of other roles. */
export const useSafeSearchPath = `SET LOCAL search_path = ${safeSearchPath}`;

/** The maximum length of the name in the option `table`, so that every name derived from it fits in Postgres's limit of 63 bytes. */
const maxTableLength = 63 - '_offsets_pkey'.length;

/**
 * Derives all names from the option `table`. The schema defaults to `public`. Throws {@link DedupConfigError} for anything but `table` or
 * `schema.table` in letters, digits and underscores.
 */
export function tableNames(configured: string = defaultTable): TableNames {
  const parsed = parseTable(configured, maxTableLength);
  if (parsed === null) {
    fail(
      'table',
      `${JSON.stringify(configured)} is invalid; use 'name' or 'schema.name' with letters, digits and underscores, at most ${maxTableLength} characters for the name`,
    );
  }
  const { schema, name } = parsed;
  return {
    keys: Array.from({ length: generationTables }, (_, index) => name(`_keys_${index}`)),
    view: name('_keys'),
    state: name('_state'),
    retentions: name('_retentions'),
    epochs: Array.from({ length: epochLocks }, (_, index) => name(`_epoch_${index}`)),
    offsets: name('_offsets'),
    claims: Array.from({ length: epochPhases }, (_, phase) => name(`_v3_claim_${phase}`)),
    claimOne: name('_v5_claim'),
    storeOffset: name('_v5_offset'),
    hasKey: name('_v6_has_key'),
    legacyClaims: Array.from({ length: epochPhases }, (_, phase) => name(`_claim_${phase}`)),
    versions: name('_versions'),
    surveys: name('_surveys'),
    groups: name('_v4_groups'),
    calls: name('_v7_calls'),
    home: name('_v9_home'),
    schema,
    unqualifiedState: configured.includes('.') ? null : unqualified(name('_state')),
  };
}
