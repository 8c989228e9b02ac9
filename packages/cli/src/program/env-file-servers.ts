// As with dotenv, the shell's variables win over those of `--env-file`. If the two name different servers, a command would act on the
// shell's, perhaps with the file's password. Letting the file win is no safer, since `DATABASE_URL=… sendonce --env-file .env` is a
// common way to choose another database. So the command is refused.
//
// `sendonce dev` and the test bed set their variables in order to override a `.env` file, so under them the shell always wins.

import { ConfigError, devVariable } from '@sendonce/foundation';
import { testBedVariable } from '@sendonce/testing/internal';
import type { Environment } from '../command-line/connection.ts';
import { variableOf } from '../databases/drivers.ts';

export interface Environments {
  readonly shell: Environment;
  readonly file: Environment;
}

/** The flags that name a server. */
export const serverFlags = ['brokers', 'postgres', 'redis'] as const;
type ServerFlag = (typeof serverFlags)[number];

const variablesByFlag = {
  brokers: ['KAFKA_BROKERS', 'KAFKA_PROPERTIES_FILE'],
  postgres: ['DATABASE_URL', 'PGHOST', 'PGPORT', 'PGDATABASE'],
  redis: ['REDIS_URL'],
};

const namesIn = (environment: Environment, names: readonly string[]): string[] =>
  names.filter((name) => variableOf(environment, name) !== undefined);
const namesServer = (environment: Environment, flag: ServerFlag): boolean =>
  namesIn(environment, variablesByFlag[flag]).length > 0;
const isRedirected = (shell: Environment): boolean => namesIn(shell, [devVariable, testBedVariable]).length > 0;

/** Returns the variables that a command uses. Brokers that only the file names get the file's login, and not one left in the shell. */
export function combined({ shell, file }: Environments): Environment {
  const ownsKafka = namesServer(file, 'brokers') && !namesServer(shell, 'brokers') && !isRedirected(shell);
  const winning = ownsKafka ? namesIn(file, Object.keys(file)).filter((name) => name.startsWith('KAFKA_')) : [];
  return { ...file, ...shell, ...Object.fromEntries(winning.map((name) => [name, file[name]])) };
}

/** @throws {ConfigError} if the shell and the file name different servers of a kind in `flags`. */
export async function checkServers({ shell, file }: Environments, flags: readonly ServerFlag[]): Promise<void> {
  if (isRedirected(shell)) return;
  for (const flag of flags) {
    if (!namesServer(shell, flag) || !namesServer(file, flag) || !(await differs[flag]({ shell, file }))) continue;
    const names = namesIn(shell, variablesByFlag[flag]).join(' and ');
    const alternative = flag === 'brokers' ? 'leave out --env-file' : `choose one with --${flag}`;
    throw new ConfigError(
      `--env-file and the shell’s ${names} name different servers. Unset ${names} to use the file’s, or ${alternative}.`,
      ['--env-file'],
    );
  }
}

const differs: Record<ServerFlag, (environments: Environments) => boolean | Promise<boolean>> = {
  brokers: async ({ shell, file }) =>
    (await import('@sendonce/transport-kafka/internal')).nameOtherClusters(shell, file),
  postgres: ({ shell, file }) =>
    databaseOf({ ...file, ...shell }) !== databaseOf({ ...shell, DATABASE_URL: undefined, ...file }),
  redis: ({ shell, file }) => redisOf(shell) !== redisOf(file),
};

function databaseOf(environment: Environment): string {
  const [url, host, port = '5432', name = ''] = variablesByFlag.postgres.map((each) => variableOf(environment, each));
  return url === undefined ? `${host?.toLowerCase()}:${port}/${name}` : placeOf(url, '5432');
}

const redisOf = (environment: Environment): string =>
  placeOf(variableOf(environment, 'REDIS_URL')!, '6379').replace(/\/0$/, '/');

/** Returns a URL's server and database, without its login. */
function placeOf(text: string, defaultPort: string): string {
  const url = URL.parse(text);
  if (url === null) return text;
  const { searchParams, hostname, port, pathname } = url;
  const host = searchParams.get('host') ?? hostname.toLowerCase();
  return `${host}:${searchParams.get('port') ?? (port || defaultPort)}${pathname || '/'}`;
}
