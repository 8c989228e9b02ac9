/**
 * Points a command at the workspace's running `sendonce dev`, but only if nothing names a server: no flag, variable or `--config`. A
 * development broker beside a real database loses events, so a command gets all of its servers from `dev`, or none.
 */

import type { Command } from 'commander';
import type { Environment } from '../command-line/connection.ts';
import { kafkaFlagsOf, printable } from '../command-line/parser.ts';
import { isRepeatable } from '../command-line/repeated-flags.ts';
import type { Surroundings } from '../command-line/surroundings.ts';
import { variableOf } from '../databases/drivers.ts';
import { nameOfUrl } from '../databases/inspected-database.ts';
import { databaseNameOf, projectOf } from '../dev/folder.ts';
import { loginVariablesOf, namesDevBroker } from '../dev/login.ts';
import type { Addresses } from '../dev/messages.ts';
import { runningDev } from '../dev/running.ts';
import { configOf } from './config-flag.ts';

const serverVariables = [
  'KAFKA_BROKERS',
  'KAFKA_PROPERTIES_FILE',
  'DATABASE_URL',
  'PGHOST',
  'PGPORT',
  'PGDATABASE',
  'PGUSER',
];

const used = new WeakMap<Command, Addresses>();

/** Returns the `sendonce dev` that a command uses, if its action is running. */
export const devOf = (command: Command): Addresses | undefined => used.get(command);

/** Call it after `--config` is loaded. It changes the variables of `environment`, and the command's `--postgres`. */
export async function useDev(command: Command, { environment, stderr }: Surroundings): Promise<void> {
  if (['dev', 'broker'].includes(command.name()) || command.opts().sql) return;
  const dev = await runningDev(environment);
  if (dev === null) return;
  const say = (line: string): void => void stderr.write(`${printable(line)}\n`);
  const option = namingOptionOf(command);
  // A command that `dev` itself runs has been given its servers.
  if (option === null && environment.SENDONCE_DEV && environment.KAFKA_BROKERS === dev.brokers)
    return void used.set(command, dev);
  const naming = option ?? namingVariableOf(command, environment);
  const variables = environment as Record<string, string | undefined>;
  if (naming !== null) {
    const brokers = kafkaFlagsOf(command).brokers ?? configOf(command)?.kafka?.brokers ?? environment.KAFKA_BROKERS;
    if (namesDevBroker(brokers, dev)) useBroker(String(brokers), dev, variables);
    if (!environment.SENDONCE_DEV) say(`Not using the running "sendonce dev", since ${naming} is set.`);
    return;
  }
  used.set(command, dev);
  deleteMatching(/^PGSSL/, variables);
  useBroker(dev.brokers, dev, variables);
  say(`Using the servers of "sendonce dev"${useDatabases(command, dev, variables)}.`);
}

/** The shell's settings for TLS and logins are meant for real servers. */
function useBroker(address: string, dev: Addresses, variables: Record<string, string | undefined>): void {
  deleteMatching(/^KAFKA_(SSL|SASL)/, variables);
  Object.assign(variables, { KAFKA_BROKERS: address, ...loginVariablesOf(dev) });
}

function deleteMatching(pattern: RegExp, variables: Record<string, string | undefined>): void {
  for (const name of Object.keys(variables)) if (pattern.test(name)) delete variables[name];
}

/** Returns the end of the sentence that announces the servers. */
function useDatabases(command: Command, dev: Addresses, variables: Record<string, string | undefined>): string {
  const option = command.options.find((each) => each.name() === 'postgres');
  if (option === undefined || dev.databases.length === 0) return '';
  // The flag of `dead-letters` takes one database, but the command can look for calls in several.
  if (isRepeatable(option) || command.name() === 'dead-letters') {
    command.setOptionValueWithSource('postgres', dev.databases, 'config');
    return '';
  }
  const url = ownDatabaseOf(dev);
  if (url === null)
    return ', but none of its databases. Run this command in a service’s folder, or after "sendonce dev --database NAME --"';
  variables.DATABASE_URL = url;
  return `, with the database ${nameOfUrl(url)}`;
}

function ownDatabaseOf({ databases }: Addresses): string | null {
  if (databases.length === 1) return databases[0]!;
  const name = databaseNameOf(projectOf(process.cwd()));
  return databases.find((url) => new URL(url).pathname === `/${name}`) ?? null;
}

function namingOptionOf(command: Command): string | null {
  const { postgres } = command.opts();
  // With a command that reads Kafka, --redis can also name the Redis of a development service.
  const redis = checksRedis(command) || command.parent?.name() === 'calls' ? command.opts().redis : undefined;
  const [flag] =
    Object.entries({ ...kafkaFlagsOf(command), postgres, redis }).find(([, value]) => value !== undefined) ?? [];
  if (flag !== undefined) return `--${flag}`;
  const config = configOf(command);
  const { brokers, propertiesFile, ssl, sasl } = config?.kafka ?? {};
  if (brokers || propertiesFile || ssl || sasl) return 'kafka in --config';
  if (config?.postgres !== undefined) return 'postgres in --config';
  return config?.redis !== undefined && checksRedis(command) ? 'redis in --config' : null;
}

function namingVariableOf(command: Command, environment: Environment): string | null {
  const names = [...serverVariables, ...(checksRedis(command) ? ['REDIS_URL'] : [])];
  return names.find((name) => variableOf(environment, name) !== undefined) ?? null;
}

/** `dev` redirects no Redis, and gives its keys there a prefix. The other commands read only those keys, so any Redis goes with it. */
const checksRedis = (command: Command): boolean => command.name() === 'doctor';
