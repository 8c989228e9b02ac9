// Explains what the settings of other brokers have not supplied. A partner's cluster may well need no login, so nothing is said until a
// setting is missing or a broker refuses the connection.

import { ConfigError } from '@sendonce/foundation';
import type { KafkaTransportOptions } from '../options.ts';
import type { SaslPassword } from '../sasl/sasl-options.ts';
import type { SettingsNotes } from '../settings-notes.ts';
import { firstClusterRemedy } from './first-cluster.ts';
import type { MergedSettings } from './merged-settings.ts';
import { addressesOf, isSameCluster } from './same-cluster.ts';
import { hasAny, hasSasl, only, type Setting, type Settings } from './setting.ts';
import type { NamedBrokers, Source } from './sources.ts';

type Options = Partial<KafkaTransportOptions<SaslPassword>>;

interface Reading {
  readonly sources: readonly Source[];
  readonly merged: MergedSettings;
  readonly given: Options;
  /** The options that a command's flags have left. */
  readonly applying: Options;
  readonly hasFunction: boolean;
}

const identity = /^SSL_(CERT|KEY|KEYSTORE)$/;

export function notesOn({ sources, merged: { settings, tls }, given, applying, hasFunction }: Reading): SettingsNotes {
  if (applying.connectionOpener) return {};
  const readsSasl = applying.sasl === undefined;
  const readsTls = applying.ssl === undefined || applying.ssl === true;
  const lacksSasl = readsSasl && !settings.SASL_PASSWORD && !settings.SASL_TOKEN;
  const lacksIdentity = (readsTls || applying.ssl !== given.ssl) && !settings.SSL_KEY && !settings.SSL_KEYSTORE;
  const isWithheld = (source: Source): boolean => {
    const ofOptions = source.layer === 'options' && !source.isFile;
    const hasLogin = ofOptions ? given.sasl !== undefined : hasSasl(source.settings);
    const hasIdentity = ofOptions ? mayHaveIdentity(given.ssl) : hasAny(source.settings, identity);
    if (source.isForeign) return (lacksSasl && hasLogin) || (lacksIdentity && hasIdentity);
    return readsSasl && hasLogin && !hasSasl(settings);
  };
  const withheld = sources.find(isWithheld);
  const advice = [withheld && withheldLoginAdvice(withheld), readsTls && tls?.isForeign && inheritedTlsAdvice(tls)];

  const guarded = new Set(loginInUse(settings, applying));
  const lender = sources.find(
    (each) =>
      each.meantFor && !each.meantFor.isPresumed && Object.values(each.settings).some((one) => guarded.has(one)),
  );
  return {
    advice: advice.filter(Boolean).join(' ') || undefined,
    checkBrokers: hasFunction && lender ? checkOfFunction(lender.name, lender.meantFor!) : undefined,
  };
}

/** Returns the settings in use that other brokers must not get. */
export function loginInUse(settings: Settings, { sasl, ssl, connectionOpener }: Options): Setting[] {
  if (connectionOpener) return [];
  return [
    ...(sasl === undefined ? Object.values(only(settings, /^SASL_/)) : []),
    ...(ssl === undefined || ssl === true ? Object.values(only(settings, /^SSL_(CERT|KEY|KEYSTORE|CHECK_\w+)$/)) : []),
  ];
}

const mayHaveIdentity = (ssl: Options['ssl']): boolean =>
  typeof ssl === 'function' || (typeof ssl === 'object' && (ssl.key ?? ssl.pfx) !== undefined);

function withheldLoginAdvice({ name, meantFor, isForeign }: Source): string {
  const ofForeign = meantFor?.isPresumed
    ? firstClusterRemedy
    : 'Give these brokers a login of their own. If both are one cluster, name it by the same address in both places.';
  const remedy = isForeign ? ofForeign : 'To use it, set security.protocol to SASL_SSL.';
  const reason = isForeign
    ? `${meantFor!.label} names other brokers`
    : 'the properties file’s security.protocol has no SASL';
  return `The login of ${name} is not used, since ${reason}. ${remedy}`;
}

function inheritedTlsAdvice({ name, meantFor }: Source): string {
  return `TLS follows ${name}, although ${meantFor!.label} names other brokers. To change that, set ssl or security.protocol for these.`;
}

/** Returns the check of a `brokers` function that gets the login of a list. Once it has named that cluster, the cluster may move. */
function checkOfFunction(name: string, { label, brokers }: NamedBrokers): SettingsNotes['checkBrokers'] {
  let isConfirmed = false;
  return (addresses) => {
    isConfirmed ||= isSameCluster(addresses, addressesOf(brokers));
    if (isConfirmed) return;
    throw new ConfigError(
      `The brokers function has returned none of the brokers that ${label} names, so it does not get the login of ${name}. ` +
        `Set sasl and ssl beside the function, or remove ${label} if both are one cluster.`,
      ['brokers'],
    );
  };
}
