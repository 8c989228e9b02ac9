import { captureContext } from '@sendonce/foundation';
import type { PartitionResult } from '@sendonce/kafka-protocol/transport';
import type { RecordMetadata } from '@sendonce/producer-core';
import type { RecordMetadata as KafkajsMetadata, PartitionMetadata } from 'kafkajs-original';
import type { CallOptions, MessageRecord } from './call.ts';
import type { Sink } from './on-demand.ts';

/**
 * Orders the calls to one topic. Calls with the same sink and codec share batches. A call with another one waits until the earlier
 * calls are acknowledged, so it cannot overtake them.
 */
export class TopicLane {
  /** The options for the topic's requests: the strongest `acks` and the longest timeout since it was last idle. */
  options: CallOptions = { acks: -1, timeoutMs: 0, codec: null };
  partitionMetadata: PartitionMetadata[] = [];
  /** The latest successful response for each partition. */
  readonly responses = new Map<number, PartitionResult>();
  readonly #translate: (error: unknown) => unknown;
  #sink: Sink | null = null;
  #running = 0;
  #waiting: { readonly sink: Sink; readonly options: CallOptions; readonly start: () => void }[] = [];
  #idle: PromiseWithResolvers<void> | null = null;
  /** The last log start offset that was reported, since printing a `BigInt` is slow. */
  #logStart = { offset: -1n, text: '-1' };

  constructor(translate: (error: unknown) => unknown) {
    this.#translate = translate;
  }

  /** Resolves once no call is pending. */
  async idle(): Promise<void> {
    if (this.#running === 0) return;
    this.#idle ??= Promise.withResolvers();
    await this.#idle.promise;
  }

  send(sink: Sink, options: CallOptions, records: MessageRecord[]): Promise<KafkajsMetadata[]> {
    if (this.#waiting.length === 0 && this.#admit(sink, options)) return this.#start(sink, options, records);
    const asCaller = captureContext();
    return new Promise((resolve) => {
      const start = (): void => resolve(asCaller(() => this.#start(sink, options, records)));
      this.#waiting.push({ sink, options, start });
    });
  }

  #start(sink: Sink, { acks }: CallOptions, records: MessageRecord[]): Promise<KafkajsMetadata[]> {
    const one = records.length === 1 && acks !== 0 ? sink.send?.(records[0]!) : undefined;
    if (one !== undefined) return one.then(this.#onOneStored, this.#onFailed);
    return sink.sendBatch(records).then(acks === 0 ? this.#onWritten : this.#onStored, this.#onFailed);
  }

  readonly #onWritten = (): [] => {
    this.#finish();
    return [];
  };

  readonly #onStored = (stored: readonly RecordMetadata[]): KafkajsMetadata[] => {
    this.#finish();
    return this.#results(stored);
  };

  readonly #onOneStored = (stored: RecordMetadata): KafkajsMetadata[] => {
    this.#finish();
    return [this.#resultOf(stored)];
  };

  readonly #onFailed = (error: unknown): never => {
    this.#finish();
    throw this.#translate(error);
  };

  #admit(sink: Sink, options: CallOptions): boolean {
    const { acks, timeoutMs, codec } = this.options;
    if (this.#running === 0) {
      this.#sink = sink;
      this.options = options;
    } else if (sink !== this.#sink || options.codec !== codec) return false;
    else if (options.acks < acks || options.timeoutMs > timeoutMs) {
      this.options = {
        acks: acks === -1 ? acks : options.acks,
        timeoutMs: Math.max(timeoutMs, options.timeoutMs),
        codec,
      };
    }
    this.#running++;
    return true;
  }

  #finish(): void {
    if (--this.#running > 0) return;
    if (this.#waiting.length === 0) {
      this.#idle?.resolve();
      this.#idle = null;
      return;
    }
    const blocked = this.#waiting.findIndex(({ sink, options }) => !this.#admit(sink, options));
    for (const { start } of this.#waiting.splice(0, blocked < 0 ? this.#waiting.length : blocked)) start();
  }

  /** One result per partition, with the offset of the call's first record in it. */
  #results(stored: readonly RecordMetadata[]): KafkajsMetadata[] {
    const firsts = new Map<number, RecordMetadata>();
    for (const each of stored) if (!firsts.has(each.partition)) firsts.set(each.partition, each);
    return Array.from(firsts.values(), (each) => this.#resultOf(each)).sort((a, b) => a.partition - b.partition);
  }

  #resultOf({ topic, partition, offset, timestamp }: RecordMetadata): KafkajsMetadata {
    const { logAppendTimeMs = -1, logStartOffset = -1n } = this.responses.get(partition) ?? {};
    if (logStartOffset !== this.#logStart.offset)
      this.#logStart = { offset: logStartOffset, text: String(logStartOffset) };
    return {
      topicName: topic,
      partition,
      errorCode: 0,
      baseOffset: String(offset),
      logAppendTime: logAppendTimeMs < 0 ? '-1' : String(timestamp),
      logStartOffset: this.#logStart.text,
    };
  }
}
