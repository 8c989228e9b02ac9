import type { ProtocolTransport } from '@sendonce/producer-core/transport';

/** The same transport, with other methods in the place of some of its own. */
export function changedTransport(transport: ProtocolTransport, changes: Partial<ProtocolTransport>): ProtocolTransport {
  return new Proxy(transport, {
    get: (target, name) => {
      const value: unknown = Reflect.get(Object.hasOwn(changes, name) ? changes : target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
