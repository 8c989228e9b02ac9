// Variables that name no brokers do not say which cluster their login is for. So it belongs to the first one for which the process uses it,
// and any other counts as foreign, as if KAFKA_BROKERS had named the first.
//
// @limit Connections: If the `KAFKA_*` variables hold a login but name no brokers, the first client without a login of its own gets it, even
// if that client is for a partner's cluster. Until a second cluster appears, such a process looks the same as one that has its only
// cluster's brokers in its code. In a process that reaches two clusters, set `KAFKA_BROKERS`.

import { hash } from 'node:crypto';
import { ConfigError, sharedByCopies } from '@sendonce/foundation';
import type { BrokerAddress } from '../connection/connection-opener.ts';
import { addressesOf, isSameCluster } from './same-cluster.ts';
import type { Setting, Settings } from './setting.ts';
import type { NamedBrokers, Variables } from './sources.ts';

const secretNames = ['SASL_PASSWORD', 'SASL_TOKEN', 'SSL_KEY'] as const;

export const secretsOf = (settings: Settings): Setting[] => secretNames.flatMap((name) => settings[name] ?? []);

/** The remedy for brokers that have not got the login, because others came first. */
export const firstClusterRemedy =
  'If the login is for these brokers, set KAFKA_BROKERS to them, and replace the login, which the others may have seen. Otherwise set sasl and ssl for these.';

/** The map is global, so its keys hold no secret. */
const clustersByLogin = sharedByCopies('kafka-login-clusters', new Map<string, FirstCluster>());

/** The cluster that has got a login first. */
export class FirstCluster {
  readonly #brokers = new Set<string>();
  /** The `brokers` functions that have returned this cluster. It may move, so their later results count too. */
  readonly #functions = new WeakSet<object>();

  static of(env: Variables): FirstCluster {
    const login = hash('sha256', JSON.stringify(secretNames.map((name) => env[`KAFKA_${name}`])));
    if (!clustersByLogin.has(login)) clustersByLogin.set(login, new FirstCluster());
    return clustersByLogin.get(login)!;
  }

  /** This is `null` until the login has been used. */
  get named(): NamedBrokers | null {
    const brokers = [...this.#brokers];
    if (brokers.length === 0) return null;
    return { label: `the first client with that login (${brokers[0]})`, brokers, isPresumed: true };
  }

  add(addresses: readonly BrokerAddress[]): void {
    for (const { host, port } of addresses) this.#brokers.add(`${host.includes(':') ? `[${host}]` : host}:${port}`);
  }

  /** @throws {ConfigError} if the `brokers` function has returned another cluster. */
  addResult(brokers: object, addresses: readonly BrokerAddress[]): void {
    const { named } = this;
    if (named !== null && !this.#functions.has(brokers) && !isSameCluster(addresses, addressesOf(named.brokers))) {
      throw new ConfigError(
        `The brokers function has returned none of the brokers of ${named.label}, so it does not get the login of the KAFKA_* variables. ${firstClusterRemedy}`,
        ['brokers'],
      );
    }
    this.#functions.add(brokers);
    this.add(addresses);
  }
}
