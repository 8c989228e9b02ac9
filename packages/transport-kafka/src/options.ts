import { isIP } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { ConfigError, defaultRequestTimeoutMs, type Runtime, TransportError } from '@sendonce/kafka-protocol/common';
import {
  callback,
  duration,
  type FieldReader,
  type FieldReaders,
  flag,
  listFromText,
  longestTimerMs,
  optional,
  protocolText,
  readOptions,
  runtime,
  unquoted,
  withDefault,
  withMethods,
} from '@sendonce/kafka-protocol/option-reader';
import {
  type BootstrapBroker,
  checkSchemes,
  type ListenerSecurity,
  parseBrokers,
  requiresTls,
} from './bootstrap-brokers.ts';
import { refuseClientProperties } from './client-properties.ts';
import type { BrokerAddress, ConnectionOpener } from './connection/connection-opener.ts';
import type { RequestEvent } from './connection/request-events.ts';
import type { SocketFactory } from './dial.ts';
import { mechanismName, showsCredentials } from './sasl/mechanisms.ts';
import type { AnySasl, SaslOptions, SaslPassword, SaslPlugIn } from './sasl/sasl-options.ts';
import { isBlank, readSsl, type SslOption, type TlsProvider } from './tls-options.ts';

/**
 * Options of {@link createKafkaTransport}. A kafkajs `KafkaConfig` can be passed unchanged: its option names are
 * accepted as deprecated aliases (`connectionTimeout` for `connectionTimeoutMs`, and so on). Options with a password function are
 * `KafkaTransportOptions<SaslPassword>`.
 */
export interface KafkaTransportOptions<Password extends SaslPassword = string> {
  /**
   * Bootstrap brokers (`bootstrap.servers`) as a list or a comma-separated string, or a function that returns them.
   * Each is `host:port`; the port defaults to 9092. A scheme is allowed and must agree with `ssl` and `sasl`. Outside a
   * function, `SSL://` and `SASL_SSL://` default `ssl` to true. While a function fails or hangs, the brokers of the last metadata are used.
   */
  readonly brokers:
    | string
    | readonly string[]
    | (() => string | readonly string[] | Promise<string | readonly string[]>);
  /**
   * The client ID (`client.id`), used in broker logs, metrics and quotas.
   * @defaultValue `'sendonce'`
   */
  readonly clientId?: string | undefined;
  /**
   * Enables TLS: `true`, or options of Node's `tls.connect` such as `ca`, and `cert` and `key` for mTLS. PEM text may
   * use a literal `\n` for each line break. A function is called for each connection, so that certificates can be
   * rotated. Text is read as a flag, and is unset if blank.
   * @defaultValue `false`, unless a scheme in `brokers` requires TLS
   */
  readonly ssl?: boolean | string | ConnectionOptions | TlsProvider | undefined;
  /**
   * The SASL mechanism and credentials, or a custom mechanism with `authenticationProvider`, in kafkajs's format.
   * A `password` may be a function, so that it can be rotated.
   * @defaultValue none
   */
  readonly sasl?: SaslOptions<Password> | SaslPlugIn | undefined;
  /**
   * Hosts that may receive SASL credentials without TLS, as named in `brokers` and in the cluster's metadata.
   * `.example.net` matches every name with that suffix, and `*` every host. Without `ssl`, every mechanism except
   * SCRAM requires this option.
   * @defaultValue none
   */
  readonly unencryptedCredentialsTo?: readonly string[] | undefined;
  /**
   * Creates sockets, like the kafkajs option of the same name. A TLS socket that it returns is used as it is, with its
   * own checks; if that has no server name, the factory is called again with `ssl.servername` set to the broker's host
   * name. If `ssl` is set, the transport adds TLS to any other socket.
   * @defaultValue Node's `net` and `tls`
   */
  readonly socketFactory?: SocketFactory | undefined;
  /**
   * Timeout for opening a socket, including TLS, and for each request of the handshake that follows. With `sasl`, those requests also
   * get `authenticationTimeoutMs` or 5 s.
   * @defaultValue none: each step gets `requestTimeoutMs`, but the first TCP connection must be accepted within 5 s
   */
  readonly connectionTimeoutMs?: number | undefined;
  /**
   * A connection that has been idle for this long is replaced before its next request (`connections.max.idle.ms`), since a load
   * balancer may have dropped it silently. `Infinity` turns that off.
   * @defaultValue `180000`
   */
  readonly connectionMaxIdleMs?: number | undefined;
  /**
   * Time for each step of SASL authentication, in addition to `connectionTimeoutMs` or 5 s.
   * @defaultValue none: each step gets `requestTimeoutMs`
   */
  readonly authenticationTimeoutMs?: number | undefined;
  /**
   * A SASL session is renewed (KIP-368) at a random 85 to 95% of its lifetime, or earlier to leave this much time. At
   * most a fifth of the lifetime counts.
   * @defaultValue `10000`
   */
  readonly reauthenticationThresholdMs?: number | undefined;
  /**
   * Timeout for Metadata and InitProducerId requests, and for each step of connecting, which gets at least 5 s. Produce
   * requests carry their own timeout.
   * @defaultValue `30000`
   */
  readonly requestTimeoutMs?: number | undefined;
  /**
   * Whether a Metadata request may create a missing topic, if the broker has `auto.create.topics.enable` set.
   * @defaultValue `false`
   */
  readonly allowAutoTopicCreation?: boolean | undefined;
  /**
   * Replaces the built-in connection setup. It is responsible for TLS and SASL, so it cannot be combined with `ssl`,
   * `sasl`, `unencryptedCredentialsTo` or `socketFactory`.
   * @defaultValue the built-in opener
   */
  readonly connectionOpener?: ConnectionOpener | undefined;
  /**
   * Called when a request completes or times out, and when the queue of a connection changes. Its errors are ignored.
   * @defaultValue none
   */
  readonly onRequest?: ((event: RequestEvent) => void) | undefined;
  /**
   * The clock and timers, replaceable in tests.
   * @defaultValue the platform's clock and timers
   */
  readonly runtime?: Runtime | undefined;

