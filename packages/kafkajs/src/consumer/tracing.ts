/** This package calls the handlers itself, so it also reports them to a listed telemetry, as sendonce's consumer reports its attempts. */
import type { AttemptWatch, ConsumerHooks, ConsumerInfo, ConsumerMessage, ConsumerWatch } from '@sendonce/consumer';
import { guarded, runWrapped } from '@sendonce/foundation';
import type { ConsumerRunConfig, KafkaMessage } from 'kafkajs-original';

interface Source {
  readonly topic: string;
  readonly partition: number;
}

export class Tracing {
  readonly #telemetry: ConsumerHooks;
  #watch: ConsumerWatch | undefined;
  /** By partition name: the last delivery, if it has failed. */
  readonly #failures = new Map<string, { readonly offset: string; readonly attempt: number }>();

  constructor(telemetry: ConsumerHooks) {
    this.#telemetry = telemetry;
  }

  readonly onConsumerStarted = (consumer: ConsumerInfo): ConsumerWatch | undefined => {
    // The consumer sees no progress within a batch, so its health would report a slow one as a blocked partition.
    const health: ConsumerInfo['health'] = () => {
      const all = consumer.health();
      return { ...all, canHandle: all.state === 'ready', partitions: [] };
    };
    this.#watch = this.#telemetry.onConsumerStarted?.({ ...consumer, health });
    return this.#watch;
  };

  /** Returns the configuration with handlers that are traced. */
  around(config: ConsumerRunConfig): ConsumerRunConfig {
    const { eachMessage, eachBatch } = config;
    if (eachMessage)
      return { ...config, eachMessage: (each) => this.#attempt(each, [each.message], false, () => eachMessage(each)) };
    if (eachBatch)
      return {
        ...config,
        eachBatch: (each) => this.#attempt(each.batch, each.batch.messages, true, () => eachBatch(each)),
      };
    return config;
  }

  async #attempt(
    source: Source,
    given: readonly KafkaMessage[],
    isBatch: boolean,
    handle: () => unknown,
  ): Promise<void> {
    const name = `${source.topic}-${source.partition}`;
    const { offset } = given[0]!;
    const failed = this.#failures.get(name);
    const attempt = failed?.offset === offset ? failed.attempt + 1 : 1;
    this.#failures.delete(name);
    const messages = given.map((message) => observed(source, message));
    const watch: AttemptWatch | undefined = guarded(() => this.#watch?.onAttempt?.({ messages, isBatch, attempt }));
    try {
      await runWrapped((start) => watch?.run?.(start), handle);
    } catch (error) {
      this.#failures.set(name, { offset, attempt });
      guarded(() => watch?.onEnded?.({ error }));
      throw error;
    }
    guarded(() => watch?.onEnded?.(null));
  }
}

/** Returns the fields that a telemetry reads. It takes headers in KafkaJS's form too. */
function observed({ topic, partition }: Source, { offset, key, value, headers = {} }: KafkaMessage): ConsumerMessage {
  return { topic, partition, offset: BigInt(offset), key, value, headers } as unknown as ConsumerMessage;
}
