import {
  isKafkaOutage,
  platformRuntime,
  type Runtime,
  TransportError,
  within,
  withoutPauses,
} from '@sendonce/foundation';
import type { Transport } from '@sendonce/kafka-protocol/transport';
import type { KafkaConnection } from './producer.ts';

// A service with an outbox must start while Kafka is down. A refused connection shows the outage at once, but a silent broker only after
// the transport's timeouts, by when a liveness probe has restarted the service. So the client stops waiting sooner, and goes on in the
// background. While the connection's setup makes progress or its producer can send, Kafka is only slow, and the client keeps waiting.

/** This is long enough for one step of a slow login. */
const firstWaitMs = 10_000;
/** A start may consist of many calls, and only the first needs to find the outage. */
const laterWaitMs = 1_000;

/** Limits how long a client's `ensureTopics` and `consume` calls wait for their first connections. */
export class StartWaits {
  readonly #producer: KafkaConnection;
  readonly #clock: Runtime;
  #waitMs = firstWaitMs;

  constructor(producer: KafkaConnection, runtime: Runtime = platformRuntime) {
    this.#clock = withoutPauses(runtime);
    this.#producer = producer;
  }

  /** Connects the transport, or rejects as a refused connection would if Kafka stays silent. */
  readonly connect = async (transport: Transport): Promise<void> => {
    try {
      await this.#connectUnlessSilent(transport);
      this.#waitMs = firstWaitMs;
    } catch (error) {
      if (isKafkaOutage(error)) this.#waitMs = laterWaitMs;
      throw error;
    }
  };

  async #connectUnlessSilent(transport: Transport): Promise<void> {
    let progressAtMs = this.#clock.monotonicMs();
    const onProgress = (): void => {
      progressAtMs = this.#clock.monotonicMs();
    };
    const leftMs = (): number => progressAtMs + this.#waitMs - this.#clock.monotonicMs();
    // During a known outage, each silent address that accepts a connection would prolong every call.
    if (this.#waitMs === firstWaitMs) transport.setups?.onConnectProgress(onProgress);
    const connecting = transport.connect();
    while (!(await within(Math.max(1, leftMs()), connecting, this.#clock))) {
      if (this.#producer.health().canSend) onProgress();
      if (leftMs() > 0) continue;
      throw new TransportError('No broker has responded yet.', {
        sent: 'no',
        kind: 'unreachable',
        code: 'NO_BROKER_REACHABLE',
      });
    }
  }
}
