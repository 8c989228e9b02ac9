import type { ConsumerDeserializer, Serializer } from '@nestjs/microservices';
import type { ConsumerOptions, OffsetTransaction } from '@sendonce/consumer';
import type { Producer } from '@sendonce/producer-core';

export type AnyConsumerOptions = ConsumerOptions<unknown, unknown, OffsetTransaction, unknown>;

/** The result of `createClient`. It is described here, so that `@sendonce/client` need not be installed. */
export interface SendonceClient {
  readonly producer: Producer;
  consume(options: never): Promise<unknown>;
  close(options: { readonly timeoutMs?: number | undefined }): Promise<void>;
}

/** The options of `createConsumer`, without the topics and the handler, which the controllers give. The logger defaults to Nest's. */
export interface SendonceStrategyOptions
  extends Omit<ConsumerOptions<unknown, unknown, OffsetTransaction, unknown>, 'topics' | 'handle' | 'handleBatch'> {
  /**
   * The options of Nest's parser, as in Nest's Kafka transport.
   *
   * With `keepBinary`, payloads stay bytes. A record above `maxMessageSize` fails without a retry.
   * @defaultValue payloads are text, or parsed if they are JSON objects or arrays
   */
  readonly parser?: { readonly keepBinary?: boolean; readonly maxMessageSize?: number } | undefined;
  /**
   * Turns a parsed record into a pattern and a payload, as in Nest's Kafka transport.
   * @defaultValue the topic and the value
   */
  readonly deserializer?: ConsumerDeserializer | undefined;
  /**
   * Turns a reply into a record key, a value and headers, as in Nest's Kafka transport.
   * @defaultValue Nest's serializer
   */
  readonly serializer?: Serializer | undefined;
  /**
   * The producer that sends the replies of `@MessagePattern` handlers.
   *
   * If a reply cannot be sent, the failure is logged, and the caller gets an error if possible. The handler does not run again. Shutdown
   * waits up to five seconds for replies.
   * @defaultValue the producer of `client`
   */
  readonly producer?: Producer | undefined;
}

/** A client and the options of its `consume`, without the topics and the handler. */
export type SendonceStrategyClientOptions<Client extends SendonceClient> = {
  /**
   * The client on which the strategy consumes.
   *
   * Pass the result of `createClient`, or a function that returns it, such as `() => app.get(SENDONCE_CLIENT)`. The strategy then takes the
   * options of `consume`, except `topics` and the handlers.
   *
   * Without a client, pass `transport` and the other options of `createConsumer`. Logs then go to Nest's logger.
   * @see docs/reference/nestjs.md#the-strategy
   */
  readonly client: Client;
} & ConsumeOptionsOf<Client>;

/**
 * For a client that Nest creates, which `app.get(SENDONCE_CLIENT)` returns without a type. `listen` calls the function and checks its
 * result. That is declared `void` so that TypeScript does not infer it: a microservice's `app` is created from the strategy, which would
 * make both types circular.
 */
export type LateClientOptions<Client> = { readonly client: () => void } & ConsumeOptionsOf<Client>;

/** The options for an injected client. The type is `never` if `@sendonce/client` is not installed. */
export type InjectedClientOptions = [unknown] extends [WidestClient] ? never : LateClientOptions<WidestClient>;

// A client with Redis accepts the `consume` options of every other client.
// biome-ignore lint/suspicious/noTsIgnore: the import fails only in a project without the client.
/** @ts-ignore `@sendonce/client` is optional. Only a JSDoc comment carries this directive into the declaration file. */
type WidestClient = import('@sendonce/client').Client<unknown, 'redis'>;

type ConsumeOptionsOf<Client> = Pick<SendonceStrategyOptions, 'parser' | 'deserializer' | 'serializer' | 'producer'> &
  (Client extends {
    consume(options: infer Plain): unknown;
    consume(options: infer WithStore): unknown;
    consume(options: infer WithoutKeys): unknown;
  }
    ?
        | Omit<Plain, 'topics' | 'handle' | 'handleBatch'>
        | Omit<WithStore, 'topics' | 'handle' | 'handleBatch'>
        | Omit<WithoutKeys, 'topics' | 'handle' | 'handleBatch'>
    : never);
