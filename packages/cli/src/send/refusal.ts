import { ConfigError } from '@sendonce/foundation';

/** @throws {ConfigError} */
export function refuse(problem: string): never {
  throw new ConfigError(`${problem} Nothing was sent.`, []);
}