  /**
   * kafkajs alias of `connectionTimeoutMs`. As in kafkajs, it covers only the socket and TLS.
   * @defaultValue the value of `connectionTimeoutMs`
   * @deprecated Use `connectionTimeoutMs`.
   */
  readonly connectionTimeout?: number | undefined;
  /**
   * kafkajs alias of `authenticationTimeoutMs`.
   * @defaultValue the value of `authenticationTimeoutMs`
   * @deprecated Use `authenticationTimeoutMs`.
   */
  readonly authenticationTimeout?: number | undefined;
  /**
   * kafkajs alias of `reauthenticationThresholdMs`.
   * @defaultValue the value of `reauthenticationThresholdMs`
   * @deprecated Use `reauthenticationThresholdMs`.
   */
  readonly reauthenticationThreshold?: number | undefined;
  /**
   * kafkajs alias of `requestTimeoutMs`.
   * @defaultValue the value of `requestTimeoutMs`
   * @deprecated Use `requestTimeoutMs`.
   */
  readonly requestTimeout?: number | undefined;
  /**
   * Accepted for kafkajs compatibility. Timeouts are always enforced, so `false` throws a `ConfigError`.
   * @defaultValue `true`
   * @deprecated Remove it. To allow more time, raise `requestTimeoutMs`.
   */
  readonly enforceRequestTimeout?: boolean | undefined;
  /**
   * Accepted for kafkajs compatibility and ignored: the producer retries, the transport never does.
   * @defaultValue none
   * @deprecated Remove it. The producer's `retryBackoffMs`, `retryBackoffMaxMs` and `deliveryTimeoutMs` control retries.
   */
  readonly retry?: object | undefined;
  /**
   * Accepted for kafkajs compatibility and ignored: the transport reports through errors and producer events, not logs.
   * @defaultValue none
   * @deprecated Remove it, and pass a `logger` to the client, producer or consumer.
   */
  readonly logLevel?: number | undefined;
  /**
   * Accepted for kafkajs compatibility and ignored, like `logLevel`.
   * @defaultValue none
   * @deprecated Remove it, and pass a `logger` to the client, producer or consumer.
   */
  readonly logCreator?: unknown | undefined;
}

