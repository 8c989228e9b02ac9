/**
 * Watches every connection of the `pg` package that sendonce does not hold, whatever its pool. A handler's write there is refused if it goes to
 * the handler's database (see `escape/statements.ts`), and the application's transactions are noted (see `orm/unjoined-transactions.ts`).
 *
 * While a client with `postgres` is open, `query` of `pg`'s classes `Client` and `Pool` is wrapped, and so is the latter's `connect`.
 */
import { watchMethod } from '@sendonce/foundation';
import type { Method } from '../escape/intercept-methods.ts';
import { queryUnlessAwaited, type Reaches, refusalOfQuery } from '../escape/statements.ts';
import { isBegunOutside, noteQuery } from '../orm/unjoined-transactions.ts';
import { isOwnClient, noteSocketOf, sampleClientOf } from '../pg/own-clients.ts';
import { poolBehind } from '../pg/pool-view.ts';
import { refuseQuery } from '../pg/refusal.ts';
import { Run } from '../session/run.ts';
import { sessionOf } from '../session/session-use.ts';
import { afterWatch, keepingSite, sendWatched } from '../test-bed/function-writes.ts';

/** The prototypes of a client and of a pool of one copy of `pg`, or of their subclasses. */
type Copy = readonly [client: object | undefined, pool: object | undefined];

/** Watches the given pool's copy of `pg`, and any other that is loaded by now. Returns a function that ends the watch. */
export function watchOtherConnections(given: object): () => void {
  const pool = poolBehind(given);
  const own: Copy = [Reflect.get(pool, 'Client')?.prototype, Object.getPrototypeOf(pool)];
  const stops = [own, ...loadedCopies()].flatMap(watchCopy);
  return () => {
    for (const stop of stops.splice(0)) stop();
  };
}

/** A library may bring a `pg` of its own, as pg-promise does. Node's cache has it, even after an `import`, unless it is bundled. */
function loadedCopies(): Copy[] {
  const cache = process.getBuiltinModule?.('node:module').createRequire(process.execPath).cache ?? {};
  return Object.keys(cache)
    .filter((file) => /[\\/]pg[\\/]lib[\\/]index\.js$/.test(file))
    .map((file) => [cache[file]?.exports.Client?.prototype, cache[file]?.exports.Pool?.prototype]);
}

function watchCopy([client, pool]: Copy): (() => void)[] {
  const clients = baseOf(client, 'query');
  const pools = baseOf(pool, 'connect');
  if (clients === null || pools === null) return [];
  return [
    watchMethod(clients, 'query', clientQuery),
    watchMethod(pools, 'query', poolQuery),
    watchMethod(pools, 'connect', connectAsCaller),
  ];
}

function clientQuery(send: Method, client: object, args: unknown[]): unknown {
  // A wrapper has called `pg`'s own method on a handler's client. A new client of the same connection lacks that wrapper.
  const use = sessionOf(client);
  if (use !== undefined) return (use.clientFor(use.connection) as { query: Method }).query(...args);
  if (isOwnClient(client)) return afterWatch(client, args, () => send.apply(client, args));
  noteSocketOf(client);
  return afterWatch(client, args, () => otherQuery(send, client, args));
}

function otherQuery(send: Method, client: object, args: unknown[]): unknown {
  const [query] = args;
  const reaches: Reaches = (database) => database.isReachedBy?.(client) === true && !isBegunOutside(client);
  const refusal = refusalOfQuery(query, reaches);
  if (refusal !== null) return refuseQuery(refusal, args);
  noteQuery(client, query);
  return sendWatched(client, inCallerScope(args), (given) => send.apply(client, given), reaches);
}

function poolQuery(send: Method, pool: object, args: unknown[]): unknown {
  const reaches: Reaches = (database) => database.isReachedBy?.(sampleClientOf(pool)) === true;
  return queryUnlessAwaited(args, () => keepingSite(() => send.apply(pool, args)), reaches);
}

function connectAsCaller(connect: Method, pool: object, args: unknown[]): unknown {
  return connect.apply(pool, inCallerScope(args));
}

/** `pg` calls back in the async context of whoever has freed or opened the connection, so a route's write could be taken for a handler's. */
function inCallerScope(args: unknown[]): unknown[] {
  const callback = args.at(-1);
  if (typeof callback !== 'function') return args;
  const scope = Run.scope();
  return args.with(-1, (...results: unknown[]) => Run.within(scope, () => callback(...results)));
}

/** Returns the last prototype in the chain that defines the method. */
function baseOf(prototype: object | null | undefined, method: string): object | null {
  if (!prototype) return null;
  return baseOf(Object.getPrototypeOf(prototype), method) ?? (Object.hasOwn(prototype, method) ? prototype : null);
}
