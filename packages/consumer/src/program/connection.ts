import { ConfigError, type ProtocolTransport } from '@sendonce/producer-core/transport';
import { fieldOf } from '../model/thrown.ts';

/** Options for `parseArgs`. */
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

export type ConnectionFlags = { readonly [Flag in keyof typeof connectionFlags]?: string | boolean | undefined };
export type Environment = Readonly<Record<string, string | undefined>>;

const flagByVariable = new Map(
  Object.keys(connectionFlags).map((name) => [
    `KAFKA_${name.toUpperCase().replaceAll('-', '_')}`,
    name as keyof ConnectionFlags,
  ]),
);

/**
 * Returns a function that creates transports. Flags override the environment.
 * @throws {ConfigError} which quotes no secret.
 */
export async function transportsOf(
  flags: ConnectionFlags,
  environment: Environment,
  clientId: string,
): Promise<() => ProtocolTransport> {
  const [{ createKafkaTransport }, { readKafkaSettings }] = await loadTransport();
  const env = { ...environment };
  for (const [variable, name] of flagByVariable) env[variable] = flags[name]?.toString() ?? env[variable];
  try {
    const options = { clientId, ...readKafkaSettings({ env }) };
    return () => createKafkaTransport(options);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    const message = error.message.replace(/KAFKA_[A-Z_]+/g, (variable) =>
      flagByVariable.has(variable) ? `--${flagByVariable.get(variable)} or ${variable}` : variable,
    );
    throw new ConfigError(message, error.fields);
  }
}

/** The transport is an optional peer dependency, since the library works with any. */
async function loadTransport() {
  try {
    return await Promise.all([import('@sendonce/transport-kafka'), import('@sendonce/transport-kafka/settings')]);
  } catch (error) {
    if (fieldOf(error, 'code') !== 'ERR_MODULE_NOT_FOUND') throw error;
    throw new ConfigError('This command needs the package @sendonce/transport-kafka. Install it.', ['transport']);
  }
}
