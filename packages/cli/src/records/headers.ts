import { ConfigError } from '@sendonce/foundation';

/**
 * Reads a value of the flag `--header`. The error does not quote it, since a header may hold a credential.
 * @throws {ConfigError}
 */
export function headerOf(flag: string): [name: string, value: string] {
  const at = flag.indexOf('=');
  // In curl's form, as in `Authorization: Basic YQ==`, the first `=` is part of the value.
  if (at < 1 || flag.slice(0, at).includes(': ')) throw new ConfigError('--header must be NAME=VALUE.', ['header']);
  return [flag.slice(0, at), flag.slice(at + 1)];
}
