import { DedupConfigError } from '../model/errors.ts';
import { epochLocks, epochPhases, generationTables } from './generations.ts';

/** Quoted and schema-qualified names of all that the store keeps in the database. */
export interface TableNames {
  /** One for each generation. */
  readonly keys: readonly string[];
  /** For people to look at: every remembered key. */
  readonly view: string;
  readonly state: string;
  /** What retention the deduplicators asked for, and until when that holds. */
  readonly retentions: string;
  /** Empty; their locks say which epochs have transactions. */
  readonly epochs: readonly string[];
  readonly offsets: string;
  /** The functions that claim, one for each phase of the epochs. */
  readonly claims: readonly string[];
  /** Those of migrations 1 and 2. Earlier releases call them, and replace them in their `ensureSchema()`. */
  readonly legacyClaims: readonly string[];
  /** One row for each migration that was applied. */
  readonly versions: string;
  /** For each namespace, whether it held format 1 keys when it was last searched. */
  readonly surveys: string;
  readonly schema: string;
  /** `state` as a search_path would find it; `null` where the caller named the schema. */
  readonly unqualifiedState: string | null;
}

export const defaultTable = 'sendonce_dedup';

/** `pg_temp` would come first if it were not named: whoever had the connection before may have left something there. */
export const safeSearchPath = 'pg_catalog, pg_temp';
/** For the store's own transactions. */
export const useSafeSearchPath = `SET LOCAL search_path = ${safeSearchPath}`;

const identifier = /^[A-Za-z_][A-Za-z0-9_]*$/;
/** PostgreSQL cuts names after 63 bytes, silently: the longest name we derive must not reach that. */
const maxTableLength = 63 - '_offsets_pkey'.length;

/** Without a schema they are in `public`. Throws {@link DedupConfigError} for anything but `table` or `schema.table` in letters, digits and underscores. */
export function tableNames(configured: string = defaultTable): TableNames {
  const parts = typeof configured === 'string' ? configured.split('.') : [];
  const table = parts.at(-1) ?? '';
  const usable =
    (parts.length === 1 || parts.length === 2) &&
    parts.every((part) => identifier.test(part) && part.length <= 63) &&
    table.length <= maxTableLength;
  if (!usable) {
    throw new DedupConfigError(
      `table: ${JSON.stringify(configured)} can't be used; write 'name' or 'schema.name', letters, digits and underscores, at most ${maxTableLength} for the name`,
      ['table'],
    );
  }
  const schema = parts.length === 2 ? parts[0] : 'public';
  // Never by search_path: where others may create tables and functions, theirs would be found instead.
  const name = (suffix: string): string => `"${schema}"."${table}${suffix}"`;
  return {
    keys: Array.from({ length: generationTables }, (_, index) => name(`_keys_${index}`)),
    view: name('_keys'),
    state: name('_state'),
    retentions: name('_retentions'),
    epochs: Array.from({ length: epochLocks }, (_, index) => name(`_epoch_${index}`)),
    offsets: name('_offsets'),
    claims: Array.from({ length: epochPhases }, (_, phase) => name(`_v3_claim_${phase}`)),
    legacyClaims: Array.from({ length: epochPhases }, (_, phase) => name(`_claim_${phase}`)),
    versions: name('_versions'),
    surveys: name('_surveys'),
    schema: `"${schema}"`,
    unqualifiedState: parts.length === 2 ? null : `"${table}_state"`,
  };
}
