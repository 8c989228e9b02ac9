import type { Producer, ProducerRecord, RecordMetadata } from '@sendonce/producer-core';
import type { Sink } from './on-demand.ts';

/**
 * Gives each call batches of its own, as kafkajs does. With `acks: 0` nobody learns that a merged batch was above the topic's
 * `max.message.bytes`, so it could not be split and sent again.
 */
export class UnmergedCalls implements Sink {
  readonly #producer: Producer;
  /** By topic: settles when the latest call has been passed to the producer. */
  readonly #lastTurns = new Map<string, Promise<unknown>>();

  /** `producer` must have `acks: 0`, with which a flush ends the open batches. */
  constructor(producer: Producer) {
    this.#producer = producer;
  }

  /** The records belong to one topic. */
  async sendBatch(records: readonly ProducerRecord[]): Promise<RecordMetadata[]> {
    const { topic } = records[0]!;
    const turn = this.#sendAfter(this.#lastTurns.get(topic), topic, records);
    this.#lastTurns.set(topic, turn);
    return await (await turn).sent;
  }

  close(): Promise<void> {
    return this.#producer.close();
  }

  async #sendAfter(
    earlier: Promise<unknown> | undefined,
    topic: string,
    records: readonly ProducerRecord[],
  ): Promise<{ readonly sent: Promise<RecordMetadata[]> }> {
    // Records that waited in the producer, for metadata or memory, would be merged.
    const currentMetadata = async () => this.#producer.partitionFor({ topic, partition: 0, value: null });
    const topicKnown = currentMetadata();
    await Promise.allSettled([earlier, topicKnown]);
    await topicKnown;
    // The metadata may be outdated by now, with the earlier call's records waiting for a refresh.
    await currentMetadata();
    await this.#producer.ready();
    void this.#producer.flush();
    return { sent: this.#producer.sendBatch(records) };
  }
}
