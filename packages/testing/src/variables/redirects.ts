/**
 * Decides which variables lead a service to throwaway servers instead of a developer's, and their values. The test bed and the command
 * share these rules.
 *
 * The input is a list of sources: the process's variables, and then the `.env` files, the likeliest first. A variable that only a file has
 * is set too, and is never deleted, because dotenv and `--env-file` fill in only what is missing.
 *
 * Each variable with a Postgres URL is redirected, whatever its name. URLs with the same database name share a throwaway database, even
 * on different hosts, since those are usually a pooler's and the server's own. Variables that spell such a URL in parts follow it. For any
 * other address in parts, the user must say what it is.
 *
 * No variable that could name a server is left blank, because dotenv-expand takes a blank one for missing, and fills it in again.
 *
 * @limit Test bed: `environment()` gives one database to URLs that have the same database name on different servers. They look the same as
 * a pooler's URL and the server's own. Call it once for each service, or set the second variable to the `url` of a `database()`.
 */
import { isIP } from 'node:net';
import { devNull } from 'node:os';
import { ConfigError } from '@sendonce/foundation';
import { type FieldReader, isPlainObject } from '@sendonce/foundation/option-reader';
import { type Address, addressesIn, type Location, leadsTo, type Source, valueIn } from './address-variables.ts';

export type { Source };

export const aliasTargets = [
  'DATABASE_URL',
  'PGHOST',
  'PGPORT',
  'PGUSER',
  'PGPASSWORD',
  'PGDATABASE',
  'KAFKA_BROKERS',
  'keep',
] as const;

/** A project's own variables, each with the standard one whose value it gets, or with `keep` if it belongs to another server. */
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
const postgresUrl = /^(?:prisma\+)?postgres(?:ql)?:\/\/(?:[^?]*@)?([^/?]*?)(?::(\d+))?(?:\/([^?]*))?(?:\?(.*))?$/;

/** JDBC's and SQLAlchemy's URLs, and libpq's keywords. */
const foreignConnection = /^(?:jdbc:postgresql:|postgres(?:ql)?\+\w+:\/\/|postgis:\/\/|(?:\w+=\S+\s+)*dbname=)/;

const noPostgres = 'there-is-no-throwaway-postgres';

interface Target {
  /** The name of the developer's database. */
  readonly database: string;
  /** The URL's parameters that choose a schema. */
  readonly parameters: readonly string[];
}

/**
 * Returns a URL whose host is a socket's folder that does not exist. The error of a connection shows `reason`. Nothing can listen on its port
 * either, which matters to code that has its own host.
 */
export const nowhere = (reason: string): string => `postgres://nobody@%2F${reason}:0/nowhere`;

/** Names the databases to replace. The first is the one for `DATABASE_URL` and the `PG…` variables, and is `''` if no URL names it. */
export function databasesIn(sources: readonly Source[]): string[] {
  const targets = targetsIn(sources);
  const names = Array.from(targets.values(), ({ database }) => database);
  return [...new Set([targets.get('DATABASE_URL')?.database ?? names[0] ?? '', ...names])];
}

/** Names the developer's database for each variable that has a Postgres URL. */
export function databasesByVariable(sources: readonly Source[]): Map<string, string> {
  return new Map(Array.from(targetsIn(sources), ([variable, { database }]) => [variable, database]));
}

/** Returns the variables to set. */
export function redirects(sources: readonly Source[], servers: Servers, aliases: Aliases = {}): Record<string, string> {
  const known = sources.flatMap((source) => Object.keys(source).filter((name) => source[name]));
  const { sslMode, ...parts } = partsOf(servers.databases?.[0] ?? nowhere(noPostgres));
  const variables: Record<string, string> = {
    ...Object.fromEntries(known.filter((name) => blanked.test(name)).map((name) => [name, ''])),
    ...(known.includes('PGSSLMODE') && { PGSSLMODE: sslMode }),
    ...insteadOfBlanks(sources, parts.PGHOST!),
    ...foreignConnectionsOf(sources, aliases),
    ...addressesOf(sources, servers, aliases),
    ...parts,
    ...urlsOf(sources, servers),
    KAFKA_BROKERS: servers.brokers,
  };
  // Without Postgres, DATABASE_URL is the only target that may be missing.
  const own = Object.entries(aliases).flatMap(([name, target]) =>
    target === 'keep' ? [] : [[name, variables[target] ?? nowhere(noPostgres)]],
  );
  // Postgres's own programs refuse the port of `nowhere`, and a test bed's URL without a port would take it.
  return { ...variables, ...(parts.PGPORT === '0' && { PGPORT: '5432' }), ...Object.fromEntries(own) };
}

/**
 * Returns the aliases that the user must add, because their variables would still lead to a developer's database.
 * @param isShared Whether the server has the developer's databases too, so that a name alone can reach one.
 */
export function missingAliases(sources: readonly Source[], aliases: Aliases, isShared: boolean): Aliases {
  const mapped = redirects(sources, { brokers: '', databases: databasesIn(sources).map(() => nowhere('')) }, aliases);
  const missing = addressesAmong(sources, aliases).flatMap(({ address, twin }) => {
    // On a shared server, such a port would still lead to the local host.
    const open = address.variables.filter(
      ({ name }) => !(name in (isShared && twin === null && isBarePort(address) ? aliases : mapped)),
    );
    const leadsAway = open.some(({ name, part }) => {
      // Postgres's Docker image reads POSTGRES_DB, which CI and Compose set for it alone.
      if (part === 'PGDATABASE') return isShared && (name !== 'POSTGRES_DB' || namesServer(address));
      return part === 'PGHOST' || part === 'PGPORT';
    });
    return leadsAway ? open : [];
  });
  return Object.fromEntries(missing.map(({ name, part }) => [name, part]));
}

