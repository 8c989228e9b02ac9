import { ConfigError } from '@sendonce/foundation';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import type { KafkaTransportOptions } from '@sendonce/transport-kafka';

/** The command-line flags for connecting to Kafka, in the form of `parseArgs` options. */
export const connectionFlags = {
  brokers: { type: 'string' },
  'properties-file': { type: 'string' },
  ssl: { type: 'boolean' },
  'ssl-ca': { type: 'string' },
  'ssl-cert': { type: 'string' },
  'ssl-key': { type: 'string' },
  'ssl-passphrase': { type: 'string' },
  'sasl-mechanism': { type: 'string' },
  'sasl-username': { type: 'string' },
  'sasl-password': { type: 'string' },
  'sasl-token': { type: 'string' },
  'unencrypted-credentials-to': { type: 'string' },
} as const;

/** Describes {@link connectionFlags} for `--help`. */
export const connectionUsage = `Kafka; each option is also read from the environment, --sasl-password as KAFKA_SASL_PASSWORD:
  --brokers LIST                      host:port, separated by commas.
  --properties-file FILE              Java or librdkafka client properties.
  --ssl                               Use TLS. The next four imply it.
  --ssl-ca, --ssl-cert, --ssl-key     A PEM file, or PEM text.
  --ssl-passphrase TEXT
  --sasl-mechanism NAME               plain, scram-sha-256, scram-sha-512 or oauthbearer.
  --sasl-username, --sasl-password    Prefer the environment: other users can see a command line.
  --sasl-token TEXT                   For oauthbearer.
  --unencrypted-credentials-to HOSTS  Hosts that may receive a password or token without TLS.
Flags win over their file, then come --config and the variables. One of these that names other brokers supplies no login.`;

/** The parsed {@link connectionFlags}. */
export type ConnectionFlags = { readonly [Flag in keyof typeof connectionFlags]?: string | boolean | undefined };
/** Environment variables. */
export type Environment = Readonly<Record<string, string | undefined>>;

/** The `kafka` option of `createClient`, from the file that `sendonce --config` names. */
export type ConfiguredKafka = Partial<KafkaTransportOptions> & { readonly propertiesFile?: string | undefined };

/** The places that may say how to reach Kafka. */
export interface KafkaSettings {
  readonly kafkaFlags?: ConnectionFlags;
  readonly config?: { readonly kafka?: ConfiguredKafka | undefined } | undefined;
  readonly environment: Environment;
}

/** How to reach Kafka. */
export interface Connection {
  readonly options: KafkaTransportOptions;
  createTransport(more?: Pick<KafkaTransportOptions, 'onRequest'>): ProtocolTransport;
}

const flagByVariable = new Map(
  Object.keys(connectionFlags).map((name) => [
    `KAFKA_${name.toUpperCase().replaceAll('-', '_')}`,
    name as keyof ConnectionFlags,
  ]),
);

/**
 * Reads the Kafka connection settings from flags, then from `--config`, then from environment variables. Each may name a properties file.
 * @throws {ConfigError} whose message quotes no secret.
 */
export async function connectionOf(
  { kafkaFlags: flags = {}, config, environment }: KafkaSettings,
  clientId: string,
): Promise<Connection> {
  // A command that needs no Kafka does not wait for the transport's modules.
  const [{ createKafkaTransport }, { readKafkaSettings }] = await Promise.all([
    import('@sendonce/transport-kafka'),
    import('@sendonce/transport-kafka/settings'),
  ]);
  const given = Object.fromEntries(
    Array.from(flagByVariable, ([variable, name]) => [variable, flags[name]?.toString()]),
  );
  const { propertiesFile: file, ...overrides } = withoutFlagged(config?.kafka ?? {}, flags);
  try {
    const options = { clientId, ...readKafkaSettings({ flags: given, overrides, file, env: environment }) };
    return { options, createTransport: (more) => createKafkaTransport({ ...options, ...more }) };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    // A flag can stand for the variable in a remedy, but not in a reason.
    const message = error.message.replace(/(?<!since |although )KAFKA_[A-Z_]+/g, (variable) =>
      flagByVariable.has(variable) ? `--${flagByVariable.get(variable)} or ${variable}` : variable,
    );
    throw new ConfigError(message, error.fields);
  }
}

/** Leaves out each option that a flag replaces, except those that say which brokers the rest is for. `--ssl` alone replaces no certificates. */
function withoutFlagged(configured: ConfiguredKafka, flags: ConnectionFlags): ConfiguredKafka {
  const has = (prefix: string): boolean =>
    Object.entries(flags).some(([name, value]) => value !== undefined && name.startsWith(prefix));
  const isReplaced: Readonly<Record<string, boolean>> = {
    ssl: has(configured.ssl ? 'ssl-' : 'ssl'),
    sasl: has('sasl-'),
    unencryptedCredentialsTo: has('unencrypted-credentials-to'),
  };
  return Object.fromEntries(Object.entries(configured).filter(([name]) => !isReplaced[name]));
}
