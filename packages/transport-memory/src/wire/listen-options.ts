import type { TlsOptions } from 'node:tls';
import { ConfigError } from '@sendonce/foundation';
import {
  type FieldReader,
  fail,
  isPlainObject,
  optional,
  readOptions,
  text,
  tlsFromText,
  unquoted,
  wholeNumber,
  withDefault,
} from '@sendonce/foundation/option-reader';

/** Options of an in-memory cluster's `listen`. */
export interface ListenOptions {
  /**
   * The port of broker 1; the other brokers use the following ports. 0 picks free ports.
   * @defaultValue `0`
   */
  readonly port?: number | undefined;
  /**
   * The address to listen on. The default accepts only local connections.
   * @defaultValue `'127.0.0.1'`
   */
  readonly host?: string | undefined;
  /**
   * The host name, without a port, advertised to clients (`advertised.listeners`). Set it if `host` is `0.0.0.0` or the
   * certificate has another name.
   * @defaultValue `host`
   */
  readonly advertisedHost?: string | undefined;
  /**
   * Enables TLS with options of `node:tls`: `cert` and `key`, plus `ca` and `requestCert` for mTLS.
   * @defaultValue none
   */
  readonly tls?: TlsOptions | undefined;
  /**
   * Passwords by username. If set, clients must authenticate with SASL PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512.
   * @defaultValue none
   */
  readonly users?: Readonly<Record<string, string>> | undefined;
}

export interface ListenSettings {
  readonly port: number;
  readonly host: string;
  readonly advertisedHost: string;
  readonly tls: TlsOptions | undefined;
  readonly users: ReadonlyMap<string, string> | undefined;
}

const portMax = 65_535;
/** Not `isIPv6` of `node:net`: this file is also loaded in browsers. */
const ipv6 = /^([\da-f]*:){2,}[\da-f.]*(%\S+)?$/i;

/** @throws {ConfigError} naming the invalid or unknown option. */
export function readListenOptions(given: unknown): ListenSettings {
  const read = readOptions<ListenSettings>('listen', given, {
    port: wholeNumber(0, { max: portMax }),
    host: withDefault('127.0.0.1', readHost),
    advertisedHost: (host = '', field) => (host === '' ? '' : readHost(host, field)),
    tls: optional((tls, field) =>
      isPlainObject(tls) ? tlsFromText(tls) : fail(field, 'an object with cert and key', tls),
    ),
    users: optional(readUsers),
  });
  return { ...read, advertisedHost: read.advertisedHost || read.host };
}

/** A host name or an IP address. Anything more would be advertised as part of the name, which no client can resolve. */
export const readHost: FieldReader<string> = (given, field) => {
  const host = text(unquoted(text(given, field)), field).replace(/^\[([^\]]+)\]$/, '$1');
  if (ipv6.test(host) || !/[\s,/:]/.test(host)) return host;
  throw new ConfigError(`${field} must be one host name or IP address, but "${host}" ${hostProblem(host)}.`, [field]);
};

function hostProblem(host: string): string {
  if (/[\s,]/.test(host)) return 'is a list. All brokers share one host';
  if (host.includes('/')) return 'has a scheme or a path. Remove it';
  return 'has a port. Brokers advertise the port they listen on: set that with the port option (--port)';
}

const readUsers: FieldReader<ReadonlyMap<string, string>> = (given, field) => {
  // Report only the type: the value contains passwords.
  if (!isPlainObject(given)) return fail(field, 'an object that maps usernames to passwords', typeof given);
  return new Map(
    Object.entries(given).map(([user, password]) => {
      if (typeof password === 'string') return [user, password];
      return fail(`${field}.${user}`, 'a password', typeof password);
    }),
  );
};
