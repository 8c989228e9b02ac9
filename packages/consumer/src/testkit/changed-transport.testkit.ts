import type { ProtocolTransport } from '@sendonce/producer-core/transport';

/** Wraps a transport, and replaces some of its methods with those in `changes`. */
export function changedTransport(transport: ProtocolTransport, changes: Partial<ProtocolTransport>): ProtocolTransport {
  return new Proxy(transport, {
    get: (target, name) => {
      const value: unknown = Reflect.get(Object.hasOwn(changes, name) ? changes : target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

/** Wraps a transport, whose requests of one API can then be held back. */
export class HeldRequests {
  readonly transport: ProtocolTransport;
  #apiName: string | null = null;
  #released = Promise.withResolvers<void>();

  constructor(plain: ProtocolTransport) {
    this.transport = changedTransport(plain, {
      request: async (brokerId, api, body, options) => {
        if (api.name === this.#apiName) await this.#released.promise;
        return plain.request(brokerId, api, body, options);
      },
    });
  }

  hold(apiName: string): void {
    this.#apiName = apiName;
  }

  release(): void {
    this.#apiName = null;
    this.#released.resolve();
    this.#released = Promise.withResolvers();
  }
}
