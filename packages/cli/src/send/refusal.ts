import { ConfigError } from '@sendonce/kafka-protocol/common';

/** @throws {ConfigError} */
export function refuse(problem: string): never {
  throw new ConfigError(`${problem} Nothing was sent.`, []);
}
