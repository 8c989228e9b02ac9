import { parseBrokers } from '../bootstrap-brokers.ts';
import type { BrokerAddress } from '../connection/connection-opener.ts';
import { unlessRefused } from './setting.ts';

const loopback = /^(localhost|127\.0\.0\.1|::1)$/;

/** Returns no address for a function, or for a list that the transport would refuse. */
export function addressesOf(brokers: unknown): BrokerAddress[] {
  return unlessRefused(() => parseBrokers(brokers).map(({ address }) => address)) ?? [];
}

/** Bootstrap lists often name only some brokers, so one common address is enough. Two ports of one host may be two clusters. */
export function isSameCluster(some: readonly BrokerAddress[], others: readonly BrokerAddress[]): boolean {
  return !new Set(some.map(keyOf)).isDisjointFrom(new Set(others.map(keyOf)));
}

function keyOf({ host, port }: BrokerAddress): string {
  return `${host.toLowerCase().replace(/\.$/, '').replace(loopback, 'localhost')}:${port}`;
}
