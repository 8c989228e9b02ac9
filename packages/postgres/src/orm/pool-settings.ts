/**
 * Compares the settings of a joined library's own connections with those of the client's pool, on which its statements run in a handler.
 *
 * Settings are compared by their effect, as Postgres reports it, because there are many ways to make one.
 *
 * Another `search_path`, role or custom setting decides which rows a statement reaches, so it is a conflict, which destination.ts refuses.
 * Another time zone is applied to the library's statements (see transaction/time-zones.ts). A lost timeout and other `options` are warnings.
 *
 * @limit ORMs: Postgres does not list custom settings, so sendonce compares only those in a joined library's `options`. It cannot see a
 * tenant that Knex's `afterCreate` or a `connect` listener sets. Set a tenant in the handler instead. Compare options of the driver, such as
 * `query_timeout`, yourself.
 */
import { onPrimary, type Row } from '../model/statement.ts';
import type { ZonePair } from '../session/session-host.ts';

/** The timeouts of a statement. Those of a transaction are left out, because in a handler they would apply to sendonce's. */
export const timeouts: readonly string[] = ['statement_timeout', 'lock_timeout'];

/** The built-in settings that are compared. The role comes first, since it may be needed to set the others. */
export const comparedSettings: readonly string[] = ['role', 'search_path', 'timezone', ...timeouts];

/** A column for each timeout, in seconds. */
const timeoutColumns: string = timeouts
  .map((name) => `pg_catalog.date_part('epoch', pg_catalog.current_setting('${name}')::interval)::text AS ${name}`)
  .join(', ');

/** Selects where each timeout's value comes from. A role may lack the privilege for this, so it is a query of its own. */
export const selectTimeoutSources: string = `${onPrimary} SELECT ${timeouts.map((name) => `(SELECT source FROM pg_catalog.pg_show_all_settings() WHERE name = '${name}') AS ${name}_source`).join(', ')}`;

/**
 * Returns the columns that {@link compareSettings} reads. One time zone has many names, so `offsets` identifies it by its offsets on
 * 1 January and 1 July.
 */
export function settingsColumns(custom: readonly string[]): string {
  const values = custom.map((name, at) => `, COALESCE(pg_catalog.current_setting('${name}', true), '') AS custom${at}`);
  return `pg_catalog.array_to_string(pg_catalog.current_schemas(false), ', ') AS search_path,
  pg_catalog.current_setting('search_path') AS given_path, current_user::text AS role,
  pg_catalog.current_setting('TimeZone') AS timezone,
  ARRAY(SELECT pg_catalog.date_part('timezone', pg_catalog.date_trunc('year', pg_catalog.now()) + later)
    FROM pg_catalog.unnest('{0, 6 months}'::interval[]) later)::text AS offsets,
  ${timeoutColumns}${values.join('')}`;
}

interface PoolSettings {
  /** A connection's values of {@link settingsColumns}, and those of {@link selectTimeoutSources} if they are known. */
  readonly row: Row;
  /** The pool's `options` string. */
  readonly options: unknown;
}

interface OwnSettings extends PoolSettings {
  /** The settings for which the row shows the handler's value instead of the pool's. They count as different. */
  readonly hidden: readonly string[];
}

interface LibrarySettings extends PoolSettings {
  /** The names that were passed to {@link settingsColumns}. */
  readonly custom: readonly string[];
  /** Whether the library may send settings of its own on each new connection. */
  readonly setsUpSessions: boolean;
  /** Whether a timeout that SQL has set may come from a hook that runs at each checkout, and therefore in a handler too. */
  readonly mayRepeatSettings: boolean;
  /** The timeouts that the handler has set, or is about to set. Those of the client's pool do not matter then. */
  readonly ownTimeouts: readonly string[];
}

/** A setting with which the library's statements would reach other rows. */
export interface Conflict {
  readonly name: string;
  readonly problem: string;
  /** The library's value, as it is written in `options`. */
  readonly value: string;
}

export interface SettingsDifference {
  readonly conflicts: readonly Conflict[];
  /** The two time zones, or `null` if they agree. */
  readonly timeZones: ZonePair | null;
  readonly warning: { readonly text: string; readonly isOnlyTimeouts: boolean } | null;
}

