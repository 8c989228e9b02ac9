import type { KafkaTransportOptions } from '@sendonce/transport-kafka';
import { clauseOf } from '../model/error-clause.ts';
import { type Fact, Unknown } from '../model/facts.ts';
import { counted } from '../model/text.ts';
import {
  type Assessment,
  checkEach,
  type Finding,
  failed,
  findingOf,
  notConnected,
  ok,
  skipped,
  warning,
} from './finding.ts';

export const connectionChecks = ['kafka.connection', 'kafka.tls', 'kafka.login'] as const;

export interface ConnectionFacts {
  readonly options: Pick<KafkaTransportOptions, 'brokers' | 'ssl' | 'sasl'>;
  /** The transport's own caveats about its security settings. */
  readonly limits: readonly string[];
  /** Whether each broker responded at the address that it advertises. */
  readonly brokers: readonly { readonly name: string; readonly response: Fact<unknown> }[];
}

export function checkConnection({ options, limits, brokers }: ConnectionFacts): Finding[] {
  const unreachable = 'Make the address in its advertised.listeners reachable from here, with the same TLS and SASL.';
  const { sasl, ssl } = options;
  const hasCertificate = typeof ssl === 'object' && (ssl.cert ?? ssl.pfx) !== undefined;
  const withoutSasl = hasCertificate
    ? ok('The handshake succeeded with a client certificate.')
    : skipped('No login is configured, and the listener needs none.', 'To log in, set the KAFKA_SASL_* variables.');
  return [
    ...checkEach(
      'kafka.connection',
      brokers,
      ({ response }) => (response instanceof Unknown ? failed(`${response.reason}.`, unreachable) : null),
      ok(`Reached ${counted(brokers.length, 'broker')}.`),
    ),
    findingOf('kafka.tls', checkTls(options, limits)),
    findingOf('kafka.login', sasl ? ok(`Logged in with ${sasl.mechanism}.`) : withoutSasl),
  ];
}

function checkTls({ brokers, ssl }: ConnectionFacts['options'], limits: readonly string[]): Assessment {
  const remedy = 'Use a TLS listener with KAFKA_SSL=true, and KAFKA_SSL_CA for a private authority.';
  if (limits.length > 0) return warning(limits.join(' '), remedy);
  if (ssl || /(ssl|kafkas|tls):\/\//i.test(String(brokers))) return ok('Certificates and host names are verified.');
  const isLocal = String(brokers)
    .split(',')
    .every((address) => /(^|[\s/"'])(localhost|127(\.\d+){3}|\[::1\])(:|$)/.test(address));
  return isLocal ? skipped('The brokers are on this host.', remedy) : warning('Traffic is not encrypted.', remedy);
}

/** Attributes a failed connection attempt to the step at which it failed. */
export function checkFailedConnection(error: unknown): Finding[] {
  const [check, remedy] = causeOf(error);
  return connectionChecks.flatMap((each) =>
    each === check ? findingOf(check, failed(`${clauseOf(error)}.`, remedy)) : notConnected('Kafka', [each]),
  );
}

function causeOf(error: unknown): [check: (typeof connectionChecks)[number], remedy: string] {
  const codes = codesOf(error).join();
  if (/AUTHENTICATION|SASL|CREDENTIALS/.test(codes))
    return ['kafka.login', 'Check KAFKA_SASL_MECHANISM, KAFKA_SASL_USERNAME and KAFKA_SASL_PASSWORD.'];
  if (/CERT|SIGNATURE|SSL|TLS|EPROTO/.test(codes) || clauseOf(error).includes('does not use TLS'))
    return ['kafka.tls', 'Check KAFKA_SSL and KAFKA_SSL_CA, and for mutual TLS KAFKA_SSL_CERT and KAFKA_SSL_KEY.'];
  return ['kafka.connection', 'Check KAFKA_BROKERS and the network, and whether the listener needs TLS or SASL.'];
}

function codesOf(error: unknown): string[] {
  if (!(error instanceof Error)) return [];
  const causes = error instanceof AggregateError ? error.errors : [error.cause];
  return [(error as NodeJS.ErrnoException).code ?? '', ...causes.flatMap(codesOf)];
}