export interface ResolvedOptions {
  readonly bootstrap: () => Promise<BrokerAddress[]>;
  /** Whether `bootstrap` calls the user's function, which may fail or hang. */
  readonly hasBrokersFunction: boolean;
  readonly clientId: string;
  readonly ssl: SslOption;
  readonly sasl: AnySasl | undefined;
  readonly unencryptedCredentialsTo: readonly string[];
  readonly socketFactory: SocketFactory | undefined;
  readonly connectionTimeoutMs: number | undefined;
  /** Whether `connectionTimeoutMs` also covers the requests of the handshake, which it does not under kafkajs's name. */
  readonly limitsHandshake: boolean;
  readonly connectionMaxIdleMs: number;
  readonly authenticationTimeoutMs: number | undefined;
  readonly reauthenticationThresholdMs: number;
  readonly requestTimeoutMs: number;
  readonly allowAutoTopicCreation: boolean;
  readonly connectionOpener: ConnectionOpener | undefined;
  readonly onRequest: KafkaTransportOptions['onRequest'];
  readonly runtime: Runtime;
}

const readClientId: FieldReader<string> = (given = 'sendonce', field) => protocolText(given, field);

/** Timeouts cannot be disabled: a request could hang forever. */
const readEnforced: FieldReader<boolean> = (given = true, field) => {
  if (flag(given, field)) return true;
  throw new ConfigError(
    `${field}: false is not supported, because a request without a timeout can hang forever. Remove the option.`,
    [field],
  );
};

/** Accepts and ignores a kafkajs option, so that a whole `KafkaConfig` can be passed. */
const withoutEffect: FieldReader<undefined> = () => undefined;

const timer = (minMs: number) => optional(duration(undefined, { minMs, maxMs: longestTimerMs }));

const readers = {
  brokers: (given: unknown) => (typeof given === 'function' ? (given as () => unknown) : parseBrokers(given)),
  clientId: readClientId,
  ssl: readSsl,
  sasl: readSasl,
  unencryptedCredentialsTo: optional(readHosts),
  socketFactory: optional(callback<SocketFactory>('that creates a socket')),
  connectionTimeoutMs: timer(1),
  connectionMaxIdleMs: duration(180_000, { minMs: 1, maxMs: Number.POSITIVE_INFINITY }),
  authenticationTimeoutMs: timer(1),
  reauthenticationThresholdMs: timer(0),
  requestTimeoutMs: timer(1),
  allowAutoTopicCreation: withDefault(false, flag),
  connectionOpener: optional(withMethods<ConnectionOpener>('open')),
  onRequest: optional(callback<(event: RequestEvent) => void>('(event) => void')),
  runtime,
  connectionTimeout: timer(1),
  authenticationTimeout: timer(1),
  reauthenticationThreshold: timer(0),
  requestTimeout: timer(1),
  enforceRequestTimeout: readEnforced,
  retry: withoutEffect,
  logLevel: withoutEffect,
  logCreator: withoutEffect,
} satisfies Record<keyof KafkaTransportOptions, FieldReader<unknown>>;

type ReadOptions = { readonly [K in keyof typeof readers]: ReturnType<(typeof readers)[K]> };

/** `null` means the default, as it does in configurations written for kafkajs. */
const readersOfNull = Object.fromEntries(
  Object.entries<FieldReader<unknown>>(readers).map(([name, read]) => [
    name,
    (given: unknown, field: string) => read(given ?? undefined, field),
  ]),
) as FieldReaders<ReadOptions>;

