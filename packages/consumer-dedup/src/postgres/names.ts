import { parseTable, safeSearchPath, unqualified } from '@sendonce/postgres';
import { fail } from '../model/option-values.ts';
import { epochLocks, epochPhases, generationTables } from './generations.ts';

/** Quoted and schema-qualified names of all that the store keeps in the database. */
export interface TableNames {
  /** One for each generation. */
  readonly keys: readonly string[];
  /** A view of all stored keys, for operators. */
  readonly view: string;
  readonly state: string;
  /** The retention periods that deduplicators have requested, and when each request expires. */
  readonly retentions: string;
  /** Empty tables, whose locks show which epochs have transactions. */
  readonly epochs: readonly string[];
  readonly offsets: string;
  /** The functions that claim, one for each phase of the epochs. */
  readonly claims: readonly string[];
  /** The functions for one key and for one offset. */
  readonly claimOne: string;
  readonly storeOffset: string;
  /** The function that finds an earlier transaction's key. */
  readonly hasKey: string;
  /** Those of migrations 1 and 2. Earlier releases call them, and replace them in their `ensureSchema()`. */
  readonly legacyClaims: readonly string[];
  /** One row for each migration that was applied. */
  readonly versions: string;
  /** For each namespace, whether it held format 1 keys when it was last searched. */
  readonly surveys: string;
  /** What consumer groups have announced lately. */
  readonly groups: string;
  /** External calls whose handlers have not committed, or have committed without their results. */
  readonly calls: string;
  readonly schema: string;
  /** `state` as a search_path would find it; `null` where the caller named the schema. */
  readonly unqualifiedState: string | null;
}

export const defaultTable = 'sendonce_dedup';

/** For the store's own transactions. */
export const useSafeSearchPath = `SET LOCAL search_path = ${safeSearchPath}`;

/** The longest derived name must fit. */
const maxTableLength = 63 - '_offsets_pkey'.length;

/** Without a schema they are in `public`. Throws {@link DedupConfigError} for anything but `table` or `schema.table` in letters, digits and underscores. */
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
    schema,
    unqualifiedState: configured.includes('.') ? null : unqualified(name('_state')),
  };
}
