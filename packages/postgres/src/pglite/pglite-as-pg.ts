import { EventEmitter } from 'node:events';
import { sessionKey } from '../session/session-use.ts';

interface Results {
  readonly rows: readonly (readonly unknown[])[];
  readonly fields: readonly { readonly name: string; readonly dataTypeID: number }[];
  readonly affectedRows?: number;
  /** The SQL command, such as `INSERT`. Older versions of PGlite do not report it. */
  readonly command?: string;
  readonly rowCount?: number;
}

/** A handler's client on PGlite. */
export interface PGliteClient {
  readonly [sessionKey]: object;
  query(sql: string, parameters: readonly unknown[], options: object): Promise<Results>;
  exec(sql: string, options: object): Promise<readonly Results[]>;
}

type Parsers = Readonly<Record<number, (text: string) => unknown>>;

interface QueryConfig {
  readonly text: string;
  readonly values?: readonly unknown[];
  readonly rowMode?: string;
  readonly types?: { getTypeParser(oid: number, format: 'text'): Parsers[number] };
}

/**
 * Gives a handler's PGlite client the interface of a `pg` client, so that an ORM can keep its `pg` driver in tests.
 *
 * On PGlite, ORMs cannot use cursors, and a joined pool's `query` takes no callback. Kysely and TypeORM get rare types, such as `interval`,
 * as PGlite parses them. Test such code on a real Postgres.
 */
export class PGliteAsPg extends EventEmitter {
  readonly [sessionKey]: object;
  readonly #client: PGliteClient;

  constructor(client: PGliteClient) {
    super();
    this.#client = client;
    this[sessionKey] = client[sessionKey];
  }

  readonly query = async (given: string | QueryConfig, parameters?: readonly unknown[]): Promise<unknown> => {
    const config = typeof given === 'string' ? { text: given } : given;
    const values = parameters ?? config.values ?? [];
    const options = { rowMode: 'array', serializers, parsers: config.types === undefined ? pgParsers : unparsed() };
    // As with `pg`, text without parameters may hold several statements, which in PGlite only `exec` accepts.
    const results =
      values.length === 0
        ? await this.#client.exec(config.text, options)
        : [await this.#client.query(config.text, values, options)];
    const converted = results.map((result) => pgResult(result, config));
    return converted.length === 1 ? converted[0] : converted;
  };

  release(): void {}

  async end(): Promise<void> {}
}

function pgResult(
  { rows, fields, affectedRows, command, rowCount }: Results,
  { text, rowMode, types }: QueryConfig,
): object {
  const parsers = fields.map(({ dataTypeID }) => types?.getTypeParser(dataTypeID, 'text'));
  const parse = (value: unknown, index: number): unknown =>
    typeof value === 'string' && parsers[index] !== undefined ? parsers[index](value) : value;
  return {
    command: command ?? /\w+/.exec(text)?.[0].toUpperCase(),
    rowCount: rowCount ?? (affectedRows || rows.length),
    fields,
    rows: rows.map((row) =>
      rowMode === 'array'
        ? row.map(parse)
        : Object.fromEntries(row.map((value, index) => [fields[index]!.name, parse(value, index)])),
    ),
  };
}

/** Parsers that give `pg`'s results for the common types that PGlite reads differently: bytea, bigint, bigint[] and date. */
const pgParsers: Parsers = {
  17: (text) => Buffer.from(text.slice(2), 'hex'),
  20: String,
  1016: (text) => JSON.parse(text.replace(/-?\d+/g, '"$&"').replaceAll('{', '[').replaceAll('}', ']').toLowerCase()),
  1082: (text) => new Date(`${text}T00:00`),
};

/** The built-in types that `pg` and the ORMs parse all have OIDs below this number. */
const builtInOids = 4_096;
let identities: Parsers | undefined;

/** Returns parsers that leave every built-in type as text. PGlite has no option that turns all its parsers off. */
function unparsed(): Parsers {
  identities ??= new Array(builtInOids).fill(String);
  return identities;
}

/** Serializes parameters of every type as `pg` does: by the value's JavaScript type. PGlite would go by the parameter's SQL type. */
const serializers = new Proxy({}, { get: () => textOf });

function textOf(value: unknown): string {
  if (typeof value !== 'object' || value === null) return String(value);
  if (ArrayBuffer.isView(value))
    return `\\x${Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('hex')}`;
  if (value instanceof Date) return localTime(value);
  if (Array.isArray(value)) return `{${value.map(elementOf).join(',')}}`;
  const { toPostgres } = value as { readonly toPostgres?: unknown };
  return typeof toPostgres === 'function' ? textOf(toPostgres.call(value, textOf)) : JSON.stringify(value);
}

function elementOf(value: unknown): string {
  if (value === null || value === undefined) return 'NULL';
  return Array.isArray(value) ? textOf(value) : `"${textOf(value).replace(/["\\]/g, '\\$&')}"`;
}

/**
 * Formats a date in local time with its offset, as `pg` does. A column without a time zone ignores the offset, and is later read as local
 * time, so UTC would shift the value.
 */
function localTime(date: Date): string {
  const offsetMs = -60_000 * date.getTimezoneOffset();
  const offset = new Date(Math.abs(offsetMs)).toISOString().slice(11, 16);
  return new Date(date.getTime() + offsetMs).toISOString().replace('Z', `${offsetMs < 0 ? '-' : '+'}${offset}`);
}
