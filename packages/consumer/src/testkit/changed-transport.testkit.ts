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
