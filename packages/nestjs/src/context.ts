import { KafkaContext } from '@nestjs/microservices';
import type { MessageContext, TopicPartition } from '@sendonce/consumer';
import { ConfigError } from '@sendonce/producer-core';

/** A message as Nest's parser returns it. */
export type ParsedMessage = ReturnType<KafkaContext['getMessage']>;

/**
 * What `@Ctx()` injects: Nest's `KafkaContext`, and the consumer's own context. `Claim` is what `dedup` or `transactions` add to that,
 * such as `{ client: PoolClient }`.
 */
export class SendonceContext<Claim = unknown> extends KafkaContext {
  readonly #context: MessageContext & Claim;

  /** @internal */
  constructor(
    message: ParsedMessage,
    { topic, partition }: TopicPartition,
    context: MessageContext & Claim,
    metadata: Record<string, string>,
  ) {
    // The consumer sends its heartbeats in the background.
    const heartbeat = async (): Promise<void> => {};
    super([message, partition, topic, undefined as never, heartbeat, undefined as never, metadata]);
    this.#context = context;
  }

  /** The second argument of a consumer's handler: `attempt`, `signal`, and the deduplicator's `client` or the transaction's `tx`. */
  getMessageContext(): MessageContext & Claim {
    return this.#context;
  }

  /** @throws {ConfigError} always. */
  override getConsumer(): never {
    throw new ConfigError(
      'getConsumer() is not supported: there is no kafkajs consumer. Offsets are committed when the handler succeeds; to pause or seek, use the strategy’s unwrap().',
      ['getConsumer'],
    );
  }

  /** @throws {ConfigError} always. */
  override getProducer(): never {
    throw new ConfigError('getProducer() is not supported: there is no kafkajs producer. Inject Producer instead.', [
      'getProducer',
    ]);
  }
}
