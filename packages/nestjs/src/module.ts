import { type DynamicModule, type FactoryProvider, Inject, Logger, type OnApplicationShutdown } from '@nestjs/common';
import { createProducer, Producer, type ProducerOptions } from '@sendonce/producer-core';
import { callback, checkFields, duration, optional } from '@sendonce/producer-core/option-reader';
import type { Transport } from '@sendonce/producer-core/transport';

/** The options of `createProducer`. The logger defaults to Nest's. */
export interface SendonceModuleOptions extends Omit<ProducerOptions, 'transport'> {
  /** A transport, or a function that creates one. An application that starts twice, as in tests, needs the function. */
  readonly transport: Transport | (() => Transport);
  /**
   * How long shutdown waits for pending records, which then fail.
   * @defaultValue the producer's `deliveryTimeoutMs`
   */
  readonly closeTimeoutMs?: number | undefined;
}

export interface SendonceModuleAsyncOptions {
  /**
   * Modules that provide what `inject` names.
   * @defaultValue none
   */
  readonly imports?: DynamicModule['imports'];
  /**
   * The providers that are passed to `useFactory`.
   * @defaultValue none
   */
  readonly inject?: FactoryProvider['inject'];
  /** Returns the producer's options. */
  readonly useFactory: (...injected: never[]) => SendonceModuleOptions | Promise<SendonceModuleOptions>;
}

const optionsToken = Symbol('SendonceModuleOptions');

function producerOf({
  transport,
  logger = new Logger('SendonceProducer'),
  closeTimeoutMs,
  ...options
}: SendonceModuleOptions): Promise<Producer> {
  optional(duration(undefined))(closeTimeoutMs, 'closeTimeoutMs');
  return createProducer({ ...options, logger, transport: typeof transport === 'function' ? transport() : transport });
}

/** A global module that provides `Producer`. It connects at start-up, and delivers what is pending and closes at shutdown. */
export class SendonceModule implements OnApplicationShutdown {
  static {
    Inject(Producer)(SendonceModule, undefined, 0);
    Inject(optionsToken)(SendonceModule, undefined, 1);
  }

  readonly #producer: Producer;
  readonly #timeoutMs: number | undefined;

  /** @internal */
  constructor(producer: Producer, { closeTimeoutMs }: SendonceModuleOptions) {
    this.#timeoutMs = closeTimeoutMs;
    this.#producer = producer;
  }

  /** Nest calls this hook after its servers have finished their handlers, and last for global modules. */
  onApplicationShutdown(): Promise<void> {
    return this.#producer.close({ timeoutMs: this.#timeoutMs });
  }

  static forRoot(options: SendonceModuleOptions): DynamicModule {
    return SendonceModule.forRootAsync({ useFactory: () => options });
  }

  /** @throws {ConfigError} naming the invalid or unknown option. */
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
        { provide: Producer, inject: [optionsToken], useFactory: producerOf },
      ],
      exports: [Producer],
    };
  }
}