/** Names the variables to remove after {@link redirects} has set its own. libpq refuses an empty service name, and dotenv fills in a missing one. */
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

/** A file's variables that name a server. With the last two, libpq fails, since no value makes it ignore them. */
function insteadOfBlanks([, ...files]: readonly Source[], host: string): Record<string, string> {
  const values = {
    KAFKA_PROPERTIES_FILE: devNull,
    PGHOSTADDR: isIP(host) === 0 ? 'remove-PGHOSTADDR-from-the-env-file' : host,
    PGSERVICE: 'remove-PGSERVICE-from-the-env-file',
  };
  return Object.fromEntries(Object.entries(values).filter(([name]) => files.some((file) => file[name])));
}

/** These belong to tools of other languages. Only a tool that is run fails, so the others in a workspace stop nothing. */
function foreignConnectionsOf(sources: readonly Source[], aliases: Aliases): Record<string, string> {
  const names = sources.flatMap((source) =>
    Object.keys(source).filter(
      (name) => foreignConnection.test(source[name]?.trim() ?? '') && aliases[name] !== 'keep',
    ),
  );
  return Object.fromEntries(names.map((name) => [name, nowhere('only-a-postgres-url-can-be-redirected')]));
}

const namesServer = (address: Address): boolean =>
  (valueIn(address, 'PGHOST') ?? valueIn(address, 'PGPORT')) !== undefined;

/** Compose publishes Postgres's port from such a variable, so most projects that have one need no alias. It follows the first database. */
const isBarePort = (address: Address): boolean =>
  address.isPostgres && valueIn(address, 'PGHOST') === undefined && valueIn(address, 'PGPORT') !== undefined;

/** Returns each address in parts that is not kept, with the name of the variable whose URL it spells. */
function addressesAmong(sources: readonly Source[], aliases: Aliases): { address: Address; twin: string | null }[] {
  const context: Source = Object.assign({}, ...sources.toReversed());
  const targets = targetsIn(sources);
  const urlsIn = (source: Source) =>
    Object.keys(source).flatMap((name) => {
      const url = targets.has(name) ? urlOf(source[name]) : null;
      return url === null ? [] : [{ name, url }];
    });
  const allUrls = sources.flatMap(urlsIn);
  return sources.flatMap((source) =>
    addressesIn(source, context)
      .filter(({ variables }) => !variables.some(({ name }) => aliases[name] === 'keep'))
      .map((address) => {
        const twin = [...urlsIn(source), ...allUrls].find(({ url }) => leadsTo(address, url));
        return { address, twin: twin?.name ?? null };
      }),
  );
}

/** A service without Postgres may keep another database in `DB_HOST`, so only what is known to be Postgres then leads nowhere. */
function addressesOf(sources: readonly Source[], servers: Servers, aliases: Aliases): Record<string, string> {
  const urls = urlsOf(sources, servers);
  const entries = addressesAmong(sources, aliases).flatMap(({ address, twin }) => {
    const isUnused = servers.databases === null && address.isPostgres && namesServer(address);
    if (twin === null && !isUnused && !isBarePort(address)) return [];
    const parts = partsOf(twin === null ? (servers.databases?.[0] ?? nowhere(noPostgres)) : urls[twin]!);
    return address.variables.map(({ name, part }) => [name, parts[part]]);
  });
  return Object.fromEntries(entries.toReversed());
}

function urlsOf(sources: readonly Source[], { databases }: Servers): Record<string, string> {
  const names = databasesIn(sources);
  const urls = Array.from(targetsIn(sources), ([variable, { database, parameters }]) => {
    const url = databases?.[names.indexOf(database)];
    if (url === undefined) return [variable, nowhere(noPostgres)];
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
      const target = urlOf(value);
      // The process's value wins over any file's, so one for another kind of database stays.
      const isOverridden = sources[0]![name] && urlOf(sources[0]![name]) === null;
      return target === null || isOverridden ? [] : [{ name, ...target }];
    });
    for (const { name, database, parameters } of own.filter(({ name }) => !targets.has(name))) {
      const twin = own.find((each) => each.database === database && targets.has(each.name));
      targets.set(name, { database: twin === undefined ? database : targets.get(twin.name)!.database, parameters });
    }
  }
  return targets;
}

function urlOf(value: string | undefined): (Target & Location) | null {
  const match = postgresUrl.exec(value?.trim() ?? '');
  if (match === null) return null;
  const [, host = '', port = '5432', database = '', query] = match;
  return { host, port, database, parameters: (query?.split('&') ?? []).filter(choosesSchema) };
}

const choosesSchema = (parameter: string): boolean => /^(schema=|search_path=|options=.*search_path)/.test(parameter);

function partsOf(text: string): Record<string, string> & { readonly sslMode: string } {
  const { hostname, port, username, password, pathname, searchParams } = new URL(text);
  const part = (name: string, encoded: string): string => searchParams.get(name) ?? decodeURIComponent(encoded);
  return {
    // The fallbacks are those of `pg`.
    PGHOST: part('host', hostname.replace(/^\[(.*)\]$/, '$1')) || 'localhost',
    PGPORT: part('port', port || '5432'),
    PGUSER: part('user', username),
    PGPASSWORD: part('password', password),
    PGDATABASE: decodeURIComponent(pathname.slice(1)) || part('user', username),
    sslMode: part('sslmode', 'disable'),
  };
}
