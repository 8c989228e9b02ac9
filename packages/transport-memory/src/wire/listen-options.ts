import type { TlsOptions } from 'node:tls';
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
} from '@sendonce/producer-core/option-reader';
import { ConfigError } from '@sendonce/producer-core/transport';

export interface ListenOptions {
  /** Port of broker 1; the others have the ports behind it. Default 0: free ones. */
  readonly port?: number | undefined;
  /** The address to listen at. Default `127.0.0.1`: only programs on this machine get in. */
  readonly host?: string | undefined;
  /**
   * The host name, without a port, under which clients find the brokers, as Kafka's `advertised.listeners`. Default: `host`. Give it where `host` is `0.0.0.0`, or
   * where a certificate names another.
   */
  readonly advertisedHost?: string | undefined;
  /** With it clients connect by TLS: `cert` and `key`, and `ca` with `requestCert` where clients show certificates too, as `node:tls` takes them. */
  readonly tls?: TlsOptions | undefined;
  /** Passwords by user. With it clients log in, by SASL PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512. */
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

/** @throws {ConfigError} naming the option that is wrong or unknown. */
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
  // Not the object itself in a message: there are passwords in it.
  if (!isPlainObject(given)) return fail(field, 'an object from users to passwords', typeof given);
  return new Map(
    Object.entries(given).map(([user, password]) => {
      if (typeof password === 'string') return [user, password];
      return fail(`${field}.${user}`, 'a password', typeof password);
    }),
  );
};
