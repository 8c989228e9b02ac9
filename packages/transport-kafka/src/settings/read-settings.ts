import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ConfigError } from '@sendonce/foundation';
import {
  checkFields,
  duration,
  isMisdecoded,
  listFromText,
  unquoted,
  variableIn,
} from '@sendonce/foundation/option-reader';
import type { KafkaTransportOptions } from '../options.ts';
import type { SaslPassword } from '../sasl/sasl-options.ts';
import { fileSettings } from './file-settings.ts';
import { readPropertiesFileOf, textOf } from './files.ts';
import { parseProperties } from './properties.ts';
import { saslOf } from './sasl-settings.ts';
import { refuse, type Setting, type Settings, variableNames, withoutUnset } from './setting.ts';
import { tlsOf } from './tls-settings.ts';

/** Where {@link readKafkaSettings} looks. Options win over variables, and variables over the file. */
export interface KafkaSettingsSources<Password extends SaslPassword = string> {
  /**
   * The `KAFKA_*` variables. A blank one is unset.
   * @defaultValue `process.env`
   */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined;
  /**
   * The path of a Java or librdkafka properties file, of up to 1 MB.
   *
   * The file supplies the brokers, `client.id`, `request.timeout.ms`, `connections.max.idle.ms`, `security.protocol`, PLAIN or
   * SCRAM credentials (also from `sasl.jaas.config`), and PEM or PKCS#12 certificates. A relative path in it is looked up in
   * the working directory, and then beside the file. Producer, consumer and schema registry properties are ignored.
   * @defaultValue the variable `KAFKA_PROPERTIES_FILE`
   */
  readonly file?: string | URL | undefined;
  /**
   * Options of the transport. Each replaces the whole option, except that `ssl: true` keeps the certificates.
   * @defaultValue none
   */
  readonly overrides?: Partial<KafkaTransportOptions<Password>> | undefined;
}

/**
 * Returns options for `createKafkaTransport`. Their `ssl` holds the contents of the TLS files. A transport that gets this object, and
 * not a copy, reads the files again for each connection.
 * @throws {ConfigError} if no source names brokers, or a setting cannot be translated. It quotes no secret.
 * @limit Connections: A copy of the object `readKafkaSettings().ssl` keeps its certificates when their files are renewed. Pass
 * the object itself to the transport.
 */
export function readKafkaSettings<Password extends SaslPassword = string>(
  sources: KafkaSettingsSources<Password> = {},
): KafkaTransportOptions<Password | string> {
  checkFields('readKafkaSettings', sources, ['env', 'file', 'overrides']);
  const variables = variableSettings(sources.env ?? process.env);
  const path = sources.file instanceof URL ? fileURLToPath(sources.file) : sources.file;
  const file = readProperties(path ? { label: 'file', read: () => path } : variables.PROPERTIES_FILE);
  const settings = { ...file, ...variables };
  const { brokers: givenBrokers, ssl, ...overrides } = withoutUnset(sources.overrides ?? {});
  const brokers =
    (typeof givenBrokers === 'string' && isBlank(givenBrokers) ? null : givenBrokers) ?? settings.BROKERS?.read();
  if (brokers === undefined) {
    throw new ConfigError(
      'Set KAFKA_BROKERS to host:port. The option brokers works too, as does bootstrap.servers in the file that KAFKA_PROPERTIES_FILE names.',
      ['brokers'],
    );
  }
  const { CLIENT_ID: clientId, REQUEST_TIMEOUT: timeout, UNENCRYPTED_CREDENTIALS_TO: hosts } = settings;
  // An opener is responsible for TLS and SASL itself.
  const security = overrides.connectionOpener
    ? { ssl }
    : {
        ssl: ssl === undefined || ssl === true ? tlsOf(file, variables, ssl === true) : ssl,
        sasl: overrides.sasl ?? saslOf(settings),
        unencryptedCredentialsTo: hosts && listFromText(hosts.read()),
      };
  return {
    brokers,
    ...withoutUnset({
      clientId: clientId && unquoted(clientId.read()),
      requestTimeoutMs: timeout && !overrides.requestTimeout ? duration()(timeout.read(), timeout.label) : undefined,
      connectionMaxIdleMs: overrides.connectionMaxIdleMs ?? (settings.MAX_IDLE && maxIdleMsOf(settings.MAX_IDLE)),
      ...security,
    }),
    ...overrides,
  };
}

/** Java's client turns the limit off with -1, and librdkafka with 0. */
function maxIdleMsOf(setting: Setting): number {
  const text = setting.read();
  if (!/^[+-]?\d+$/.test(text)) refuse(setting.label, 'must be a whole number of milliseconds, such as 180000.');
  const ms = Number(text);
  return ms > 0 ? ms : Number.POSITIVE_INFINITY;
}

const isBlank = (value: string): boolean => unquoted(value) === '';

function variableSettings(env: NonNullable<KafkaSettingsSources['env']>): Settings {
  const entries = variableNames.flatMap((name) => {
    const label = `KAFKA_${name}`;
    const value = variableIn(env, label);
    return value === undefined ? [] : [[name, { label, read: () => checkedVariable(label, value) }]];
  });
  return Object.fromEntries(entries);
}

/** A loader such as `node --env-file` replaces what is not UTF-8, so the broker would get other credentials than the file has. */
function checkedVariable(label: string, value: string): string {
  if (!/USERNAME|PASSWORD|PASSPHRASE/.test(label) || !isMisdecoded(value)) return value;
  return refuse(label, 'has a character that could not be decoded. Save the file that sets it as UTF-8.');
}

function readProperties(path: Setting | undefined): Settings {
  if (path === undefined) return {};
  const text = textOf(readPropertiesFileOf(path));
  const file = unquoted(path.read());
  return fileSettings(parseProperties(text, file, path.label), dirname(file));
}
