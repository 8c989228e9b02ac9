import { isIP } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import {
  callback,
  duration,
  type FieldReader,
  type FieldReaders,
  flag,
  flagFromText,
  listFromText,
  longestTimerMs,
  optional,
  readOptions,
  runtime,
  text,
  tlsFromText,
  unquoted,
  withDefault,
  withMethods,
} from '@sendonce/producer-core/option-reader';
import { ConfigError, type Runtime, TransportError } from '@sendonce/producer-core/transport';
import {
  type BootstrapBroker,
  checkSchemes,
  type ListenerSecurity,
  parseBrokers,
  requiresTls,
} from './bootstrap-brokers.ts';
import type { BrokerAddress, ConnectionOpener } from './connection/connection-opener.ts';
import type { SocketFactory } from './dial.ts';
import { mechanismName, showsCredentials } from './sasl/mechanisms.ts';
import type { SaslOptions, SaslPlugIn } from './sasl/sasl-options.ts';

/**
 * Options of {@link createKafkaTransport}. A kafkajs `KafkaConfig` can be passed as it is: the names it uses are understood beside
 * ours (`connectionTimeout` is `connectionTimeoutMs`, and so on).
 */
export interface KafkaTransportOptions {
  /**
   * Bootstrap brokers as a list or a comma-separated string, or a function that returns them. Each is `host:port`; the port defaults
   * to 9092. A scheme is allowed and must agree with `ssl` and `sasl`. Outside a function, `SSL://` and `SASL_SSL://` default `ssl` to true.
   */
  readonly brokers:
    | string
    | readonly string[]
    | (() => string | readonly string[] | Promise<string | readonly string[]>);
  /** Shown in the broker's logs and metrics, and what client quotas go by. Default `sendonce`. */
  readonly clientId?: string | undefined;
  /** `true`, or options of Node's `tls.connect` such as `ca`, `cert`, `key`. PEM may have a literal `\n` for each line break. Default: no TLS. */
  readonly ssl?: boolean | ConnectionOptions | undefined;
  /** Mechanism and credentials, or a mechanism of one's own with `authenticationProvider`, as kafkajs takes them. Default: none. */
  readonly sasl?: SaslOptions | SaslPlugIn | undefined;
  /**
   * Hosts that may be sent credentials which anybody on the way can read: as `brokers` and the cluster's metadata name them, or
   * `.example.net` for all names that end so. Without `ssl`, only SCRAM keeps a secret to itself. Default: none.
   */
  readonly unencryptedCredentialsTo?: readonly string[] | undefined;
  /** Makes the sockets, as kafkajs's option does. Default: Node's `net` and `tls`. */
  readonly socketFactory?: SocketFactory | undefined;
  /** Time to open a connection, TLS included. Default 5000. */
  readonly connectionTimeoutMs?: number | undefined;
  /** Time for SASL on top of that. Default 5000. */
  readonly authenticationTimeoutMs?: number | undefined;
  /** A session that the broker limits is renewed this long before it ends, or after 80 % of it. Default 10000. */
  readonly reauthenticationThresholdMs?: number | undefined;
  /** Time limit of metadata and producer-id requests; produce requests bring their own. Default 5000. */
  readonly requestTimeoutMs?: number | undefined;
  /** Whether asking for a topic that does not exist may create it, where the broker allows that. Default false. */
  readonly allowAutoTopicCreation?: boolean | undefined;
  /** Opens connections instead of this package; then `ssl`, `sasl` and `socketFactory` are its own business and can't be given here. */
  readonly connectionOpener?: ConnectionOpener | undefined;
  /** Clock and timers. Default: the platform's. */
  readonly runtime?: Runtime | undefined;

