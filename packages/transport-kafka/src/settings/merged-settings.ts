// The sources of the cluster in use fill each other's gaps. A source for other brokers gives no login, and relaxes no check. It still
// turns TLS on and supplies its CA, since the two may be one cluster under two names, which must not be reached in plaintext by accident.
// Only a properties file with a `security.protocol` is taken to describe its connection in full.

import { flagFromText, listFromText } from '@sendonce/foundation/option-reader';
import { hasSasl, only, type Setting, type SettingName, type Settings, unlessRefused, without } from './setting.ts';
import type { Source } from './sources.ts';
import { decidesTls, identityOf, pemOf } from './tls-settings.ts';

export interface MergedSettings {
  readonly settings: Settings;
  /** The first source that says whether to use TLS. */
  readonly tls: Source | undefined;
}

export function mergeSources(sources: readonly Source[]): MergedSettings {
  const own = sources.filter(({ isForeign }) => !isForeign);
  const foreign = sources.filter(({ isForeign }) => isForeign);
  const foreignTls = own.some(statesProtocol) ? undefined : foreign.find(({ settings }) => decidesTls(settings));
  const inheritsTls = foreignTls !== undefined && flagFromText(foreignTls.settings.SSL?.read()) !== false;
  const ranked = [...own, ...foreign.map((each) => ({ ...each, settings: sharedPartOf(each.settings, inheritsTls) }))];
  return {
    settings: ranked.reduceRight((lower: Settings, upper) => over(upper, lower), {}),
    tls: own.find(({ settings }) => decidesTls(settings)) ?? (inheritsTls ? foreignTls : undefined),
  };
}

export const statesProtocol = ({ isFile, settings }: Source): boolean => isFile && settings.SSL !== undefined;

/** Whether it is a file whose `security.protocol` has no SASL. */
export const rulesOutSasl = (source: Source): boolean => statesProtocol(source) && !hasSasl(source.settings);

function sharedPartOf(settings: Settings, inheritsTls: boolean): Settings {
  const hosts = settings.UNENCRYPTED_CREDENTIALS_TO;
  const listed = listFromText(hosts?.read() ?? '').filter((host) => host !== '*');
  return {
    ...only(settings, /^(CLIENT_ID|REQUEST_TIMEOUT|MAX_IDLE)$/),
    ...(inheritsTls && only(settings, /^SSL_(CA|CRL)$/)),
    ...(hosts && listed.length > 0 && { UNENCRYPTED_CREDENTIALS_TO: { ...hosts, read: () => listed.join() } }),
  };
}

/** Lays a source over those below it. What a file holds in a form that cannot be used, such as a placeholder, is left to them. */
function over(source: Source, below: Settings): Settings {
  if (!source.isFile) return { ...below, ...source.settings };
  let [upper, lower] = [source.settings, rulesOutSasl(source) ? without(below, /^SASL_/) : below];
  // A key takes precedence over a keystore, whichever source it is from.
  if (upper.SSL_KEYSTORE && !upper.SSL_KEY && lower.SSL_KEY) {
    if (unlessRefused(() => identityOf(upper))) lower = without(lower, /^SSL_(CERT|KEY|PASSPHRASE)$/);
    else upper = without(upper, /^SSL_(KEYSTORE|PASSPHRASE)/);
  }
  const winning = Object.entries(upper).filter(
    ([name, each]) => !(name in lower) || isUsable(name as SettingName, each),
  );
  return { ...lower, ...Object.fromEntries(winning) };
}

function isUsable(name: SettingName, setting: Setting): boolean {
  return unlessRefused(() => (/^SSL_(CA|CERT|KEY)$/.test(name) ? pemOf(setting) : setting.read())) !== null;
}
