import { type DynamicModule, type FactoryProvider, Inject, Logger, type OnApplicationShutdown } from '@nestjs/common';
import { callback, checkFields, duration, optional, withMethods } from '@sendonce/foundation/option-reader';
import type { Transport } from '@sendonce/kafka-protocol/transport';
import { createProducer, Producer, type ProducerOptions } from '@sendonce/producer-core';
import type { SendonceClient } from './options.ts';

/** The options of `createProducer`. The logger defaults to Nest's. */
export interface SendonceModuleOptions extends Omit<ProducerOptions, 'transport'> {
  /**
   * The transport of the module's producer, for a module without `client`.
   *
   * The module then takes the options of `createProducer`. An application that starts twice, as in tests, needs a function that creates a
   * transport for each start.
   *
   * The application starts only once the producer has connected. Set `waitForBrokersMs` to wait for Kafka.
   *
   * Logs go to Nest's logger by default, which gets structured fields only in Nest 12.
   */
  readonly transport: Transport | (() => Transport);
  /**
   * How long the module may take to close at shutdown.
   *
   * Without `client`, the module waits this long for the producer's pending records, which then fail.
   * @defaultValue the producer's `deliveryTimeoutMs`, or with `client` the `timeoutMs` of its `close`
   */
  readonly closeTimeoutMs?: number | undefined;
}

export interface SendonceModuleClientOptions<Client extends SendonceClient = SendonceClient> {
  /**
   * The client that the module provides as `SENDONCE_CLIENT`.
   *
   * Pass the result of `createClient`. The module also provides its producer, and closes the client at shutdown. Logs go to the client's
   * `logger`.
   */
  readonly client: Client;
  /**
   * With `client`, this is how long the client may take to close at shutdown.
   * @defaultValue the `timeoutMs` of the client's `close`
   */
  readonly closeTimeoutMs?: number | undefined;
}

export interface SendonceModuleAsyncOptions {
  /**
   * The modules that provide what `inject` names.
   * @defaultValue none
   */
  readonly imports?: DynamicModule['imports'];
  /**
   * The providers that are passed to `useFactory`.
   * @defaultValue none
   */
  readonly inject?: FactoryProvider['inject'];
  /** Returns the module's options: a `client`, or the options of a producer. */
  readonly useFactory: (
    ...injected: never[]
  ) =>
    | SendonceModuleOptions
    | SendonceModuleClientOptions
    | Promise<SendonceModuleOptions | SendonceModuleClientOptions>;
}

/** The injection token of the module's `client`. Without that option it provides `null`. */
export const SENDONCE_CLIENT: unique symbol = Symbol.for('@sendonce/nestjs/client');

const optionsToken = Symbol('SendonceModuleOptions');

type Options = SendonceModuleOptions | SendonceModuleClientOptions;

function clientOf(options: Options): SendonceClient | null {
  optional(duration(undefined))(options.closeTimeoutMs, 'closeTimeoutMs');
  if (!('client' in options)) return null;
  checkFields('SendonceModule with a client', options, ['client', 'closeTimeoutMs']);
  return withMethods<SendonceClient>('consume', 'close')(options.client, 'client');
}

function producerOf({
  transport,
  logger = new Logger('SendonceProducer'),
  closeTimeoutMs,
  ...options
}: SendonceModuleOptions): Promise<Producer> {
  return createProducer({ ...options, logger, transport: typeof transport === 'function' ? transport() : transport });
}

/** A global module that provides `Producer`, and optionally a client. It connects at start-up, and delivers what is pending and closes at shutdown. */
export class SendonceModule implements OnApplicationShutdown {
  static {
    Inject(Producer)(SendonceModule, undefined, 0);
    Inject(optionsToken)(SendonceModule, undefined, 1);
  }

  readonly #owned: Producer | SendonceClient;
  readonly #timeoutMs: number | undefined;

  /** @internal */
  constructor(producer: Producer, options: Options) {
    this.#timeoutMs = options.closeTimeoutMs;
    this.#owned = 'client' in options ? options.client : producer;
  }

  /** Nest calls this hook after its servers have finished their handlers, and last for global modules. */
  onApplicationShutdown(): Promise<void> {
    return this.#owned.close({ timeoutMs: this.#timeoutMs });
  }

  /** Creates the module for a client, or for the options of a producer. */
  static forRoot(options: SendonceModuleOptions | SendonceModuleClientOptions): DynamicModule {
    return SendonceModule.forRootAsync({ useFactory: () => options });
  }

  /**
   * Creates the module from a factory, which can use other providers.
   * @throws {ConfigError} naming the invalid or unknown option.
   */
  static forRootAsync(options: SendonceModuleAsyncOptions): DynamicModule {
    checkFields('SendonceModule.forRootAsync', options, ['imports', 'inject', 'useFactory']);
    const { imports = [], inject = [] } = options;
    const useFactory = callback<FactoryProvider['useFactory']>('that returns the options')(
      options.useFactory,
      'useFactory',
    );
    return {
      module: SendonceModule,
      global: true,
      imports,
      providers: [
        { provide: optionsToken, inject, useFactory },
        { provide: SENDONCE_CLIENT, inject: [optionsToken], useFactory: clientOf },
        {
          provide: Producer,
          inject: [SENDONCE_CLIENT, optionsToken],
          useFactory: (client: SendonceClient | null, given: SendonceModuleOptions) =>
            client?.producer ?? producerOf(given),
        },
      ],
      exports: [Producer, SENDONCE_CLIENT],
    };
  }
}
