import { platformRuntime, TransportError, within, withoutPauses } from '@sendonce/kafka-protocol/common';
import type { Producer } from '@sendonce/producer-core';

// A service with an outbox must start while Kafka is down. A refused connection shows the outage at once, but a silent broker only after
// the transport's timeouts, by when a liveness probe has restarted the service. So the client stops waiting sooner, and goes on in the
// background. While its producer can send, Kafka is only slow, and the client keeps waiting.

/** This is long enough for a slow login to refuse wrong credentials. */
const firstWaitMs = 10_000;
/** A start may consist of many calls, and only the first needs to find the outage. */
const laterWaitMs = 1_000;

/** Limits how long a client's `ensureTopics` and `consume` calls wait for their first connections. */
export class StartWaits {
  readonly #producer: Producer;
  readonly #clock = withoutPauses(platformRuntime);
  #waitMs = firstWaitMs;

  constructor(producer: Producer) {
    this.#producer = producer;
  }

  /** Settles like `connecting`, or rejects as a refused connection would if Kafka stays silent. */
  readonly limit = async (connecting: Promise<void>): Promise<void> => {
    while (!(await within(this.#waitMs, connecting, this.#clock))) {
      if (this.#producer.health().canSend) continue;
      this.#waitMs = laterWaitMs;
      throw new TransportError('No broker has responded yet.', {
        sent: 'no',
        kind: 'unreachable',
        code: 'NO_BROKER_REACHABLE',
      });
    }
    this.#waitMs = firstWaitMs;
  };
}
