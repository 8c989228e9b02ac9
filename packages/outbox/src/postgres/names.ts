import { fail } from '@sendonce/kafka-protocol/option-reader';
import { parseTable, unquoted } from '@sendonce/postgres';

/** Quoted and schema-qualified, so that no search_path can redirect them. */
export interface TableNames {
  /** Unquoted, for messages and metrics. */
  readonly label: string;
  readonly schema: string;
  readonly rows: string;
  /** The sequence that numbers rows at their commit. */
  readonly ids: string;
  /** One row: the active relay. */
  readonly lease: string;
  /** One row for each migration that was applied. */
  readonly versions: string;
  /** One row for each live client, with its Kafka cluster. */
  readonly clients: string;
  /** The rows that are not due yet. Earlier releases do not know it. */
  readonly delayed: string;
  readonly dueIndex: string;
  /** The triggers, and their functions. */
  readonly assignId: string;
  readonly release: string;
  /** Finds the keys that failed rows hold back. */
  readonly failedIndex: string;
}

/** @throws {ConfigError} */
export function tableNames(given: unknown = 'sendonce_outbox'): TableNames {
  const parsed = parseTable(given, 48);
  if (parsed === null) {
    fail('table', '"name" or "schema.name" in letters, digits and underscores, with at most 48 for the name', given);
  }
  const { schema, name } = parsed;
  return {
    label: unquoted(name('')),
    schema,
    rows: name(''),
    ids: name('_commit_seq'),
    lease: name('_lease'),
    versions: name('_versions'),
    clients: name('_v3_clients'),
    delayed: name('_v4_delayed'),
    dueIndex: name('_v4_due'),
    assignId: name('_assign_id'),
    release: name('_release'),
    failedIndex: name('_failed'),
  };
}
