import type { Postgres } from '@sendonce/client';

/** Runs statements: a pool, or the client of one transaction. */
export interface Sql {
  query<Row extends object>(sql: string, parameters?: unknown[]): Promise<{ readonly rows: Row[] }>;
}

/** The service's database. Postgres, or PGlite inside the process. */
export interface Database extends Sql {
  /** For the sendonce client, which runs the transactions. */
  readonly postgres: Postgres;
  /** Runs several statements without parameters in one transaction, and without a time limit: for migrations. */
  exec(sql: string): Promise<void>;
  close(): Promise<void>;
}

/** The foreign key of a statement names something that is not there. */
export function isForeignKeyViolation(error: unknown): boolean {
  return (error as { code?: unknown } | null)?.code === '23503';
}

/**
 * An amount as the database gave it, in text.
 * @throws {RangeError} for one that a number can't hold exactly.
 */
export function minorUnits(text: string): number {
  const amount = Number(text);
  if (Number.isSafeInteger(amount)) return amount;
  throw new RangeError(`The amount ${text} is too large to be exact.`);
}
