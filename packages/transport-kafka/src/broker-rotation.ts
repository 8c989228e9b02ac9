import { within } from '@sendonce/foundation';
import type { ClusterMetadata } from '@sendonce/kafka-protocol/transport';
import type { BrokerLinks } from './broker-links.ts';
import { submit } from './connection/api-call.ts';
import type { BrokerLink } from './connection/broker-link.ts';
import { addressText } from './connection/connection-opener.ts';
import type { ControlPorts } from './control-links.ts';
import { metadataRequest } from './protocol/metadata.ts';

// A broker that is cut off from its controller goes on serving its last metadata, without any error, and still names itself as leader and
// coordinator. A client that asks only that broker never learns otherwise. So the listed brokers are asked in turn. The others no longer
// list that broker, so it gets no further turn. A broker that only lags stays listed, and known-topics.ts corrects its responses.
//
// The next broker may be unreachable, slow, part of another cluster by now, or refuse the login. None of that may harm a client that
// does not need it:
//
// - No request waits for a connection. One is opened in the background, and asked only for the list of brokers.
// - A request that is due anyway goes to a broker that is already connected. If that fails or is slower than the usual one, the request goes
//   there after all.
// - A response that comes late or in the background passes the turn only if it shows that a broker has left the cluster.
// - A client that asks rarely alternates between the brokers to which it is connected. If it went round all of them, each connection would
//   reach `connectionMaxIdleMs` before its next turn, and each request would cost a login. If even two would, there are no turns.
// - All the brokers that such a client asks may be cut off. So now and then it asks a further one, and closes that connection again.

/** How long a broker serves the requests before the next takes its turn. */
const rotateAfterMs = 10_000;
/** The time between turns doubles with each one that fails, up to this. */
const longestPauseMs = 600_000;
/** A request waits for the next broker twice as long as the last response took, and at least this long. */
const leastPatienceMs = 100;
/** A client that asks again within this time is probably retrying, which is worth a further connection. */
const retryingMs = 30_000;
/** A client that has connected to no further broker for this long asks one. */
const surveyMs = 600_000;

type MetadataSpec = ReturnType<typeof metadataRequest>;

export interface BrokerRotationOptions extends ControlPorts {
  readonly brokerLinks: BrokerLinks;
  readonly maxIdleMs: number;
  clusterId(): string | undefined;
}

/** Passes the metadata requests, and with them the other requests that any broker can serve, from broker to broker. */
export class BrokerRotation {
  readonly #options: BrokerRotationOptions;
  #askedAtMs = Number.NEGATIVE_INFINITY;
  #triedAtMs = Number.NEGATIVE_INFINITY;
  /** When a turn last went to a broker without a connection. */
  #reachedOutAtMs: number;
  /** The link of the current turn, if it is not to stay open. */
  #surveyed: BrokerLink | undefined;
  #responseMs = 0;
  #failures = 0;
  #isTrying = false;

  constructor(options: BrokerRotationOptions) {
    this.#options = options;
    this.#reachedOutAtMs = options.clock.monotonicMs();
  }

  /** Sends a metadata request to the next broker if its turn has come, and otherwise with `sendAsUsual`. */
  async send(spec: MetadataSpec, sendAsUsual: () => Promise<ClusterMetadata>): Promise<ClusterMetadata> {
    const { links, clock } = this.#options;
    const next = this.#next();
    const isConnected = next?.isConnected ?? false;
    if (next !== undefined && isConnected) {
      const trial = this.#try(next, spec);
      const isInTime = await within(Math.max(leastPatienceMs, 2 * this.#responseMs), trial, clock);
      const response = isInTime ? await trial : null;
      if (response !== null) {
        links.prefer(next);
        return response;
      }
      void this.#heed(next, trial);
    }
    const wasConnected = links.isPreferredConnected;
    const sentAtMs = clock.monotonicMs();
    const response = await sendAsUsual();
    if (wasConnected) this.#responseMs = clock.monotonicMs() - sentAtMs;
    // If this began earlier, the usual response could arrive last, and list a broker again that has left.
    if (next !== undefined && !isConnected) this.#check(next);
    return response;
  }

  /** Notes that a coordinator has been looked up. That response names no cluster, so the next broker is only asked in the background. */
  lookedUp(): void {
    const next = this.#next();
    if (next !== undefined) this.#check(next);
  }

  #next(): BrokerLink | undefined {
    const { links, brokerLinks, clock, maxIdleMs } = this.#options;
    const nowMs = clock.monotonicMs();
    const gapMs = nowMs - this.#askedAtMs;
    this.#askedAtMs = nowMs;
    const { preferredAtMs } = links;
    if (this.#isTrying || preferredAtMs === null) return;
    const pauseMs = Math.min(longestPauseMs, rotateAfterMs * 2 ** Math.max(0, this.#failures - 2));
    if (nowMs - preferredAtMs < rotateAfterMs || nowMs - this.#triedAtMs < pauseMs) return;
    // A broker that is slow to connect or to respond may be overloaded, or be the one that is cut off.
    const struggling = brokerLinks.strugglingAddresses();
    const others = links.others().filter((each) => !struggling.has(addressText(each)));
    const [connected] = others.filter((each) => links.isConnectedTo(each));
    const further = 2 * gapMs < maxIdleMs ? others[0] : undefined;
    const nextListed = gapMs < retryingMs ? (further ?? connected) : (connected ?? further);
    const isSurveyDue = gapMs >= retryingMs && nowMs - this.#reachedOutAtMs >= surveyMs;
    const surveyed = isSurveyDue ? others.find((each) => !links.isConnectedTo(each)) : undefined;
    const address = surveyed ?? nextListed;
    this.#surveyed = surveyed && links.linkTo(surveyed);
    if (address !== undefined && !links.isConnectedTo(address)) this.#reachedOutAtMs = nowMs;
    return address && links.linkTo(address);
  }

  #check(link: BrokerLink): void {
    if (!this.#isTrying) void this.#heed(link, this.#try(link, metadataRequest([], false)));
  }

  /** Passes the turn if a response that no caller waits for lacks a known broker. */
  async #heed(link: BrokerLink, trial: Promise<ClusterMetadata | null>): Promise<void> {
    const { links, brokerLinks } = this.#options;
    const response = await trial;
    if (response === null) return;
    const listed = new Set(response.brokers.map(addressText));
    if (brokerLinks.addresses.every((address) => listed.has(addressText(address))) || !listed.has(link.address)) {
      if (link === this.#surveyed) link.closeIdleConnection();
      links.avoid(link);
      return;
    }
    brokerLinks.learnAll(response.brokers);
    links.prefer(link);
  }

  /** Resolves with the response, or with `null` if the broker has not given a usable one. Never rejects. */
  async #try(link: BrokerLink, spec: MetadataSpec): Promise<ClusterMetadata | null> {
    const { links, clock, requestTimeoutMs, clusterId } = this.#options;
    this.#isTrying = true;
    const response = await link
      .connect()
      .then(() => submit(link, spec, requestTimeoutMs))
      // Whatever is wrong with that broker is reported by the requests that need it.
      .catch(() => null);
    this.#isTrying = false;
    this.#triedAtMs = clock.monotonicMs();
    const isUsable = response !== null && response.clusterId === clusterId();
    this.#failures = isUsable ? 0 : this.#failures + 1;
    if (isUsable) return response;
    // A search for a broker would take an open connection to another cluster first.
    if (response !== null) link.closeIdleConnection();
    links.avoid(link);
    return null;
  }
}
