import type { PGlite } from '@electric-sql/pglite';
import type { ValueSchema } from '@sendonce/consumer';
import type { Pool, PoolClient } from 'pg';
import { expectTypeOf, it } from 'vitest';
import { z } from 'zod';
import {
  type Call,
  type CallContext,
  type CallOptions,
  type Client,
  createClient,
  type FetchJson,
  type FetchJsonInit,
  type HandlerContext,
} from '../index.ts';

// The compiler checks these functions. None of them runs.

it('a call’s result has the type that it has after JSON', () => {
  const resultsOf = async (call: Call) => ({
    charge: await call('charge', async () => ({ id: 'ch_1', at: new Date(), items: [{ at: new Date() }] })),
    status: await call('status', (): 'paid' | null => null, { timeoutMs: 1 }),
    key: await call('key', ({ idempotencyKey, signal }) => (signal.aborted ? '' : idempotencyKey)),
  });
  expectTypeOf(resultsOf).returns.resolves.toEqualTypeOf<{
    charge: { id: string; at: string; items: { at: string }[] };
    status: 'paid' | null;
    key: string;
  }>();
});

it('fetchJson and recover have the call’s type, and a context or options without them still compile', () => {
  const charge = (_: CallContext) => 'ch_1';
  const resultsOf = async (call: Call, options: CallOptions, signal: AbortSignal) => ({
    fetched: await call('a', ({ fetchJson }) => fetchJson<{ id: string }>('url', { body: { total: 1 } })),
    ignored: await call('b', async () => {}, { recover: () => undefined }),
    // @ts-expect-error The result is a string.
    mistyped: await call('c', charge, { recover: () => 1 }),
    plain: await call('d', charge, options),
    direct: charge({ idempotencyKey: 'key', signal }),
  });
  expectTypeOf(resultsOf).returns.resolves.toExtend<{ fetched: { id: string }; plain: string }>();
});

it('a schema types the result of fetchJson, and options without one fit every result', () => {
  const schema = z.object({ id: z.string().transform(Number) });
  const resultsOf = async (call: Call, fetchJson: FetchJson, init: FetchJsonInit, all: Parameters<FetchJson>) => ({
    checked: await call('a', ({ fetchJson }) => fetchJson('url', { ...init, schema })),
    untyped: await fetchJson('url', init),
    stated: [await fetchJson<string>('url', init), await fetchJson<string>(...all)],
  });
  expectTypeOf(resultsOf).returns.resolves.toEqualTypeOf<{
    checked: { id: number };
    untyped: unknown;
    stated: string[];
  }>();
  // @ts-expect-error The schema's output is no string.
  expectTypeOf((fetchJson: FetchJson) => fetchJson<string>('url', { schema })).toBeFunction();
});

it('fetchJson keeps its type parameter through a generic wrapper', () => {
  const resultOf = (timed: <A extends unknown[], R>(work: (...args: A) => R) => (...args: A) => R, real: FetchJson) =>
    timed(real)<{ id: string }>('url', { body: {} });
  expectTypeOf(resultOf).returns.resolves.toEqualTypeOf<{ id: string }>();
});

it('an interface can extend the options that Parameters takes from FetchJson', () => {
  interface Options extends NonNullable<Parameters<FetchJson>[1]> {
    retries?: number;
  }
  interface Endpoint extends NonNullable<Parameters<FetchJson>[1]> {
    schema: string;
  }
  const checked: Options = { schema: z.string(), retries: 1 };
  const resultsOf = async (fetchJson: FetchJson, endpoint: Endpoint) => ({
    stated: [await fetchJson<string>('url', checked), await fetchJson<string>('url', endpoint)],
    untyped: await fetchJson('url', checked),
  });
  expectTypeOf(resultsOf).returns.resolves.toEqualTypeOf<{ stated: string[]; untyped: unknown }>();
});

it('a generic function can pass fetchJson a schema, its own parameters, or settings with an unrelated schema field', () => {
  const resultsOf = <T>(real: FetchJson, schema: ValueSchema<T>, all: Parameters<FetchJson>): Promise<T>[] => {
    const endpoint = { method: 'PUT', schema: 'charge' };
    return [real('url', { schema }), real<T>(...all), real<T>('url', { ...endpoint, body: {} })];
  };
  expectTypeOf(resultsOf).toBeFunction();
});

it('fetchJson checks a schema that is written in its options, also without a result type', () => {
  const resultsOf = (fetchJson: FetchJson) => [
    fetchJson('url', { schema: z.unknown() }),
    fetchJson('url', { schema: { '~standard': { version: 1, validate: (value) => ({ value }) } } }),
    // @ts-expect-error A function is no Standard Schema.
    fetchJson('url', { schema: JSON.parse }),
  ];
  expectTypeOf(resultsOf).toBeFunction();
});

it('a fake fetchJson can return the output of the schema that it is given', () => {
  const fake: FetchJson = async (_, init) => {
    const result = init && 'schema' in init ? await init.schema?.['~standard'].validate({}) : undefined;
    if (result === undefined || result.issues !== undefined) throw new Error('The fake has no result.');
    return result.value;
  };
  expectTypeOf(fake).toBeFunction();
});

it('a fake fetchJson that knows no schema compiles', () => {
  const fakesOf = (real: FetchJson): FetchJson[] => [
    async <T>() => ({}) as T,
    async <T>(url: string | URL, init?: FetchJsonInit) => [url, init] as T,
    async (url, init) => JSON.parse(`${url.toString()} ${init?.body}`),
    async (_, { body } = {}) => body as never,
    (url, init) => real(url, { ...init, method: 'PUT' }),
    (url, { body, ...rest } = {}) => real(url, { ...rest, body } as FetchJsonInit),
    (...all) => real(...all),
  ];
  expectTypeOf(fakesOf).toBeFunction();
});

it('every handler but a batch’s has call, and one without keys has no client', () => {
  const group = { groupId: 'billing', topics: ['orders'] };
  const consume = (sendonce: Client<PoolClient>) => [
    sendonce.consume({ ...group, handle: (_, all) => expectTypeOf(all).toEqualTypeOf<HandlerContext<PoolClient>>() }),
    sendonce.consume({ ...group, handleBatch: (_, context) => expectTypeOf(context).not.toHaveProperty('call') }),
    sendonce.consume({
      ...group,
      dedup: false,
      handle(_, context) {
        expectTypeOf(context).not.toHaveProperty('client');
        expectTypeOf(context.call).toEqualTypeOf<Call>();
      },
    }),
  ];
  expectTypeOf(consume).toBeFunction();
});

it('a service that takes a Client runs on a pool and on PGlite, without a cast', () => {
  const startBilling = (sendonce: Client) =>
    sendonce.consume({
      groupId: 'billing',
      topics: ['orders'],
      async handle(_, { call, cancel, client }) {
        const { rows } = await client.query<{ id: string }>('SELECT $1 AS id', [await call('charge', () => 'ch_1')]);
        expectTypeOf(await cancel(rows[0]!.id)).toEqualTypeOf<boolean>();
      },
    });
  const startBoth = async (pool: Pool, db: PGlite) => [
    startBilling(await createClient({ postgres: pool })),
    startBilling(await createClient({ postgres: db })),
  ];
  expectTypeOf(startBoth).toBeFunction();
});
