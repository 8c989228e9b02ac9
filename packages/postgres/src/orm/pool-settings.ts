/**
 * Compares the settings of a joined library's own connections with those of the client's pool, on which its statements run in a handler.
 *
 * Settings are compared by their effect, as Postgres reports it, because there are many ways to make one. For the same reason the remedy is
 * built from Postgres's values: Sequelize's time zone `+05:30` is `<+05:30>-05:30` there, and a bare `+05:30` would lie west of Greenwich.
 * Postgres does not list custom settings such as `app.tenant`, so those are compared only as text in the pools' `options`.
 *
 * @limit ORMs: `SENDONCE_JOINED_POOL_DIFFERS` reports only some differences between a joined library's pool and the client's: other
 * `options`, another role or `search_path`, a stricter `statement_timeout` or `lock_timeout`, and, for Sequelize, Knex and pg-promise,
 * another time zone. Compare all other settings yourself, such as `query_timeout`, or a tenant that Knex's `afterCreate` sets. Compare the
 * timeouts too if a hook or handler changes settings, since sendonce can then miss a difference.
 *
 * @limit ORMs: Only Sequelize, Knex and pg-promise keep their own type parsers in a handler. If another library's pool has parsers of its
 * own, give them to the client's pool too.
 */
import { onPrimary, type Row } from '../model/statement.ts';

/** The timeouts of a statement. Those of a transaction are left out, because in a handler they would apply to sendonce's. */
export const timeouts: readonly string[] = ['statement_timeout', 'lock_timeout'];

/** A column for each timeout, in seconds. */
export const timeoutColumns: string = timeouts
  .map((name) => `pg_catalog.date_part('epoch', pg_catalog.current_setting('${name}')::interval)::text AS ${name}`)
  .join(', ');

/** Selects where each timeout's value comes from. A role may lack the privilege for this, so it is a query of its own. */
export const selectTimeoutSources: string = `${onPrimary} SELECT ${timeouts.map((name) => `(SELECT source FROM pg_catalog.pg_show_all_settings() WHERE name = '${name}') AS ${name}_source`).join(', ')}`;

/**
 * The columns that {@link settingsDifference} reads. One time zone has many names, so `offsets` identifies it by its offsets on 1 January
 * and 1 July.
 */
export const settingsColumns: string = `pg_catalog.array_to_string(pg_catalog.current_schemas(false), ', ') AS search_path,
  pg_catalog.current_setting('search_path') AS given_path, current_user::text AS role,
  pg_catalog.current_setting('TimeZone') AS timezone,
  ARRAY(SELECT pg_catalog.date_part('timezone', pg_catalog.date_trunc('year', pg_catalog.now()) + later)
    FROM pg_catalog.unnest('{0, 6 months}'::interval[]) later)::text AS offsets,
  ${timeoutColumns}`;

export interface PoolSettings {
  /** A connection's values of {@link settingsColumns}, and those of {@link selectTimeoutSources} if they are known. */
  readonly row: Row;
  /** The pool's `options` string. */
  readonly options: unknown;
}

/** What is known of the settings that a handler makes by itself. */
export interface HandlerSettings {
  /** Whether a timeout that SQL has set may come from a hook that runs at each checkout, and therefore in a handler too. */
  readonly mayRepeatSettings: boolean;
  /** The timeouts that the handler has set, or is about to set. Those of the client's pool do not matter then. */
  readonly ownTimeouts: readonly string[];
}

export interface LibrarySettings extends PoolSettings, HandlerSettings {
  /** Whether the library may send settings of its own on each new connection. */
  readonly setsUpSessions: boolean;
}

export interface SettingsDifference {
  readonly text: string;
  /** Whether only timeouts differ, so that no statement has another meaning. */
  readonly isOnlyTimeouts: boolean;
}

/** Describes the library's settings that the client's pool lacks, with the pool options that add them, or returns `null`. */
export function settingsDifference(theirs: LibrarySettings, ours: PoolSettings): SettingsDifference | null {
  const byEffect = ['search_path', 'role', ...(theirs.setsUpSessions ? ['timezone'] : [])];
  const effectOf = ({ row }: PoolSettings, name: string): unknown => row[name === 'timezone' ? 'offsets' : name];
  const differing = byEffect.filter((name) => effectOf(theirs, name) !== effectOf(ours, name));
  const lost = timeouts.filter((name) => !theirs.ownTimeouts.includes(name) && isLost(name, theirs, ours));
  const problems = [
    ...differing.map((name) => `its ${name} is "${theirs.row[name]}", but they run with "${ours.row[name]}"`),
    ...lost.map(
      (name) =>
        `its ${name} is ${timeoutOf(theirs, name).ms} ms, but they run with ${timeoutOf(ours, name).ms || 'none'}`,
    ),
    ...(hasSameOptions(theirs, ours, [...byEffect, ...timeouts]) ? [] : ['the pools have different "options"']),
  ];
  if (problems.length === 0) return null;
  const options = differing.map((name) => `-c ${name}=${optionValue(name, theirs.row)}`).join(' ');
  // A timeout is given as pg's own option, since that would override one in `options`.
  const remedies = [
    ...(options === '' ? [] : [`options: ${JSON.stringify(options)}`]),
    ...lost.map((name) => `${name}: ${timeoutOf(theirs, name).ms}`),
  ];
  const remedy = remedies.length === 0 ? '' : `. Give the client's pool { ${remedies.join(', ')} }`;
  return { text: problems.join(', and ') + remedy, isOnlyTimeouts: problems.length === lost.length };
}

function timeoutOf({ row }: PoolSettings, name: string): { readonly ms: number; readonly source: unknown } {
  return { ms: Math.round(Number(row[name]) * 1_000), source: row[`${name}_source`] };
}

/** Whether the library has set a timeout itself, and its statements may run for longer in a handler. A timeout of 0 is none. */
function isLost(name: string, theirs: LibrarySettings, ours: PoolSettings): boolean {
  const [{ ms, source }, ourMs] = [timeoutOf(theirs, name), timeoutOf(ours, name).ms];
  const isOwn = source === 'client' || (source === 'session' && !theirs.mayRepeatSettings);
  return isOwn && ms > 0 && (ourMs === 0 || ourMs > ms);
}

/** Returns a setting's value as it is written in `options`, where a space ends it unless a backslash escapes that. */
function optionValue(name: string, row: Row): string {
  if (name === 'timezone' && row.timezone === '<+00>-00') return 'UTC';
  const value = name === 'search_path' ? String(row.given_path).replace(/("[^"]*")|\s+/g, '$1') : String(row[name]);
  return value.replace(/[\\\s]/g, '\\$&');
}

/** Compares the pools' `options`, apart from the settings that are `ignored`. Their values are never shown, since they may be secret. */
function hasSameOptions(theirs: LibrarySettings, ours: PoolSettings, ignored: readonly string[]): boolean {
  const entriesOf = ({ options }: PoolSettings): string[] =>
    (String(options ?? '').match(/(?:\\.|\S)+/g) ?? [])
      .map((word) => word.replace(/^(?:-c|--)/, ''))
      .filter((entry) => entry !== '' && !ignored.includes(entry.split('=')[0]!.toLowerCase()));
  const [theirEntries, ourEntries] = [entriesOf(theirs), entriesOf(ours)];
  // The client's pool needs further `options` to match the settings that a library sends.
  return theirs.setsUpSessions
    ? theirEntries.every((entry) => ourEntries.includes(entry))
    : String(theirEntries) === String(ourEntries);
}
