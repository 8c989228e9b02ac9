/**
 * Decides which variables lead a service to throwaway servers instead of a developer's, and their values. The test bed and the command
 * share these rules.
 *
 * The input is a list of sources: the process's variables, and then the `.env` files, the likeliest first. A variable that only a file has
 * is set too, and is never deleted, because dotenv and `--env-file` fill in only what is missing.
 *
 * Each variable with a Postgres URL is redirected, whatever its name. URLs with the same database name share a throwaway database, even
 * on different hosts, since those are usually a pooler's and the server's own.
 *
 * @limit Test bed: `environment()` gives one database to URLs that have the same database name on different servers. Call it once for each
 * service, or set the second variable to the `url` of a `database()`.
 */
import { ConfigError } from '@sendonce/foundation';
import { type FieldReader, isPlainObject } from '@sendonce/foundation/option-reader';

export type Source = Readonly<Record<string, string | undefined>>;

export const aliasTargets = [
  'DATABASE_URL',
  'PGHOST',
  'PGPORT',
  'PGUSER',
  'PGPASSWORD',
  'PGDATABASE',
  'KAFKA_BROKERS',
] as const;

/** A project's own variables, each with the standard one whose value it gets. */
export type Aliases = Readonly<Record<string, (typeof aliasTargets)[number]>>;

export interface Servers {
  readonly brokers: string;
  /** A URL for each name of {@link databasesIn}, in that order, or `null` if there is no Postgres. */
  readonly databases: readonly string[] | null;
}

/** With these, a client would try TLS or a login on the throwaway broker, or libpq would ignore `PGHOST`. */
const blanked =
  /^(KAFKA_(SSL(_CA|_CERT|_KEY|_PASSPHRASE)?|SASL_(MECHANISM|USERNAME|PASSWORD|TOKEN)|PROPERTIES_FILE)|PGHOSTADDR|PGSERVICE)$/;

/** `URL` would refuse several hosts, a socket's empty host, and a placeholder for the port. */
const postgresUrl = /^(?:prisma\+)?postgres(?:ql)?:\/\/(?:[^?]*@)?[^/?]*(?:\/([^?]*))?(?:\?(.*))?$/;

interface Target {
  /** The name of the developer's database. */
  readonly database: string;
  /** The URL's parameters that choose a schema. */
  readonly parameters: readonly string[];
}

/** Returns a URL whose host is a socket's folder that does not exist. The error of a connection shows `reason`. */
export const nowhere = (reason: string): string => `postgres://nobody@%2F${reason}/nowhere`;

/** Names the databases to replace. The first is the one for `DATABASE_URL` and the `PG…` variables, and is `''` if no URL names it. */
export function databasesIn(sources: readonly Source[]): string[] {
  const targets = targetsIn(sources);
  const names = Array.from(targets.values(), ({ database }) => database);
  return [...new Set([targets.get('DATABASE_URL')?.database ?? names[0] ?? '', ...names])];
}

/** Returns the variables to set. */
export function redirects(sources: readonly Source[], servers: Servers, aliases: Aliases = {}): Record<string, string> {
  const known = sources.flatMap((source) => Object.keys(source).filter((name) => source[name]));
  const { sslMode, ...parts } = partsOf(servers.databases?.[0] ?? nowhere('there-is-no-throwaway-postgres'));
  const variables: Record<string, string> = {
    ...Object.fromEntries(known.filter((name) => blanked.test(name)).map((name) => [name, ''])),
    ...(known.includes('PGSSLMODE') && { PGSSLMODE: sslMode }),
    ...parts,
    ...urlsOf(sources, servers),
    KAFKA_BROKERS: servers.brokers,
  };
  const own = Object.entries(aliases).map(([name, target]) => [name, variables[target] ?? '']);
  return { ...variables, ...Object.fromEntries(own) };
}

/**
 * Names the variables to remove after {@link redirects} has set its own. libpq refuses an empty service name. That of a file stays empty all
 * the same, or dotenv would fill it in.
 */
export function removals([, ...files]: readonly Source[]): string[] {
  return files.some((file) => file.PGSERVICE) ? [] : ['PGSERVICE'];
}

export const readAliases: FieldReader<Aliases> = (given = {}, field) => {
  const targets: readonly unknown[] = aliasTargets;
  if (isPlainObject(given) && Object.values(given).every((each) => targets.includes(each))) return given as Aliases;
  // The value is not echoed: it may be a password.
  const message = `${field} must map each of your variables to one of ${aliasTargets.join(', ')}, as in { DB_HOST: 'PGHOST' }.`;
  throw new ConfigError(message, [field]);
};

function urlsOf(sources: readonly Source[], { databases }: Servers): Record<string, string> {
  const names = databasesIn(sources);
  const urls = Array.from(targetsIn(sources), ([variable, { database, parameters }]) => {
    const url = databases?.[names.indexOf(database)];
    if (url === undefined) return [variable, ''];
    const [base, query] = url.split(/\?(.*)/);
    const all = [
      ...(query?.split('&') ?? []).filter((each) => parameters.length === 0 || !choosesSchema(each)),
      ...parameters,
    ];
    return [variable, all.length === 0 ? base : `${base}?${all.join('&')}`];
  });
  return { ...(databases !== null && { DATABASE_URL: databases[0]! }), ...Object.fromEntries(urls) };
}

/**
 * The first source that has a URL for a variable decides. But two variables that agree in one file stay together: CI often sets only
 * `DATABASE_URL`, and a migration through the file's `DIRECT_URL` must still reach the service's database.
 */
function targetsIn(sources: readonly Source[]): Map<string, Target> {
  const targets = new Map<string, Target>();
  for (const source of sources) {
    const own = Object.entries(source).flatMap(([name, value]) => {
      const target = targetOf(value);
      // The process's value wins over any file's, so one for another kind of database stays.
      const isOverridden = sources[0]![name] && targetOf(sources[0]![name]) === null;
      return target === null || isOverridden ? [] : [{ name, ...target }];
    });
    for (const { name, database, parameters } of own.filter(({ name }) => !targets.has(name))) {
      const twin = own.find((each) => each.database === database && targets.has(each.name));
      targets.set(name, { database: twin === undefined ? database : targets.get(twin.name)!.database, parameters });
    }
  }
  return targets;
}

function targetOf(value: string | undefined): Target | null {
  const match = postgresUrl.exec(value?.trim() ?? '');
  return match && { database: match[1] ?? '', parameters: (match[2]?.split('&') ?? []).filter(choosesSchema) };
}

const choosesSchema = (parameter: string): boolean => /^(schema=|search_path=|options=.*search_path)/.test(parameter);

function partsOf(text: string): Record<string, string> & { readonly sslMode: string } {
  const { hostname, port, username, password, pathname, searchParams } = new URL(text);
  const part = (name: string, encoded: string): string => searchParams.get(name) ?? decodeURIComponent(encoded);
  return {
    PGHOST: part('host', hostname.replace(/^\[(.*)\]$/, '$1')),
    PGPORT: part('port', port || '5432'),
    PGUSER: part('user', username),
    PGPASSWORD: part('password', password),
    PGDATABASE: decodeURIComponent(pathname.slice(1)),
    sslMode: part('sslmode', 'disable'),
  };
}
