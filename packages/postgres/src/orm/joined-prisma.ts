/**
 * Prisma batches the queries of one tick, and sends them in the async context of the first caller. It has no public way to prevent that, so
 * this uses its internals, and refuses a client in which they are not as expected.
 */
import { invalid } from '../model/errors.ts';
import { poolBehind, poolView } from '../pg/pool-view.ts';
import { Attempt, type Scope } from '../session/attempt.ts';
import type { JoinedPool } from './destination.ts';
import { type Address, databaseOf, joinedConnection } from './joined-connection.ts';
import { lentConnection } from './prisma.ts';

interface Loaders {
  batchBy(request: object): string | undefined;
  singleLoader(request: object): Promise<unknown>;
  batchLoader(requests: readonly object[]): Promise<unknown>;
}

interface AdapterFactory {
  readonly adapterName: string;
  readonly config?: Address;
  externalPool?: object | null;
  connect(): Promise<{ client?: JoinedPool }>;
}

interface Internals {
  readonly _engine?: { readonly name?: string; start(): Promise<void>; transaction(...args: unknown[]): unknown };
  readonly _engineConfig?: { readonly adapter?: AdapterFactory };
  readonly _requestHandler?: { readonly dataloader?: { readonly options?: Loaders } };
}

/** Engines, and the prototypes of clients. */
const patched = new WeakSet<object>();

export function joinPrisma(prisma: object): void {
  const { _engine: engine, _engineConfig: config, _requestHandler: handler } = prisma as Internals;
  const factory = config?.adapter;
  const loaders = handler?.dataloader?.options;
  // The Rust engine calls its adapter without the caller's async context.
  if (engine?.name !== 'ClientEngine' || factory?.adapterName !== '@prisma/adapter-pg' || !loaders?.batchBy)
    invalid('joined', 'needs Prisma 7, or 6.19 with engineType = "client", and the adapter @prisma/adapter-pg');
  if (patched.has(engine)) return;
  patched.add(engine);
  const database = databaseOf(factory.config);
  const poolOf = routeAdapters(factory);
  const isRouted = (): boolean => poolOf() !== undefined;
  const inScope = async (scope: Scope, send: () => unknown): Promise<unknown> => {
    if (!isRouted() && Attempt.joinable(scope) !== null) {
      await Attempt.within(Attempt.noScope, () => engine.start());
      if (!isRouted()) invalid('joined', 'must get the PrismaClient before its first query or $connect()');
    }
    return await Attempt.within({ ...scope, lend: () => scope.lend?.() ?? joinedConnection(database, poolOf) }, send);
  };
  const { transaction } = engine;
  engine.transaction = (...args) => inScope(Attempt.scope(), () => transaction.apply(engine, args));
  batchByAttempt(loaders, inScope);
  markCallbacks(prisma);
}

/** Lets the session tell code that is nested in `$transaction` from code that runs beside it. Extended clients share the patched class. */
function markCallbacks(prisma: object): void {
  const prototype: { $transaction?(...args: unknown[]): unknown } = prisma.constructor.prototype;
  const { $transaction } = prototype;
  if ($transaction === undefined || patched.has(prototype)) return;
  patched.add(prototype);
  prototype.$transaction = function (...args) {
    return Attempt.withCallbackMark(() => $transaction.apply(this, args));
  };
}

/** The result gives the adapter's pool, once Prisma has connected. */
function routeAdapters(factory: AdapterFactory): () => JoinedPool | undefined {
  const { connect } = factory;
  let pool: JoinedPool | undefined;
  if (factory.externalPool) factory.externalPool = poolBehind(factory.externalPool);
  factory.connect = async () => {
    const adapter = await connect.call(factory);
    pool = poolBehind(adapter.client ?? invalid('joined', 'does not know this version of Prisma'));
    adapter.client = poolView(pool, lentConnection);
    return adapter;
  };
  return () => pool;
}

function batchByAttempt(loaders: Loaders, inScope: (scope: Scope, send: () => unknown) => Promise<unknown>): void {
  const { batchBy, singleLoader, batchLoader } = loaders;
  const scopes = new WeakMap<object, Scope>();
  // The only one of the three that runs in the caller's context.
  loaders.batchBy = (request) => {
    scopes.set(request, Attempt.scope());
    const key = batchBy(request);
    return key && `${Attempt.joinable()?.id} ${Attempt.scope().mark?.id} ${key}`;
  };
  loaders.singleLoader = (request) => inScope(scopes.get(request)!, () => singleLoader(request));
  loaders.batchLoader = (requests) => inScope(scopes.get(requests[0]!)!, () => batchLoader(requests));
}

/** Prisma's adapter first adds an error listener to its pool. The name of the option that this calls survives minification. */
export function refusePrismaAdapter([event, listener]: readonly unknown[]): void {
  if (event !== 'error' || !/options\??\.onPoolError/.test(String(listener))) return;
  invalid(
    'joined',
    'Prisma cannot use a joined pool, because it batches the queries of different handlers. Join the client instead: joined(new PrismaClient({ adapter }))',
  );
}
