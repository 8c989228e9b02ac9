import type { QueryClass, Wire } from './pipeline.ts';

interface Bind {
  readonly values?: readonly unknown[];
  valueMapper(value: unknown): unknown;
}

/**
 * When older versions of `pg` cannot serialize a value they send no Sync, so the connection never becomes ready again. A second Sync would
 * mismatch responses and queries, so this finds out by submitting the query again, to a connection that sends nothing.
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
    // It got past the values.
    return false;
  }
  return isSameError && !hasSync;
}