/** Returns the names of the custom settings in a pool's `options`, which its URL can hold too. */
export function customSettingsOf(
  pool: { readonly options?: unknown; readonly connectionString?: unknown } = {},
): string[] {
  const inUrl = new URLSearchParams(String(pool.connectionString).split('?')[1]).get('options');
  return entriesOf(inUrl ?? pool.options)
    .map(nameIn)
    .filter((name) => /^[\w$]+\.[\w.$]+$/.test(name));
}

export function compareSettings(theirs: LibrarySettings, ours: OwnSettings): SettingsDifference {
  const differs = (name: string, column = name): boolean =>
    ours.hidden.includes(name) || theirs.row[column] !== ours.row[column];
  const builtIn = ['search_path', 'role', ...ours.hidden.filter((name) => name === 'timezone')]
    .filter((name) => differs(name))
    .map((name) => ({
      name,
      problem: `its ${name} is "${theirs.row[name]}", but they run with "${ours.row[name]}"`,
      value: optionValue(name, theirs.row),
    }));
  // A custom setting's value is never shown, since it may be secret.
  const custom = theirs.custom
    .filter((name, at) => differs(name, `custom${at}`))
    .map((name) => ({ name, problem: `they lack its value of ${name}`, value: '…' }));
  const zones = { library: String(theirs.row.timezone), pool: String(ours.row.timezone) };
  return {
    conflicts: [...builtIn, ...custom],
    timeZones: theirs.row.offsets === ours.row.offsets ? null : zones,
    warning: warningOf(theirs, ours),
  };
}

/** Describes the conflicts, with the pool options that end them. */
export function describeConflicts(conflicts: readonly Conflict[]): string {
  const problems = conflicts.map(({ problem }) => problem).join(', and ');
  const options = conflicts.map(({ name, value }) => `-c ${name}=${value}`).join(' ');
  return `in a handler, this object's statements use a connection of the client's pool, and could reach other rows there: ${problems}. Give the client's pool { options: ${JSON.stringify(options)} }, appended to any that it has. For a tenant, use one pool, and SET LOCAL in the handler`;
}

function warningOf(theirs: LibrarySettings, ours: PoolSettings): SettingsDifference['warning'] {
  const lost = timeouts.filter((name) => !theirs.ownTimeouts.includes(name) && isLost(name, theirs, ours));
  const problems = [
    ...lost.map(
      (name) =>
        `its ${name} is ${timeoutOf(theirs, name).ms} ms, but they run with ${timeoutOf(ours, name).ms || 'none'}`,
    ),
    ...(hasSameOptions(theirs, ours) ? [] : ['the pools have different "options"']),
  ];
  if (problems.length === 0) return null;
  // A timeout is given as pg's own option, since that would override one in `options`.
  const remedies = lost.map((name) => `${name}: ${timeoutOf(theirs, name).ms}`);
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
  const value = name === 'search_path' ? String(row.given_path).replace(/("[^"]*")|\s+/g, '$1') : String(row[name]);
  return value.replace(/[\\\s]/g, '\\$&');
}

/** Returns the `name=value` entries of an `options` string. */
function entriesOf(options: unknown): string[] {
  const words = String(options ?? '').match(/(?:\\.|\S)+/g) ?? [];
  return words.map((word) => word.replace(/^(?:-c|--)/, '')).filter((entry) => entry !== '');
}

function nameIn(entry: string): string {
  return entry.split('=')[0]!.toLowerCase();
}

/** Compares the pools' `options`, apart from the settings that are compared by their effect. */
function hasSameOptions(theirs: LibrarySettings, ours: PoolSettings): boolean {
  const ignored = [...comparedSettings, ...theirs.custom];
  const restOf = ({ options }: PoolSettings): string[] =>
    entriesOf(options).filter((entry) => !ignored.includes(nameIn(entry)));
  const [theirEntries, ourEntries] = [restOf(theirs), restOf(ours)];
  // The client's pool needs further `options` to match the settings that a library sends.
  return theirs.setsUpSessions
    ? theirEntries.every((entry) => ourEntries.includes(entry))
    : String(theirEntries) === String(ourEntries);
}