/** Validates all options. A `ConfigError` names the field, but never shows a value that may hold a secret. */
export function resolveOptions(options: KafkaTransportOptions<SaslPassword>): ResolvedOptions {
  refuseClientProperties(options, Object.keys(readers));
  const read = readOptions<ReadOptions>('createKafkaTransport', options, readersOfNull);
  checkOpener(read);
  const { brokers, clientId, sasl, socketFactory, allowAutoTopicCreation, connectionOpener, runtime } = read;
  const ssl = read.ssl ?? (!connectionOpener && Array.isArray(brokers) && requiresTls(brokers));
  const bootstrap = bootstrapOf(brokers, connectionOpener ? {} : { ssl: ssl !== false, sasl: sasl !== undefined });
  checkCredentialsAreProtected({ ...read, ssl });
  return {
    bootstrap,
    hasBrokersFunction: typeof brokers === 'function',
    clientId,
    ssl,
    sasl,
    unencryptedCredentialsTo: read.unencryptedCredentialsTo ?? [],
    socketFactory,
    connectionTimeoutMs: eitherName(read, 'connectionTimeoutMs', 'connectionTimeout'),
    limitsHandshake: read.connectionTimeoutMs !== undefined,
    connectionMaxIdleMs: read.connectionMaxIdleMs,
    authenticationTimeoutMs: eitherName(read, 'authenticationTimeoutMs', 'authenticationTimeout'),
    reauthenticationThresholdMs: eitherName(read, 'reauthenticationThresholdMs', 'reauthenticationThreshold') ?? 10_000,
    requestTimeoutMs: eitherName(read, 'requestTimeoutMs', 'requestTimeout') ?? defaultRequestTimeoutMs,
    allowAutoTopicCreation,
    connectionOpener,
    onRequest: read.onRequest,
    runtime,
  };
}

/** Reads an option by its own name or its kafkajs alias. */
function eitherName<K extends keyof ReadOptions>(read: ReadOptions, ours: K, theirs: K): ReadOptions[K] {
  if (read[ours] !== undefined && read[theirs] !== undefined) {
    throw new ConfigError(`${ours} and ${theirs} are the same option. Keep one of them.`, [ours, theirs]);
  }
  return read[ours] ?? read[theirs];
}

function readHosts(given: unknown, field: string): readonly string[] {
  const isHost = (host: unknown) => typeof host === 'string' && (isIP(host) > 0 || /^\.?[^\s/.:][^\s/:]*$/.test(host));
  const hosts = typeof given === 'string' ? listFromText(given) : given;
  if (Array.isArray(hosts) && hosts.every(isHost)) return [...hosts];
  throw new ConfigError(`${field} must be a list of hosts without ports, e.g. ["kafka-1", ".kafka.internal"].`, [
    field,
  ]);
}

/** A leaked password cannot be taken back, so sending one unencrypted requires an explicit opt-in. */
function checkCredentialsAreProtected({ ssl, sasl, unencryptedCredentialsTo }: ReadOptions): void {
  if (sasl === undefined || ssl || !showsCredentials(sasl) || unencryptedCredentialsTo?.length) return;
  throw new ConfigError(
    `sasl.mechanism ${mechanismName(sasl)} without ssl sends the credentials unencrypted. Set ssl: true and use the port of the TLS listener, ` +
      'or use SCRAM. On a trusted network, list the hosts that may receive them in unencryptedCredentialsTo.',
    ['sasl.mechanism', 'ssl'],
  );
}

function checkOpener({ ssl, sasl, unencryptedCredentialsTo, socketFactory, connectionOpener }: ReadOptions): void {
  if (connectionOpener === undefined) return;
  const given = Object.entries({ ssl, sasl, unencryptedCredentialsTo, socketFactory }).filter(
    ([, value]) => value !== undefined,
  );
  const [first] = given;
  if (first) {
    throw new ConfigError(
      `${first[0]} has no effect with connectionOpener, which opens its own connections. Configure it in the opener instead.`,
      ['connectionOpener', ...given.map(([name]) => name)],
    );
  }
}

