/**
 * Finds the variables that hold a Postgres address in parts, such as `DB_HOST`, `DB_PORT` and `DB_NAME`. A migration that reads them runs
 * before sendonce sees a pool, so only their names and values can show the danger.
 *
 * Variables that differ only in the word for their part form one address. An address counts if its names or its port suggest a database,
 * and nothing shows that it is another kind of server.
 */
import { isLoopback } from '@sendonce/foundation';

export type Source = Readonly<Record<string, string | undefined>>;

/** The words for each part, by the standard variable that holds it. */
const partWords = {
  PGHOST: ['HOST', 'HOSTNAME', 'SERVER', 'ADDRESS', 'ADDR', 'ENDPOINT', 'SOCKET'],
  PGPORT: ['PORT'],
  PGUSER: ['USER', 'USERNAME'],
  PGPASSWORD: ['PASSWORD', 'PASS', 'PWD'],
  PGDATABASE: ['DATABASE', 'NAME', 'DB', 'DBNAME'],
} as const;

export type Part = keyof typeof partWords;

export interface AddressVariable {
  readonly name: string;
  readonly part: Part;
  readonly value: string;
}

export interface Address {
  readonly variables: readonly AddressVariable[];
  /** Whether a name, the port or a dialect says Postgres, and not only "database". */
  readonly isPostgres: boolean;
}

/** Where a URL leads. */
export interface Location {
  readonly host: string;
  readonly port: string;
  readonly database: string;
}

const wordIn = (words: string): RegExp => new RegExp(`(?:^|_)(?:${words})(?:_|$)`);
const postgresWords = 'PG|PGSQL|PSQL|PGBOUNCER|POSTGRES|POSTGRESQL|POSTGIS|TIMESCALE|TIMESCALEDB';
const databaseWords = `${postgresWords}|DB|DATABASE|DATASOURCE|SQL|RDS|TYPEORM|SEQUELIZE|KNEX|MIKRO_ORM`;
const namesPostgres = wordIn(postgresWords);
const namesDatabase = wordIn(databaseWords);
const endsInDatabase = new RegExp(`(?:^|_)(?:${databaseWords})_*$`);
/** Other databases, the tools and tunnels beside one, and what Kubernetes and Docker's links set for every container. */
const namesOtherServer = wordIn(
  'MYSQL|MARIA|MARIADB|MSSQL|ORACLE|SQLITE|MONGO|MONGODB|REDIS|VALKEY|INFLUX|DYNAMO|COSMOS|COUCH|CLICKHOUSE|CASSANDRA|ELASTIC|NEO4J|' +
    'GRAPH|QDRANT|CHROMA|SQL_?SERVER|FIREBASE|EMULATOR|SSH|BASTION|FORWARD|(?:EXPORTER|STUDIO|UI|SERVICE|TCP)_[A-Z]+$',
);
/** SQL Server, Oracle, MySQL, Redis, Neo4j, InfluxDB, ClickHouse, Cassandra, Elasticsearch and MongoDB. */
const otherPorts = ['1433', '1521', '3306', '6379', '7687', '8086', '8123', '9042', '9200', '27017'];
const dialectWords = ['TYPE', 'DIALECT', 'CLIENT', 'CONNECTION', 'DRIVER', 'ENGINE', 'ADAPTER', 'PROVIDER'];
const otherDialect = /^(?!.*\/).*(?:mysql|maria|sqlite|mssql|sqlsrv|sqlserver|oracle|mongo)/i;
const otherUrl = /^(?:mysql2?|mariadb|mssql|sqlserver|mongodb(?:\+srv)?):\/\/(?:[^?]*@)?([^/?:;]*)/;

/** A host may have a word behind it, as in `DB_HOST_REPLICA`. */
const hostName = new RegExp(`^(.+_|PG|DB)(?:${partWords.PGHOST.join('|')}|HOST(_(?!(?:PORT|CA|CERT|KEY)$)[A-Z\\d]+))$`);
const hostValue = /^(?!(?:true|false|\d+)$|\w+:\/\/)[\w./:%,[\]-]+$/i;
const portValue = /^\d+$/;

/** Returns the addresses that `source` has a variable of. `context` supplies the other variables of each. */
export function addressesIn(source: Source, context: Source): Address[] {
  const all = new Map<string, { readonly name: string; readonly value: string }>();
  for (const [name, value] of [...Object.entries(context), ...Object.entries(source)])
    if (value?.trim()) all.set(normalized(name), { name, value: value.trim() });
  const patterns = new Set(Object.keys(source).flatMap((name) => patternOf(normalized(name)) ?? []));
  return [...patterns].flatMap((pattern) => {
    const find = (words: readonly string[]) => words.flatMap((word) => all.get(pattern.replace('*', word)) ?? []);
    const variables = (Object.keys(partWords) as Part[])
      .flatMap((part) => find(partWords[part]).map((each) => ({ ...each, part })))
      .filter(holdsItsPart);
    const dialects = find(dialectWords).map(({ value }) => value);
    return addressOf(pattern.replace('*', '_'), variables, dialects, source) ?? [];
  });
}

export const valueIn = ({ variables }: Pick<Address, 'variables'>, part: Part): string | undefined =>
  variables.find((each) => each.part === part)?.value;

/** Whether each part that the address has is that of `location`. */
export function leadsTo(address: Address, { host, port, database }: Location): boolean {
  return (
    isSameHost(valueIn(address, 'PGHOST') ?? host, host) &&
    (valueIn(address, 'PGPORT') ?? port) === port &&
    (valueIn(address, 'PGDATABASE') ?? database) === database
  );
}

const normalized = (name: string): string => name.toUpperCase().replaceAll(/[.-]/g, '_');

const isSameHost = (a: string, b: string): boolean => a === b || (isLoopback(a) && isLoopback(b));

/** Returns the name with `*` for its part, if the variable can lead to a database without any other. */
function patternOf(name: string): string | null {
  const host = hostName.exec(name);
  if (host !== null) return `${host[1]}*${host[2] ?? ''}`;
  const prefix = /^(.+?)(?:PORT|DATABASE|NAME|DB)$/.exec(name)?.[1];
  return prefix !== undefined && endsInDatabase.test(prefix) ? `${prefix}*` : null;
}

function holdsItsPart({ part, value }: AddressVariable): boolean {
  if (part === 'PGHOST') return hostValue.test(value);
  if (part === 'PGPORT') return portValue.test(value);
  return part !== 'PGDATABASE' || !value.includes('/');
}

function addressOf(
  words: string,
  variables: readonly AddressVariable[],
  dialects: readonly string[],
  source: Source,
): Address | null {
  const [host, port] = [valueIn({ variables }, 'PGHOST'), valueIn({ variables }, 'PGPORT')];
  if (host === undefined && !(endsInDatabase.test(words) && (port ?? valueIn({ variables }, 'PGDATABASE'))))
    return null;
  if (namesOtherServer.test(normalized(variables[0]!.name)) || dialects.some((each) => otherDialect.test(each)))
    return null;
  const isPostgres =
    port === '5432' || namesPostgres.test(words) || dialects.some((each) => /^pg|postgres/i.test(each));
  if (isPostgres) return { variables, isPostgres };
  // Many servers share the loopback address, so a URL with that host shows nothing.
  const isInOtherUrl =
    host !== undefined &&
    !isLoopback(host) &&
    Object.values(source).some((each) => otherUrl.exec(each ?? '')?.[1] === host);
  return namesDatabase.test(words) && !otherPorts.includes(port ?? '') && !isInOtherUrl
    ? { variables, isPostgres }
    : null;
}
