import { type ErrorCode, TransportError } from '@sendonce/foundation';
import type { BrokerMetadata } from '@sendonce/kafka-protocol/transport';
import type { BrokerLink } from './connection/broker-link.ts';
import { addressText, type BrokerAddress } from './connection/connection-opener.ts';
import { maxBrokers } from './protocol/broker-addresses.ts';

/** Produce requests use a dedicated connection, so that other requests cannot block them. */
export const produceConnection = '';

/** Connections to specific brokers: one per broker ID and connection name. */
export class BrokerLinks {
  readonly #createLink: (address: BrokerAddress, connection: string) => BrokerLink;
  /** One entry per broker, from metadata and leader hints. */
  readonly #addresses = new Map<number, BrokerAddress>();
  /** By broker, then by the connection's name. */
  readonly #links = new Map<number, Map<string, BrokerLink>>();

  constructor(createLink: (address: BrokerAddress, connection: string) => BrokerLink) {
    this.#createLink = createLink;
  }

  get addresses(): readonly BrokerAddress[] {
    return [...this.#addresses.values()];
  }

  /** Every broker's link of that name. */
  named(connection: string): BrokerLink[] {
    return [...this.#links.values()].flatMap((links) => links.get(connection) ?? []);
  }

  /** Returns the addresses to which a link is setting up its connection, or has had no response since it was last silent. */
  strugglingAddresses(): ReadonlySet<string> {
    const all = [...this.#links.values()].flatMap((links) => [...links.values()]);
    return new Set(all.filter((link) => link.isOpening || link.isRetrying).map((link) => link.address));
  }

  existing(brokerId: number, connection: string): BrokerLink | undefined {
    return this.#links.get(brokerId)?.get(connection);
  }

  /** @throws {TransportError} if the broker's address is unknown. */
  to(brokerId: number, connection: string): BrokerLink {
    const known = this.existing(brokerId, connection);
    if (known !== undefined) return known;
    const address = this.#addresses.get(brokerId);
    if (!address) {
      throw new TransportError(`The address of broker ${brokerId} is unknown. Refresh the metadata first.`, {
        sent: 'no',
        code: 'UNKNOWN_BROKER',
      });
    }
    const link = this.#createLink(address, connection);
    const links = this.#links.get(brokerId) ?? new Map<string, BrokerLink>();
    this.#links.set(brokerId, links.set(connection, link));
    return link;
  }

  /** Replaces the known brokers with the cluster's complete list, and gives up on unlisted brokers that do not respond. */
  learnAll(brokers: readonly BrokerMetadata[]): void {
    const ids = new Set(brokers.map(({ brokerId }) => brokerId));
    for (const brokerId of this.#addresses.keys()) {
      if (!ids.has(brokerId)) this.#addresses.delete(brokerId);
    }
    for (const { brokerId, host, port } of brokers) this.#learn(brokerId, { host, port });
    for (const [brokerId, links] of this.#links) {
      if (ids.has(brokerId)) continue;
      for (const [name, link] of links) {
        const why = `Broker ${brokerId} is no longer in the cluster.`;
        if (!link.isConnected) drop(links, name, why, 'UNKNOWN_BROKER');
        else if (link.isSilent) drop(links, name, why, 'CONNECTION_LOST');
      }
      if (links.size === 0) this.#links.delete(brokerId);
    }
  }

  /** Adds brokers from another response's endpoints. Addresses from metadata take precedence. */
  learnHints(brokers: readonly BrokerMetadata[]): void {
    for (const { brokerId, host, port } of brokers) {
      if (!this.#addresses.has(brokerId) && this.#addresses.size < maxBrokers) this.#learn(brokerId, { host, port });
    }
  }

  /** Forgets every address and closes every link. Its requests fail with `error`. */
  forgetAll(error: TransportError): void {
    for (const links of this.#links.values()) for (const link of links.values()) link.close(error);
    this.#links.clear();
    this.#addresses.clear();
  }

  #learn(brokerId: number, address: BrokerAddress): void {
    this.#addresses.set(brokerId, address);
    const to = addressText(address);
    const links = this.#links.get(brokerId);
    if (links === undefined) return;
    for (const [name, link] of links) {
      // Requests in flight to the old address may never get a response.
      if (link.address !== to)
        drop(links, name, `Broker ${brokerId} moved from ${link.address} to ${to}.`, 'CONNECTION_LOST');
    }
  }
}

function drop(links: Map<string, BrokerLink>, name: string, why: string, code: ErrorCode): void {
  const link = links.get(name)!;
  links.delete(name);
  link.close(new TransportError(why, { sent: 'no', code }));
}
