import { readFileSync } from 'node:fs';
import { flag, oneOf } from '@sendonce/producer-core/option-reader';
import { ConfigError, type ProtocolTransport } from '@sendonce/producer-core/transport';
import type { KafkaTransportOptions, SaslOptions } from '@sendonce/transport-kafka';
import { fieldOf } from '../model/thrown.ts';

/** Options for `parseArgs`. */
export const connectionFlags = {
  brokers: { type: 'string' },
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

type Name = keyof typeof connectionFlags;
export type ConnectionFlags = { readonly [Flag in Name]?: string | boolean | undefined };
export type Environment = Readonly<Record<string, string | undefined>>;
type Setting = (name: Name) => string | undefined;

const variableOf = (name: Name): string => `KAFKA_${name.toUpperCase().replaceAll('-', '_')}`;
const labelOf = (name: Name): string => `--${name} or ${variableOf(name)}`;

/**
 * Flags override the environment, in which an empty variable counts as unset.
 * @throws {ConfigError} which quotes no secret.
 */
export function transportOptionsOf(flags: ConnectionFlags, environment: Environment): KafkaTransportOptions {
  const setting: Setting = (name) => flags[name]?.toString() ?? (environment[variableOf(name)] || undefined);
  return {
    brokers: required(setting, 'brokers'),
    clientId: 'sendonce-dead-letters',
    ssl: sslOf(setting),
    sasl: saslOf(setting),
    unencryptedCredentialsTo: setting('unencrypted-credentials-to')?.split(','),
  };
}

/** The transport is an optional peer dependency, since the library works with any. */
export async function loadTransport(): Promise<(options: KafkaTransportOptions) => ProtocolTransport> {
  try {
    return (await import('@sendonce/transport-kafka')).createKafkaTransport;
  } catch (error) {
    if (fieldOf(error, 'code') !== 'ERR_MODULE_NOT_FOUND') throw error;
    throw new ConfigError('This command needs the package @sendonce/transport-kafka. Install it.', ['transport']);
  }
}

function required(setting: Setting, name: Name): string {
  const value = setting(name);
  if (!value) throw new ConfigError(`Set ${labelOf(name)}.`, [name]);
  return value;
}

function sslOf(setting: Setting): KafkaTransportOptions['ssl'] {
  const isOn = setting('ssl') === undefined ? undefined : flag(setting('ssl'), variableOf('ssl'));
  const [ca, cert, key] = (['ssl-ca', 'ssl-cert', 'ssl-key'] as const).map((name) => pemOf(setting, name));
  const given = Object.entries({ ca, cert, key, passphrase: setting('ssl-passphrase') }).filter(
    ([, value]) => value !== undefined,
  );
  if (given.length === 0) return isOn;
  if (isOn === false)
    throw new ConfigError('KAFKA_SSL is false, but there are TLS settings. Remove one or the other.', ['ssl']);
  if ((cert ?? key) !== undefined) required(setting, cert === undefined ? 'ssl-cert' : 'ssl-key');
  return Object.fromEntries(given);
}

function pemOf(setting: Setting, name: Name): string | undefined {
  const given = setting(name);
  if (given === undefined || given.includes('-----BEGIN')) return given;
  try {
    return readFileSync(given, 'utf8');
  } catch (error) {
    // Not the error's message, which quotes what may be a key in another encoding.
    throw new ConfigError(`${labelOf(name)} is neither PEM text nor a readable file (${fieldOf(error, 'code')}).`, [
      name,
    ]);
  }
}

function saslOf(setting: Setting): SaslOptions | undefined {
  const names = ['sasl-mechanism', 'sasl-username', 'sasl-password', 'sasl-token'] as const;
  if (names.every((name) => setting(name) === undefined)) return undefined;
  const readMechanism = oneOf(['plain', 'scram-sha-256', 'scram-sha-512', 'oauthbearer'], 'plain');
  const mechanism = readMechanism(required(setting, 'sasl-mechanism'), labelOf('sasl-mechanism'));
  if (mechanism !== 'oauthbearer')
    return { mechanism, username: required(setting, 'sasl-username'), password: required(setting, 'sasl-password') };
  const value = required(setting, 'sasl-token');
  return { mechanism, oauthBearerProvider: async () => ({ value }) };
}