  /** kafkajs's name of `connectionTimeoutMs`. */
  readonly connectionTimeout?: number | undefined;
  /** kafkajs's name of `authenticationTimeoutMs`. */
  readonly authenticationTimeout?: number | undefined;
  /** kafkajs's name of `reauthenticationThresholdMs`. */
  readonly reauthenticationThreshold?: number | undefined;
  /** kafkajs's name of `requestTimeoutMs`. */
  readonly requestTimeout?: number | undefined;
  /** kafkajs's. Time limits are always enforced (rule T4): `false` is a `ConfigError`. */
  readonly enforceRequestTimeout?: boolean | undefined;
  /** kafkajs's. Has no effect: a transport never retries (rule T1), the producer does. */
  readonly retry?: object | undefined;
  /** kafkajs's. Has no effect: nothing is logged here, errors and the producer's events say what happened. */
  readonly logLevel?: number | undefined;
  /** kafkajs's. Has no effect, as `logLevel`. */
  readonly logCreator?: unknown | undefined;
}

export interface ResolvedOptions {
  readonly bootstrap: () => Promise<BrokerAddress[]>;
  readonly clientId: string;
  readonly ssl: boolean | ConnectionOptions;
  readonly sasl: SaslOptions | SaslPlugIn | undefined;
  readonly unencryptedCredentialsTo: readonly string[];
  readonly socketFactory: SocketFactory | undefined;
  readonly connectionTimeoutMs: number;
  readonly authenticationTimeoutMs: number;
  readonly reauthenticationThresholdMs: number;
  readonly requestTimeoutMs: number;
  readonly allowAutoTopicCreation: boolean;
  readonly connectionOpener: ConnectionOpener | undefined;
  readonly runtime: Runtime;
}

const longestClientIdBytes = 32_767;

const readClientId: FieldReader<string> = (given = 'sendonce', field) => {
  const clientId = text(given, field);
  if (Buffer.byteLength(clientId) <= longestClientIdBytes) return clientId;
  throw new ConfigError(`${field} must be at most ${longestClientIdBytes} bytes long.`, [field]);
};

/** Time limits are ours to keep: without them a request can hang for ever. */
const readEnforced: FieldReader<boolean> = (given = true, field) => {
  if (flag(given, field)) return true;
  throw new ConfigError(
    `${field}: false is not possible: a request without a time limit can hang for ever. Leave it out.`,
    [field],
  );
};

/** An option of kafkajs's that is taken for the sake of those who pass a whole `KafkaConfig`. */
const withoutEffect: FieldReader<undefined> = () => undefined;

const timer = (minMs: number) => optional(duration(undefined, { minMs, maxMs: longestTimerMs }));

