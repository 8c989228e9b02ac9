import { setTimeout as sleep } from 'node:timers/promises';
import { listOffsets } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';

const pauseMs = 100;
const timeoutMs = 1_000;
const latest = -1n;

/** Measures how long readers of committed records stood before one open transaction, while more was stored behind its beginning. */
export class OpenWatch {
  longestMs = 0;
  readonly #transport: ProtocolTransport;
  readonly #topic: string;
  readonly #partitions: readonly number[];
  /** Where readers stand, and since when. */
  readonly #held = new Map<number, { readonly offset: bigint; readonly sinceMs: number }>();

  constructor(transport: ProtocolTransport, topic: string, partitions: number) {
    this.#transport = transport;
    this.#topic = topic;
    this.#partitions = Array.from({ length: partitions }, (_, partition) => partition);
  }

  /** Asks a broker for the partitions that it leads, again and again. */
  async watch(brokerId: number, signal: AbortSignal): Promise<void> {
    let knowsBrokers = false;
    while (!signal.aborted) {
      try {
        // Lets the transport learn the brokers’ addresses.
        if (!knowsBrokers) await this.#transport.metadata([this.#topic]);
        knowsBrokers = true;
        const stable = await this.#ends(brokerId, 1);
        const all = await this.#ends(brokerId, 0);
        for (const [partition, offset] of stable) this.#note(partition, offset, all.get(partition) ?? offset);
      } catch {
        // Frozen or killed: another one leads, or nobody reads.
      }
      await sleep(pauseMs);
    }
  }

  #note(partition: number, offset: bigint, end: bigint): void {
    const nowMs = performance.now();
    const held = this.#held.get(partition);
    if (end === offset) this.#held.delete(partition);
    else if (held?.offset !== offset) this.#held.set(partition, { offset, sinceMs: nowMs });
    else this.longestMs = Math.max(this.longestMs, nowMs - held.sinceMs);
  }

  async #ends(brokerId: number, isolationLevel: 0 | 1): Promise<Map<number, bigint>> {
    const partitions = this.#partitions.map((partitionIndex) => ({ partitionIndex, timestamp: latest }));
    const body = { replicaId: -1, isolationLevel, timeoutMs, topics: [{ name: this.#topic, partitions }] };
    const options = { timeoutMs, connection: 'watch' };
    const response = await this.#transport.request(brokerId, listOffsets, body, options);
    const led = response.body.topics.flatMap((topic) => topic.partitions).filter(({ errorCode }) => errorCode === 0);
    return new Map(led.map(({ partitionIndex, offset }) => [partitionIndex, offset]));
  }
}
