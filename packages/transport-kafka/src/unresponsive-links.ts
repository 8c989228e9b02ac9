import type { Runtime } from '@sendonce/foundation';
import type { AnyBroker } from './any-broker.ts';
import { type BrokerLinks, produceConnection } from './broker-links.ts';
import type { BrokerLink } from './connection/broker-link.ts';
import { standstillMs } from './connection/setup-race.ts';
import type { ControlLinks } from './control-links.ts';
import { metadataRequest } from './protocol/metadata.ts';

// A frozen broker and an overloaded one look alike to their client, but the cluster stops listing the frozen one. So while a
// broker is unresponsive, the transport asks for that list, and otherwise lets each request wait for its timeout.

/** Looks for a reason to give up on a link whose broker responds on none of its connections. */
export class UnresponsiveLinks {
  readonly #brokerLinks: BrokerLinks;
  readonly #controlLinks: ControlLinks;
  readonly #anyBroker: AnyBroker;
  readonly #clock: Runtime;
  /** The links on which a request for the list of brokers is in flight. */
  readonly #listing = new Set<BrokerLink>();

  constructor(brokerLinks: BrokerLinks, controlLinks: ControlLinks, anyBroker: AnyBroker, clock: Runtime) {
    this.#brokerLinks = brokerLinks;
    this.#controlLinks = controlLinks;
    this.#anyBroker = anyBroker;
    this.#clock = clock;
  }

  /** A check that fails leaves the link to its timeouts. */
  check(link: BrokerLink): void {
    void Promise.allSettled([this.#checkBrokers(link), this.#checkOpenLink(link)]);
  }

  /** Asks whether the broker of an unresponsive link is still in the cluster. */
  async #checkBrokers(unresponsive: BrokerLink): Promise<void> {
    if (this.#brokerLinks.addresses.length === 1) return;
    this.#controlLinks.avoid(unresponsive);
    const link = await this.#controlLinks.connected();
    if (link === unresponsive || this.#listing.has(link)) return;
    this.#listing.add(link);
    try {
      const { brokers } = await this.#anyBroker.send(metadataRequest([], false), undefined, link);
      this.#brokerLinks.learnAll(brokers);
      this.#controlLinks.dropSilentExcept(link);
    } finally {
      this.#listing.delete(link);
    }
  }

  /** A proxy may queue connections beyond its limit. A quick response on an open one shows then that the broker is not slow. */
  async #checkOpenLink(unresponsive: BrokerLink): Promise<void> {
    if (!unresponsive.isSilent) return;
    const hasOneBroker = this.#brokerLinks.addresses.length === 1;
    // A consumer's links are left alone, since its heartbeats must not wait behind this request.
    const other = [...this.#controlLinks.all, ...this.#brokerLinks.named(produceConnection)].find(
      (link) => link.isIdle && (hasOneBroker || link.address === unresponsive.address),
    );
    if (other === undefined) return;
    const sentMs = this.#clock.monotonicMs();
    await this.#anyBroker.send({ ...metadataRequest([], false), mayWait: true }, undefined, other);
    if (this.#clock.monotonicMs() - sentMs < standstillMs) unresponsive.giveWay('but responded on another connection');
  }
}
