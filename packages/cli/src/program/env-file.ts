import { readFileSync } from 'node:fs';
import { parseEnv } from 'node:util';
import type { Environment } from '@sendonce/consumer/program';
import { ConfigError } from '@sendonce/kafka-protocol/common';
import { clauseOf } from '../model/error-clause.ts';

/** Adds to `environment` itself, because `pg` reads its variables from the process. */
export function loadEnvFile(file: string | undefined, environment: Environment): void {
  if (file === undefined) return;
  try {
    // The decoder drops a byte order mark.
    Object.assign(environment, { ...parseEnv(new TextDecoder().decode(readFileSync(file))), ...environment });
  } catch (cause) {
    throw new ConfigError(`Cannot read --env-file: ${clauseOf(cause)}`, ['--env-file'], { cause });
  }
}