const readers = {
  brokers: (given: unknown) => (typeof given === 'function' ? (given as () => unknown) : parseBrokers(given)),
  clientId: readClientId,
  ssl: readSsl,
  sasl: optional(readSasl),
  unencryptedCredentialsTo: optional(readHosts),
  socketFactory: optional(callback<SocketFactory>('that makes a socket')),
  connectionTimeoutMs: timer(1),
  authenticationTimeoutMs: timer(1),
  reauthenticationThresholdMs: timer(0),
  requestTimeoutMs: timer(1),
  allowAutoTopicCreation: withDefault(false, flag),
  connectionOpener: optional(withMethods<ConnectionOpener>('open')),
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

/** Checks every option. Throws `ConfigError` that names the field. What may hold a secret is never shown. */
export function resolveOptions(options: KafkaTransportOptions): ResolvedOptions {
  const read = readOptions<ReadOptions>('createKafkaTransport', options, readersOfNull);
  checkOpener(read);
  const { brokers, clientId, sasl, socketFactory, allowAutoTopicCreation, connectionOpener, runtime } = read;
  const ssl = read.ssl ?? (!connectionOpener && Array.isArray(brokers) && requiresTls(brokers));
  const bootstrap = bootstrapOf(brokers, connectionOpener ? {} : { ssl: ssl !== false, sasl: sasl !== undefined });
  checkCredentialsAreKept({ ...read, ssl });
  return {
    bootstrap,
    clientId,
    ssl,
    sasl,
    unencryptedCredentialsTo: read.unencryptedCredentialsTo ?? [],
    socketFactory,
    connectionTimeoutMs: eitherName(read, 'connectionTimeoutMs', 'connectionTimeout') ?? 5_000,
    authenticationTimeoutMs: eitherName(read, 'authenticationTimeoutMs', 'authenticationTimeout') ?? 5_000,
    reauthenticationThresholdMs: eitherName(read, 'reauthenticationThresholdMs', 'reauthenticationThreshold') ?? 10_000,
    requestTimeoutMs: eitherName(read, 'requestTimeoutMs', 'requestTimeout') ?? 5_000,
    allowAutoTopicCreation,
    connectionOpener,
    runtime,
  };
}

/** Our name of an option, or kafkajs's. */
function eitherName<K extends keyof ReadOptions>(read: ReadOptions, ours: K, theirs: K): ReadOptions[K] {
  if (read[ours] !== undefined && read[theirs] !== undefined) {
    throw new ConfigError(`${ours} and ${theirs} are the same option. Keep one of them.`, [ours, theirs]);
  }
  return read[ours] ?? read[theirs];
}

function readSsl(given: unknown, field: string): boolean | ConnectionOptions | undefined {
  const ssl = flagFromText(given);
  if (ssl === undefined || typeof ssl === 'boolean') return ssl;
  if (typeof ssl === 'object' && ssl !== null) return tlsFromText(ssl);
  throw new ConfigError(`${field} must be true, false, or an object with options of tls.connect.`, [field]);
}

function readHosts(given: unknown, field: string): readonly string[] {
  const isHost = (host: unknown) => typeof host === 'string' && (isIP(host) > 0 || /^\.?[^\s/.:][^\s/:]*$/.test(host));
  const hosts = typeof given === 'string' ? listFromText(given) : given;
  if (Array.isArray(hosts) && hosts.every(isHost)) return [...hosts];
  throw new ConfigError(`${field} must be a list of hosts without ports, e.g. ["kafka-1", ".kafka.internal"].`, [
    field,
  ]);
}

/** Whoever reads a password on its way has it for good, so nobody sends one by having forgotten a setting. */
function checkCredentialsAreKept({ ssl, sasl, unencryptedCredentialsTo }: ReadOptions): void {
  if (sasl === undefined || ssl || !showsCredentials(sasl) || unencryptedCredentialsTo?.length) return;
  throw new ConfigError(
    `sasl.mechanism ${mechanismName(sasl)} without ssl shows the credentials to everybody on the way. Set ssl: true and use the port of the TLS listener, ` +
      'or use SCRAM. If the network is yours alone, name the hosts that may get them so: unencryptedCredentialsTo.',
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
      `connectionOpener opens connections by itself, so ${first[0]} would have no effect. Give it to the opener instead.`,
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

function readSasl(given: unknown, field: string): SaslOptions | SaslPlugIn {
  const fields = (given ?? {}) as Record<string, unknown>;
  const { mechanism, authenticationProvider } = fields;
  const wrong = (name: string, problem: string): never => {
    throw new ConfigError(`${field}.${name} ${problem}`, [`${field}.${name}`]);
  };
  if (typeof mechanism !== 'string' || mechanism === '') {
    return wrong('mechanism', 'must be a string, e.g. "scram-sha-512".');
  }
  if (authenticationProvider !== undefined) {
    if (typeof authenticationProvider !== 'function') wrong('authenticationProvider', 'must be a function.');
    return given as SaslPlugIn;
  }
  const bareMechanism = unquoted(mechanism);
  const required = requiredFields[bareMechanism.toLowerCase()];
  if (!required) {
    const known = Object.keys(requiredFields).join(', ');
    return wrong('mechanism', `is none of ${known}. Another one needs sasl.authenticationProvider.`);
  }
  for (const name of required) {
    const value = fields[name];
    const isRight =
      name === 'oauthBearerProvider' ? typeof value === 'function' : typeof value === 'string' && value !== '';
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

/** Where the addresses come from may start late, as brokers may. What it throws may hold a secret, so that is only the cause. */
async function discover(brokers: () => unknown): Promise<BootstrapBroker[]> {
  const details = { sent: 'no', kind: 'unreachable', code: 'NO_BROKER_REACHABLE' } as const;
  let found: unknown;
  try {
    found = await brokers();
  } catch (cause) {
    throw new TransportError('No broker can be reached: the function `brokers` failed. This error’s cause says how.', {
      ...details,
      cause,
    });
  }
  if (found === '' || (Array.isArray(found) && found.length === 0))
    throw new TransportError('No broker can be reached: the function `brokers` returned no address.', details);
  return parseBrokers(found);
}
