import { Logger } from '@nestjs/common';
import {
  type ConsumerDeserializer,
  type CustomTransportStrategy,
  KafkaParser,
  type MessageHandler,
  type MsPattern,
  Server,
  Transport,
} from '@nestjs/microservices';
import { RequestContextHost } from '@nestjs/microservices/context/request-context-host.js';
import { KafkaRequestDeserializer } from '@nestjs/microservices/deserializers/kafka-request.deserializer.js';
import {
  type Consumer,
  type ConsumerMessage,
  type ConsumerOptions,
  createConsumer,
  type FailureAction,
  type MessageContext,
  type OffsetTransaction,
  UnprocessableError,
  type Verdict,
} from '@sendonce/consumer';
import { ConfigError } from '@sendonce/producer-core';
import { checkFields, withDefault, withMethods } from '@sendonce/producer-core/option-reader';
import { isObservable, lastValueFrom } from 'rxjs';
import { type ParsedMessage, SendonceContext } from './context.ts';
import { collectExceptions, failureOf } from './exceptions.ts';
import { asKafkajsMessage, metadataOf } from './kafkajs-message.ts';

type AnyConsumerOptions<Action extends FailureAction> = ConsumerOptions<
  unknown,
  unknown,
  OffsetTransaction,
  unknown,
  Action
>;

/** The options of `createConsumer`, without the topics and the handler, which the controllers give. The logger defaults to Nest's. */
export interface SendonceStrategyOptions<Action extends FailureAction = Verdict>
  extends Omit<AnyConsumerOptions<Action>, 'topics' | 'handle' | 'handleBatch'> {
  /**
   * As in Nest's Kafka transport: with `keepBinary`, payloads stay bytes.
   * @defaultValue payloads are text, or parsed if they are JSON objects or arrays
   */
  readonly parser?: { readonly keepBinary?: boolean; readonly maxMessageSize?: number } | undefined;
  /**
   * As in Nest's Kafka transport: turns a parsed message into a pattern and a payload.
   * @defaultValue the topic and the value
   */
  readonly deserializer?: ConsumerDeserializer | undefined;
}

/** Nest 10 and 11 would replace a decoded `null` with the whole message. */
const decodedValueDeserializer: ConsumerDeserializer = {
  deserialize: ({ topic, value }) => ({ pattern: topic, data: value }),
};

/** A Nest transport strategy that runs `@EventPattern` handlers on a sendonce consumer, in place of `Transport.KAFKA`. */
export class SendonceStrategy extends Server implements CustomTransportStrategy {
  /** So it gets the handlers that Nest's Kafka transport would. Assign another ID to run beside that one. */
  override transportId: Transport | symbol = Transport.KAFKA;
  override readonly propagatesEventHandlerErrors: boolean = true;
  readonly #options: Omit<SendonceStrategyOptions<FailureAction>, 'parser' | 'deserializer'>;
  readonly #parser: KafkaParser;
  readonly #deserializer: ConsumerDeserializer;
  /** The patterns that are regular expressions, by their key in `messageHandlers`. */
  readonly #expressions = new Map<string, RegExp>();
  readonly #requestPatterns: string[] = [];
  #starting: Promise<void> | undefined;
  #consumer: Consumer | undefined;

  /** @throws {ConfigError} naming the invalid option. The consumer's options are checked by `listen`. */
  constructor({ parser = {}, deserializer, ...options }: SendonceStrategyOptions<FailureAction>) {
    super();
    const given = ['topics', 'handle', 'handleBatch'].find((name) => name in options);
    if (given !== undefined) {
      throw new ConfigError(
        `SendonceStrategy has no option "${given}". It runs the @EventPattern handlers of your controllers.`,
        [given],
      );
    }
    checkFields('parser', parser, ['keepBinary', 'maxMessageSize']);
    this.#options = options;
    this.#parser = new KafkaParser(options.decode === undefined ? parser : { ...parser, keepBinary: true });
    if (parser.maxMessageSize !== undefined && !('maxMessageSize' in this.#parser)) {
      throw new ConfigError('This version of Nest has no parser.maxMessageSize. Remove it, or upgrade Nest.', [
        'parser',
      ]);
    }
    const byDefault = options.decode === undefined ? new KafkaRequestDeserializer() : decodedValueDeserializer;
    this.#deserializer = withDefault(byDefault, withMethods<ConsumerDeserializer>('deserialize'))(
      deserializer,
      'deserializer',
    );
    withMethods('connect', 'close')(options.transport, 'transport');
    // Nest 10 has no hooks, and no `_status$`.
    this.onProcessingStartHook ??= (_, __, done) => done();
  }

  override addHandler(
    pattern: unknown,
    handler: MessageHandler,
    isEventHandler?: boolean,
    extras?: Record<string, unknown>,
  ): void {
    const key = pattern instanceof RegExp ? String(pattern) : this.normalizePattern(pattern as MsPattern);
    if (pattern instanceof RegExp) this.#expressions.set(key, pattern);
    if (!isEventHandler) this.#requestPatterns.push(key);
    // Nest chains the handlers of one pattern, and each calls the next. Wrapped, they leave that to `rejectionsOfChain`.
    const link: MessageHandler = (...args) => handler(...args);
    super.addHandler(key, link, isEventHandler, extras);
  }

