import { ConfigError } from '@sendonce/foundation';

/** The settings that have a variable: `SSL_CA` is `KAFKA_SSL_CA`. */
export const variableNames = [
  'BROKERS',
  'CLIENT_ID',
  'SSL',
  'SSL_CA',
  'SSL_CERT',
  'SSL_KEY',
  'SSL_PASSPHRASE',
  'SASL_MECHANISM',
  'SASL_USERNAME',
  'SASL_PASSWORD',
  'SASL_TOKEN',
  'UNENCRYPTED_CREDENTIALS_TO',
  'PROPERTIES_FILE',
] as const;

export type SettingName =
  | (typeof variableNames)[number]
  | 'REQUEST_TIMEOUT'
  | 'MAX_IDLE'
  | 'SSL_CRL'
  | 'SSL_KEYSTORE'
  | 'SSL_KEYSTORE_PASSWORD'
  | 'SSL_CHECK_CERTIFICATE'
  | 'SSL_CHECK_HOST';

/** One value and where it was found. */
export interface Setting {
  /** The variable or property. Errors show this, and never the value, which may be a secret. */
  readonly label: string;
  /** Throws if the value cannot be translated, so that this is no error once another source replaces it. */
  read(): string;
  /** A second folder in which to look for a relative path. */
  readonly folder?: string;
}

export type Settings = { readonly [Name in SettingName]?: Setting };

export function refuse(label: string, problem: string): never {
  throw new ConfigError(`${label} ${problem}`, [label]);
}

export function required(settings: Settings, name: SettingName): Setting {
  const setting = settings[name];
  if (setting === undefined) throw new ConfigError(`Set KAFKA_${name}.`, [`KAFKA_${name}`]);
  return setting;
}

/** Leaves out what is unset, so that spreading the result replaces nothing with it. */
export function withoutUnset<T extends object>(given: T): { [Key in keyof T]?: NonNullable<T[Key]> } {
  const entries = Object.entries(given).filter(([, value]) => value !== undefined && value !== null);
  return Object.fromEntries(entries) as { [Key in keyof T]?: NonNullable<T[Key]> };
}

/** Returns `null` instead of throwing a `ConfigError`. */
export function unlessRefused<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof ConfigError) return null;
    throw error;
  }
}

export const only = (settings: Settings, names: RegExp): Settings =>
  Object.fromEntries(Object.entries(settings).filter(([name]) => names.test(name)));

export const without = (settings: Settings, names: RegExp): Settings =>
  Object.fromEntries(Object.entries(settings).filter(([name]) => !names.test(name)));

export const hasAny = (settings: Settings, names: RegExp): boolean =>
  Object.keys(settings).some((name) => names.test(name));

export const hasSasl = (settings: Settings): boolean => hasAny(settings, /^SASL_/);
