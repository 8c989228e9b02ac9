import { isIPv6 } from 'node:net';
import { ConfigError } from '@sendonce/foundation';
import { listFromText } from '@sendonce/foundation/option-reader';
import type { BrokerAddress } from './connection/connection-opener.ts';
import { withAdvice } from './settings-notes.ts';

/** Whether a listener uses TLS and SASL; undefined where that is not known. */
export interface ListenerSecurity {
  readonly ssl?: boolean | undefined;
  readonly sasl?: boolean | undefined;
}

export interface BootstrapBroker {
  readonly address: BrokerAddress;
  /** In lower case; empty without one. */
  readonly scheme: string;
  /** Names the entry in error messages, which never show it: it may contain a password. */
  readonly field: string;
}

const defaultPort = 9092;

/** Any other scheme is a listener name, which says nothing about security. Kafka's Java client ignores all of them. */
const securityByScheme = new Map<string, ListenerSecurity>([
  ['plaintext', { ssl: false, sasl: false }],
  ['ssl', { ssl: true, sasl: false }],
  ['sasl_plaintext', { ssl: false, sasl: true }],
  ['sasl_ssl', { ssl: true, sasl: true }],
  ['kafka+ssl', { ssl: true }],
  ['kafkas', { ssl: true }],
  ['tls', { ssl: true }],
]);

/** @throws {ConfigError} naming the entry that is not an address, and why. */
export function parseBrokers(brokers: unknown): BootstrapBroker[] {
  const entries = [brokers].flat().flatMap((entry) => (typeof entry === 'string' ? listFromText(entry) : [entry]));
  if (entries.length === 0 || (typeof brokers !== 'string' && !Array.isArray(brokers))) {
    throw new ConfigError(
      'brokers must be at least one "host:port", as a list or a comma-separated string, or a function that returns that.',
      ['brokers'],
    );
  }
  return entries.map((entry: unknown, index) => parseBroker(entry, `brokers[${index}]`));
}

function parseBroker(entry: unknown, field: string): BootstrapBroker {
  const refuse = (problem: string): never => {
    throw new ConfigError(`${field} must be "host:port", but ${problem}.`, [field]);
  };
  if (typeof entry !== 'string') return refuse('is not a string');
  const [, prefix = '', rest = ''] = /^(?:([\w+.-]+):\/\/)?(.*?)\/?$/.exec(entry) ?? [];
  const scheme = prefix.toLowerCase();
  if (scheme === 'http' || scheme === 'https') refuse('is an HTTP URL. Use the address of a Kafka listener');
  if (rest.includes('@')) refuse('contains credentials. Pass them as `sasl`');
  if (rest.includes(';')) refuse('contains a semicolon. Separate brokers with commas');
  if (rest.startsWith('#')) refuse('is a comment that was read as part of the value. Move it to a line of its own');
  if (/^\d+$/.test(rest)) refuse('is a port without a host');
  if (isIPv6(rest)) refuse('is an IPv6 address, whose port is ambiguous without brackets. Write "[address]:port"');
  const [, v6, name, digits = defaultPort] = /^(?:\[([^\]]+)\]|([^:/"'[\]$]+))(?::(\d+))?$/.exec(rest) ?? [];
  const host = v6 ?? name ?? refuse('has another form. The port defaults to 9092; write IPv6 as "[address]:port"');
  const port = Number(digits);
  if (port < 1 || port > 65_535) refuse('its port is not from 1 to 65535');
  return { address: { host, port }, scheme, field };
}

/** Whether a scheme such as `SASL_SSL://` asks for TLS. */
export const requiresTls = (brokers: readonly BootstrapBroker[]): boolean =>
  brokers.some(({ scheme }) => securityByScheme.get(scheme)?.ssl);

/** @throws {ConfigError} when a scheme says one thing about TLS or SASL and the options say another. */
export function checkSchemes(brokers: readonly BootstrapBroker[], configured: ListenerSecurity, advice?: string): void {
  for (const { scheme, field } of brokers) {
    for (const option of ['ssl', 'sasl'] as const) {
      const expected = securityByScheme.get(scheme)?.[option];
      if (expected === undefined || configured[option] === undefined || expected === configured[option]) continue;
      const protocol = option === 'ssl' ? 'TLS' : 'SASL';
      const conflict = expected
        ? `uses ${protocol}, but \`${option}\` is not enabled. Set \`${option}\``
        : `does not use ${protocol}, but \`${option}\` or another broker's scheme enables it. Remove that`;
      const message = `${field} has the scheme ${scheme.toUpperCase()}://, which ${conflict}, or use the address of another listener.`;
      throw new ConfigError(withAdvice(message, advice), [field, option]);
    }
  }
}
