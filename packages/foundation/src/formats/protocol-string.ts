import { ConfigError } from '../errors/errors.ts';

/** Kafka's limit for a string in a request. A broker closes the connection on a longer one, which looks like an outage. */
const stringBytesMax = 32_767;

/** Whether a request can carry the string. A UTF-16 code unit takes at most three bytes, so short strings are not measured. */
export const fitsProtocol = (value: string): boolean =>
  3 * value.length <= stringBytesMax || Buffer.byteLength(value) <= stringBytesMax;

/** @throws {ConfigError} naming the first field that is a string which no request can carry. */
export function checkProtocolStrings(fields: Readonly<Record<string, unknown>>): void {
  for (const [field, value] of Object.entries(fields)) {
    if (typeof value !== 'string' || fitsProtocol(value)) continue;
    throw new ConfigError(
      `${field} must be at most ${stringBytesMax} bytes long. Kafka's protocol cannot carry its ${Buffer.byteLength(value)} bytes.`,
      [field],
    );
  }
}
