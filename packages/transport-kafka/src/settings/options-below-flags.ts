// For a command, the options are those of `--config`, and its flags rank above them. Options are no text, so the rules of
// `merged-settings.ts` are applied to them here.

import { ConfigError } from '@sendonce/foundation';
import { flagFromText } from '@sendonce/foundation/option-reader';
import type { KafkaTransportOptions } from '../options.ts';
import type { SaslPassword } from '../sasl/sasl-options.ts';
import { rulesOutSasl, statesProtocol } from './merged-settings.ts';
import { saslOf } from './sasl-settings.ts';
import { unlessRefused, withoutUnset } from './setting.ts';
import type { Source } from './sources.ts';
import { tlsOf } from './tls-settings.ts';

/** Returns the options that still apply. Without flags, those are all. */
export function optionsBelowFlags<Options extends Partial<KafkaTransportOptions<SaslPassword>>>(
  options: Options,
  sources: readonly Source[],
): Options {
  const file = sources.find(({ layer, isFile, isForeign }) => layer === 'flags' && isFile && !isForeign);
  const { isForeign } = sources.find(({ layer }) => layer === 'options')!;
  const changes = isForeign ? forOtherBrokers(options, file) : file && replacedBy(file, options);
  return withoutUnset({ ...options, ...changes }) as Options;
}

function forOtherBrokers(
  { ssl, connectionOpener, unencryptedCredentialsTo: hosts }: Partial<KafkaTransportOptions<SaslPassword>>,
  file: Source | undefined,
): object {
  // Without the opener, the connection would have no TLS. With it, the other brokers would get its login.
  if (connectionOpener)
    throw new ConfigError(
      'The connectionOpener in --config is for other brokers than the flags name. Leave out --config, or those flags.',
      ['connectionOpener'],
    );
  const trust = typeof ssl === 'object' ? withoutUnset({ ca: ssl.ca, crl: ssl.crl }) : {};
  const keepsTls = ssl !== undefined && flagFromText(ssl) !== false && !(file && statesProtocol(file));
  return {
    ssl: keepsTls ? (Object.keys(trust).length > 0 ? trust : true) : undefined,
    sasl: undefined,
    unencryptedCredentialsTo: Array.isArray(hosts) ? hosts.filter((host) => host !== '*') : undefined,
  };
}

/** A login that needs code, such as MSK's, is left to the options, as is a Java truststore. */
function replacedBy(file: Source, { ssl }: Partial<KafkaTransportOptions<SaslPassword>>): object {
  const tls = unlessRefused(() => tlsOf(file.settings, file.settings, false));
  // A bare `security.protocol=SSL` replaces no certificates.
  const replacesTls = tls === true ? flagFromText(ssl) === false : tls !== null && tls !== undefined;
  return {
    ...(replacesTls && { ssl: undefined }),
    ...((rulesOutSasl(file) || unlessRefused(() => saslOf(file.settings))) && { sasl: undefined }),
  };
}
