import type { ProtocolTransport } from '@sendonce/producer-core/transport';

/**
 * Kills the process at its first request of the Kafka API `api`: `before` it is sent, or `after` the broker has carried it out, but before
 * the response arrives.
 */
export interface LastRequest {
  readonly api: string;
  readonly when: 'before' | 'after';
}

/**
 * Simulates a process that is killed at a request, after which its transports never respond. `last` is either a `LastRequest`, or the
 * number of the request before which it dies.
 */
export class KillableProcess {
  readonly #last: number | LastRequest;
  readonly #death = Promise.withResolvers<'killed'>();
  readonly #transports: ProtocolTransport[] = [];
  #requests = 0;
  #isDead = false;

  constructor(last: number | LastRequest) {
    this.#last = last;
  }

  get death(): Promise<'killed'> {
    return this.#death.promise;
  }

  transport(own: ProtocolTransport): ProtocolTransport {
    this.#transports.push(own);
    return {
      connect: (signal) => own.connect(signal),
      close: () => own.close(),
      metadata: (...args) => this.#send('Metadata', () => own.metadata(...args)),
      initProducerId: () => this.#send('InitProducerId', () => own.initProducerId()),
      produce: (...args) => this.#send('Produce', () => own.produce(...args)),
      request: (...args) => this.#send(args[1].name, () => own.request(...args)),
    };
  }

  async #send<T>(api: string, request: () => Promise<T>): Promise<T> {
    const when = this.#diesAt(api);
    if (when === 'before') this.kill();
    if (this.#isDead) return silence;
    try {
      const response = await request();
      if (when === 'after') this.kill();
      return this.#isDead ? silence : response;
    } catch (error) {
      if (this.#isDead) return silence;
      throw error;
    }
  }

  #diesAt(api: string): LastRequest['when'] | null {
    this.#requests++;
    if (typeof this.#last === 'number') return this.#requests === this.#last ? 'before' : null;
    return this.#last.api === api ? this.#last.when : null;
  }

  kill(): void {
    this.#isDead = true;
    for (const transport of this.#transports) transport.close();
    this.#death.resolve('killed');
  }
}

const silence = new Promise<never>(() => {});
