// Variables that name no brokers do not say which cluster their login is for. So it belongs to the first one for which the process uses it,
// and any other counts as foreign, as if KAFKA_BROKERS had named the first.

import { hash } from 'node:crypto';
import { sharedByCopies } from '@sendonce/foundation';
import type { Setting, Settings } from './setting.ts';
import type { NamedBrokers, Variables } from './sources.ts';

const secretNames = ['SASL_PASSWORD', 'SASL_TOKEN', 'SSL_KEY'] as const;

export const secretsOf = (settings: Settings): Setting[] => secretNames.flatMap((name) => settings[name] ?? []);

const brokersByLogin = sharedByCopies('kafka-login-brokers', new Map<string, NamedBrokers['brokers']>());

/** The map is global, so it holds no secret. */
const loginOf = (env: Variables): string =>
  hash('sha256', JSON.stringify(secretNames.map((name) => env[`KAFKA_${name}`])));

export function firstClusterOf(env: Variables): NamedBrokers | null {
  const brokers = brokersByLogin.get(loginOf(env));
  return brokers === undefined ? null : { label: 'the first client with that login', brokers, isPresumed: true };
}

export function noteCluster(env: Variables, brokers: NamedBrokers['brokers']): void {
  const login = loginOf(env);
  if (typeof brokers !== 'function' && !brokersByLogin.has(login)) brokersByLogin.set(login, brokers);
}
