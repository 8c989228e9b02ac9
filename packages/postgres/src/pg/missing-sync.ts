import type { QueryClass, Wire } from './pipeline.ts';

interface Bind {
  readonly values?: readonly unknown[];
  valueMapper(value: unknown): unknown;
}

/**
 * Whether `pg` failed to send the Sync message for a query that was rejected with `error`.
 *
 * Older versions of `pg` send no Sync when they cannot serialize a parameter, so the connection never becomes ready again. The caller
 * cannot simply send one in every case: after a second Sync, responses would be matched to the wrong queries. So this function submits the
 * query again, to a fake connection that sends nothing, and observes whether `pg` calls `sync`.
 */
export function isSyncMissing(Query: QueryClass, query: unknown, values: unknown, error: unknown): boolean {
  let isSameError = false;
  let hasSync = false;
  const ignore = (): void => {};
  const wire = {
    ...{ stream: {}, parsedStatements: {}, submittedNamedStatements: {}, parse: ignore, close: ignore },
    bind: ({ values, valueMapper }: Bind) => values?.map((value) => valueMapper(value)),
    sync(): void {
      hasSync = true;
    },
  };
  const callback = (again: unknown): void => {
    isSameError = String(again) === String(error);
  };
  try {
    const config = typeof query === 'string' ? { text: query } : Object.create(query as object);
    new Query(Object.assign(config, { callback }), values).submit(wire as unknown as Wire);
  } catch {
    // The values were serialized, so `pg` went on to call a method that the fake connection lacks. The error had another cause.
    return false;
  }
  return isSameError && !hasSync;
}

/**
 * Sends the missing Sync. The `pg` in Neon's driver 0.10 also leaves the half-written Bind message in a buffer that all connections share, which
 * would corrupt the next message. Encoding another Bind, for a stream that takes nothing, empties that buffer.
 */
export function sendMissingSync(wire: Wire): void {
  Object.create(wire, { stream: { value: { writable: false } } }).bind?.({});
  wire.sync();
}
