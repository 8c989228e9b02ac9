import { ConfigError } from '@sendonce/foundation';
import { unquoted, variableIn } from '@sendonce/foundation/option-reader';
import type { Environment } from '../command-line/connection.ts';
import { Unknown } from '../model/facts.ts';

/** A blank variable is unset. */
export function variableOf(environment: Environment, name: string): string | undefined {
  return unquoted(variableIn(environment, name) ?? '') || undefined;
}

/** Drivers take what is no URL for a host name. The value is not quoted, since it may hold a password. */
export function checkUrl(url: string, scheme: RegExp, label: string, example: string): void {
  if (!scheme.test(url)) throw new ConfigError(`${label} must be a URL such as ${example}.`, [label]);
}

/** A driver that is not installed, as a fact. Rethrows any other error. */
export function missingDriver(error: unknown): Unknown {
  if (error instanceof ConfigError && isNotInstalled(error.cause))
    return new Unknown(`the package ${error.fields[0]} is not installed`);
  throw error;
}

const isNotInstalled = (error: unknown): boolean =>
  (error as NodeJS.ErrnoException | undefined)?.code?.endsWith('MODULE_NOT_FOUND') === true;

/** Drivers are optional peer dependencies. */
export async function loadDriver<T>(name: string, load: () => Promise<T>): Promise<T> {
  try {
    return await load();
  } catch (cause) {
    if (!isNotInstalled(cause)) throw cause;
    throw new ConfigError(`This command needs the package ${name}. Install it: npm install ${name}`, [name], { cause });
  }
}