  /** Connects. Nest calls it. */
  async listen(callback: (error?: unknown) => void): Promise<void> {
    this.#starting ??= this.#start();
    await this.#starting.then(() => callback(), callback);
  }

  /** Lets running handlers finish, commits and leaves the group. Nest calls it. */
  async close(): Promise<void> {
    // This ends a wait for the brokers.
    if (this.#consumer === undefined) await this.#options.transport.close();
    await Promise.allSettled([this.#starting]);
    await this.#consumer?.close();
    this.#starting = undefined;
    this._status$?.next('disconnected');
  }

  /**
   * The consumer, for `health()`, `pause()` and the like.
   * @throws {ConfigError} before the microservice listens.
   */
  unwrap<T = Consumer>(): T {
    if (this.#consumer !== undefined) return this.#consumer as T;
    throw new ConfigError('There is no consumer yet. Await listen() or startAllMicroservices() before unwrap().', [
      'unwrap',
    ]);
  }

  /** @throws {ConfigError} always. */
  on(): never {
    throw new ConfigError('on() is not supported. Pass hooks: { onEvent } to SendonceStrategy.', ['on']);
  }

  async #start(): Promise<void> {
    if (this.#requestPatterns.length > 0) {
      throw new ConfigError(
        `@MessagePattern (${this.#requestPatterns.join(', ')}) is not supported: SendonceStrategy sends no replies. Use @EventPattern, ` +
          'or name another transport in those decorators. If that is Transport.KAFKA, give this strategy its own transportId.',
        ['@MessagePattern'],
      );
    }
    const topics = Array.from(this.messageHandlers.keys(), (key) => this.#expressions.get(key) ?? key);
    if (topics.length === 0)
      throw new ConfigError('No controller has an @EventPattern handler for SendonceStrategy.', ['@EventPattern']);
    const { logger = new Logger('SendonceConsumer'), ...options } = this.#options;
    this.#consumer = await createConsumer<unknown, unknown, OffsetTransaction, unknown>({
      ...options,
      logger,
      topics,
      handle: (message, context) => this.#handle(message, context),
    });
    this._status$?.next('connected');
  }

  async #handle(message: ConsumerMessage<unknown>, messageContext: MessageContext): Promise<void> {
    const raw = asKafkajsMessage(message, this.#options.onFailure?.delays);
    const parsed = this.#parse(raw);
    const { pattern, data } = await this.#deserializer.deserialize(parsed, { channel: raw.topic });
    const handler = this.#handlerOf(typeof pattern === 'string' ? pattern : this.normalizePattern(pattern));
    const context = new SendonceContext(parsed, raw, messageContext, metadataOf(raw.headers));
    const thrown = collectExceptions(context);
    const rejected = await new Promise<unknown[]>((resolve) => {
      this.onProcessingStartHook(this.transportId, context, () =>
        rejectionsOfChain(handler, pattern, data, context).then(resolve),
      );
    });
    this.onProcessingEndHook?.(this.transportId, context);
    // Recovering would commit the half of an effect that preceded the throw, and record the event as done.
    const canRecover = this.#options.dedup === undefined && this.#options.transactions === undefined;
    const failure = failureOf(thrown, rejected, canRecover);
    if (failure !== null) throw failure.error;
  }

  #parse(raw: object): ParsedMessage {
    try {
      return this.#parser.parse(raw);
    } catch (cause) {
      throw new UnprocessableError(
        'Nest’s parser refused the message. If it is too large, raise parser.maxMessageSize.',
        { cause },
      );
    }
  }

  #handlerOf(pattern: string): MessageHandler {
    const [key = pattern] = [...this.#expressions].find(([, expression]) => pattern.search(expression) >= 0) ?? [];
    const handler = this.getHandlerByPattern(pattern) ?? this.getHandlerByPattern(key);
    if (handler) return handler;
    throw new UnprocessableError(
      `No @EventPattern handler matches ${JSON.stringify(pattern)}. Add one, then replay the message.`,
    );
  }
}

/** Runs all handlers of a pattern to their end. Nest 11 would stop waiting as soon as one fails or completes without a value. */
async function rejectionsOfChain(
  first: MessageHandler,
  pattern: string,
  data: unknown,
  context: SendonceContext,
): Promise<unknown[]> {
  if (first.next === undefined) return rejectionsOf(() => first(data, context));
  // As the first argument, it gives request-scoped controllers one scope.
  const args = [RequestContextHost.create(pattern, data, context), data, context];
  const running: Promise<unknown[]>[] = [];
  for (let next: MessageHandler | undefined = first; next !== undefined; next = next.next) {
    const handler = next;
    running.push(rejectionsOf(() => Reflect.apply(handler, undefined, args)));
  }
  return (await Promise.all(running)).flat();
}

/** Waits for the handler and for the end of an Observable that it returns. The list has its error, if any. */
async function rejectionsOf(callHandler: () => unknown): Promise<unknown[]> {
  try {
    let result = await callHandler();
    // A filter's Observable arrives as the last value of the handler's.
    while (isObservable(result)) result = await lastValueFrom(result, { defaultValue: undefined });
    return [];
  } catch (error) {
    return [error];
  }
}
