import { KafkaContext } from '@nestjs/microservices';
import type { MessageContext, TopicPartition } from '@sendonce/consumer';
import { ConfigError } from '@sendonce/foundation';

/** A message as Nest's parser returns it. */
export type ParsedMessage = ReturnType<KafkaContext['getMessage']>;

const unsupportedMethods = [
  'connect',
  'describeGroup',
  'disconnect',
  'logger',
  'on',
  'pause',
  'paused',
  'resume',
  'run',
  'seek',
  'stop',
  'subscribe',
];

/** What `getConsumer()` returns in place of kafkajs's consumer. */
const consumer = Object.freeze({
  ...Object.fromEntries(unsupportedMethods.map((name) => [name, () => refuse(name)])),
  // The offset is committed when the handler succeeds. An earlier commit would lose a message whose effect is then rolled back.
  async commitOffsets(): Promise<void> {},
});

function refuse(method: string): never {
  throw new ConfigError(
    `getConsumer().${method}() is not supported: there is no kafkajs consumer. To pause or seek, use the strategy’s unwrap().`,
    ['getConsumer'],
  );
}

/**
 * What `@Ctx()` injects: Nest's `KafkaContext`, and the consumer's own context. `Claim` is what `dedup` or `transactions` add to that,
 * such as `{ client: PoolClient }`.
 *
 * An event from a retry topic reaches the handler of its original topic, and its context has the original partition, offset and timestamp.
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
    super([message, partition, topic, consumer as never, heartbeat, undefined as never, metadata]);
    this.#context = context;
  }

  /**
   * Returns a stand-in for KafkaJS's consumer. Its `commitOffsets` does nothing, since the offset is committed when the handler succeeds.
   * Its other methods throw.
   */
  override getConsumer(): ReturnType<KafkaContext['getConsumer']> {
    return super.getConsumer();
  }

  /**
   * Returns the context that a sendonce handler gets. It has `attempt` and `signal`, and the deduplicator's `client` or the transaction's
   * `tx`. If the strategy has a client, it also has `publish`, `cancel` and `call`.
   */
  getMessageContext(): MessageContext & Claim {
    return this.#context;
  }

  /** @throws {ConfigError} always. */
  override getProducer(): never {
    throw new ConfigError('getProducer() is not supported: there is no kafkajs producer. Inject Producer instead.', [
      'getProducer',
    ]);
  }
}