const requiredFields: Readonly<Record<string, readonly string[]>> = {
  plain: ['username', 'password'],
  'scram-sha-256': ['username', 'password'],
  'scram-sha-512': ['username', 'password'],
  oauthbearer: ['oauthBearerProvider'],
  aws: ['authorizationIdentity', 'accessKeyId', 'secretAccessKey'],
};

function readSasl(given: unknown, field: string): AnySasl | undefined {
  if (isBlank(given)) return undefined;
  const fields = given as Record<string, unknown>;
  const { mechanism, authenticationProvider } = fields;
  // Variables that are all blank mean no SASL. Credentials without a mechanism are a mistake.
  const values = [mechanism, fields.username, fields.password, authenticationProvider, fields.oauthBearerProvider];
  if (typeof given === 'object' && 'mechanism' in fields && [...values, ...Object.values(fields)].every(isBlank))
    return undefined;
  const wrong = (name: string, problem: string): never => {
    throw new ConfigError(`${field}.${name} ${problem}`, [`${field}.${name}`]);
  };
  if (typeof mechanism !== 'string' || isBlank(mechanism)) {
    const problem = isBlank(mechanism) ? 'is not set. Omit sasl to connect without it; otherwise it ' : '';
    return wrong('mechanism', `${problem}must be a string, e.g. "scram-sha-512".`);
  }
  if (authenticationProvider !== undefined) {
    if (typeof authenticationProvider !== 'function') wrong('authenticationProvider', 'must be a function.');
    return given as SaslPlugIn;
  }
  const bareMechanism = unquoted(mechanism);
  const required = requiredFields[bareMechanism.toLowerCase()];
  if (!required) {
    const known = Object.keys(requiredFields).join(', ');
    const advice = /msk|iam/i.test(mechanism)
      ? 'For Amazon MSK with IAM, use oauthbearer with an oauthBearerProvider that calls aws-msk-iam-sasl-signer-js.'
      : 'Other mechanisms require sasl.authenticationProvider.';
    return wrong('mechanism', `must be one of ${known}. ${advice}`);
  }
  for (const name of required) {
    const value = fields[name];
    const isRight =
      typeof value === 'function'
        ? name === 'oauthBearerProvider' || name === 'password'
        : name !== 'oauthBearerProvider' && typeof value === 'string' && value !== '';
    if (!isRight) {
      wrong(name, `is missing or of the wrong type; the mechanism ${mechanism} needs ${required.join(' and ')}.`);
    }
  }
  return (bareMechanism === mechanism ? given : { ...fields, mechanism: bareMechanism }) as SaslOptions;
}

function bootstrapOf(brokers: ReadOptions['brokers'], security: ListenerSecurity): () => Promise<BrokerAddress[]> {
  const addressesOf = (parsed: readonly BootstrapBroker[]): BrokerAddress[] => {
    checkSchemes(parsed, security);
    return parsed.map(({ address }) => address);
  };
  if (typeof brokers === 'function') return async () => addressesOf(await discover(brokers));
  const addresses = addressesOf(brokers);
  return async () => addresses;
}

/**
 * Service discovery may start late, so failures are retriable. Its error may hold a secret, so it appears only as the
 * cause.
 */
async function discover(brokers: () => unknown): Promise<BootstrapBroker[]> {
  const details = { sent: 'no', kind: 'unreachable', code: 'NO_BROKER_REACHABLE' } as const;
  let found: unknown;
  try {
    found = await brokers();
  } catch (cause) {
    throw new TransportError('No broker can be reached: the `brokers` function failed. See this error’s cause.', {
      ...details,
      cause,
    });
  }
  if (found === '' || (Array.isArray(found) && found.length === 0))
    throw new TransportError('No broker can be reached: the `brokers` function returned no address.', details);
  return parseBrokers(found);
}
