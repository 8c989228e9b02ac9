import { type DynamicModule, type FactoryProvider, Inject, Logger, type OnApplicationShutdown } from '@nestjs/common';
import { callback, checkFields, duration, optional, withMethods } from '@sendonce/foundation/option-reader';
import type { Transport } from '@sendonce/kafka-protocol/transport';
import { createProducer, Producer, type ProducerOptions } from '@sendonce/producer-core';
import type { SendonceClient } from './options.ts';
import { closingTimeLeftMs } from './shutdown-time.ts';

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
   * Without `client`, the module waits this long for the producer's pending records, which then fail. No outbox keeps them, so by default
   * the module gives none up early. Set a time below your supervisor's limit to have those failures logged before the process is killed.
   * @defaultValue the producer's `deliveryTimeoutMs`, or with `client` what the strategy has left of 25 seconds, but at least 5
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
   * @defaultValue what the strategy has left of 25 seconds, but at least 5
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

/**
 * The injection token of the module's `client`. Without that option it provides `null`.
 *
 * If a test overrides it, the factory of `forRootAsync` does not run, and the test closes its own client.
 */
export const SENDONCE_CLIENT: unique symbol = Symbol.for('@sendonce/nestjs/client');

const holderToken = Symbol('SendonceModuleOptions');

type Options = SendonceModuleOptions | SendonceModuleClientOptions;

/**
 * Holds one application's options. A factory creates the real client, so it runs in the provider of `SENDONCE_CLIENT`, which an override
 * replaces. The options then stay `null`.
 */
interface Holder {
  options: Options | null;
}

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
    Inject(holderToken)(SendonceModule, undefined, 1);
  }

  readonly #producer: Producer;
  readonly #options: Options | null;

  /** @internal */
  constructor(producer: Producer, { options }: Holder) {
    this.#producer = producer;
    this.#options = options;
  }

  /** Nest calls this hook after its servers have finished their handlers, and last for global modules. */
  async onApplicationShutdown(): Promise<void> {
    const options = this.#options;
    if (options === null) return;
    if (!('client' in options)) return await this.#producer.close({ timeoutMs: options.closeTimeoutMs });
    await options.client.close({ timeoutMs: options.closeTimeoutMs ?? closingTimeLeftMs(options.client) });
  }

  /** Creates the module for a client, or for the options of a producer. */
  static forRoot(options: SendonceModuleOptions | SendonceModuleClientOptions): DynamicModule {
    return moduleOf({ imports: [], inject: [], useFactory: () => options }, options);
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
    return moduleOf({ imports, inject, useFactory }, null);
  }
}

/** `given` are the options of `forRoot`, whose client exists even if a test overrides it, and so must be closed. */
function moduleOf(
  {
    imports,
    inject,
    useFactory,
  }: Required<Pick<DynamicModule, 'imports'> & Pick<FactoryProvider, 'inject' | 'useFactory'>>,
  given: Options | null,
): DynamicModule {
  return {
    module: SendonceModule,
    global: true,
    imports,
    providers: [
      { provide: holderToken, useFactory: (): Holder => ({ options: given }) },
      {
        provide: SENDONCE_CLIENT,
        inject: [holderToken, ...inject],
        async useFactory(holder: Holder, ...injected: unknown[]): Promise<SendonceClient | null> {
          holder.options = await useFactory(...injected);
          return clientOf(holder.options!);
        },
      },
      {
        provide: Producer,
        inject: [SENDONCE_CLIENT, holderToken],
        useFactory: (client: SendonceClient | null, { options }: Holder) =>
          client?.producer ?? (options === null || 'client' in options ? null : producerOf(options)),
      },
    ],
    exports: [Producer, SENDONCE_CLIENT],
  };
}
