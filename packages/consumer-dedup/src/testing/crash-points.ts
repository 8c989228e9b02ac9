import { createDeduplicator, type Deduplicator } from '../deduplicator.ts';
import type { Outcome } from '../model/outcome.ts';
import type { ClaimRequest, DedupStore, DedupTransaction, LeaseStore, TransactionStore } from '../model/store.ts';
import type { AnyContext } from './environment.ts';
import { messageOf } from './messages.ts';

/** How a store behaves when a process crashes. */
export type Durability = 'transaction' | 'lease' | 'memory';

/** A point at which a consumer process crashes. */
export interface CrashPoint {
  readonly id: 'before-claim' | 'after-claim' | 'during-handler' | 'after-effect' | 'after-mark';
  /** A phrase for the matrix. */
  readonly name: string;
  /** What must hold when the message is redelivered to another process. */
  readonly holds: Readonly<Record<Durability, CrashResult>>;
}

export interface CrashResult {
  /** The effect's count at the end. */
  readonly effects: number;
  /** What the process that takes over sees. */
  readonly outcome: Outcome['status'];
  readonly why: string;
}

const once = (outcome: 'processed' | 'duplicate', why: string): CrashResult => ({ effects: 1, outcome, why });
const twice = (why: string): CrashResult => ({ effects: 2, outcome: 'processed', why });

/** The crash-point matrix (rule D9): enforced by a test on every store, and printed into docs/reference/deduplication.md from here. */
export const crashPoints: readonly CrashPoint[] = [
  {
    id: 'before-claim',
    name: 'before the claim',
    holds: {
      transaction: once('processed', 'nothing had happened'),
      lease: once('processed', 'nothing had happened'),
      memory: once('processed', 'nothing had happened'),
    },
  },
  {
    id: 'after-claim',
    name: 'after the claim, before the handler',
    holds: {
      transaction: once('processed', 'the claim was rolled back'),
      lease: once('processed', 'after the lease expires'),
      memory: once('processed', 'the claim died with the process'),
    },
  },
  {
    id: 'during-handler',
    name: 'during the handler, before its effect',
    holds: {
      transaction: once('processed', 'the claim was rolled back'),
      lease: once('processed', 'after the lease expires'),
      memory: once('processed', 'the claim died with the process'),
    },
  },
  {
    id: 'after-effect',
    name: 'after the effect, before the mark',
    holds: {
      transaction: once('processed', 'the effect was rolled back with the claim'),
      lease: twice('the effect was not recorded'),
      memory: twice('the effect was not recorded'),
    },
  },
  {
    id: 'after-mark',
    name: 'after the mark, before the offset commit',
    holds: {
      transaction: once('duplicate', 'effect and key were committed together'),
      lease: once('duplicate', 'the key is marked as done'),
      memory: twice('the mark died with the process'),
    },
  },
];

/**
 * The results at each of these points when the host disappears with the process, as in a power cut
 * or network partition. No connection is closed then, so the store is not notified.
 */
export const hostVanishes: Readonly<Record<Durability, string>> = {
  transaction: 'the same, after `leaseMs`; PGlite’s data stays on the host’s disk',
  lease: 'the same: the lease expires',
  memory: 'the same: the keys were in the process',
};

/**
 * Short, so that the takeover is quick. Longer for transactions: one late renewal aborts a
 * transaction, but an expired lease survives unless it is taken over.
 */
const crashLeaseMs = { lease: 400, transaction: 1_500 } as const;

export interface CrashRun {
  readonly store: DedupStore;
  readonly namespace: string;
  readonly point: CrashPoint['id'];
  /**
   * One message goes through `process`, more through `processBatch`.
   * @defaultValue `1`
   */
  readonly messages?: number | undefined;
  effect(context: AnyContext): Promise<void>;
  /** Called at the point; the process is killed there, so it must never settle. */
  atPoint(): Promise<never>;
}

/** In the process that dies: processes the messages up to the crash point. */
export async function runUntilCrash({
  store,
  namespace,
  point,
  messages = 1,
  effect,
  atPoint,
}: CrashRun): Promise<void> {
  const at = async (id: CrashPoint['id']): Promise<void> => (id === point ? atPoint() : undefined);
  const dedup = createDeduplicator({ store: watchedStore(store, at), namespace, leaseMs: crashLeaseMs[store.kind] });
  await processAll(dedup, messages, async (applyEach) => {
    await at('during-handler');
    await applyEach(effect);
    await at('after-effect');
  });
  await at('after-mark');
}

/** In the process that takes over: processes the same messages. */
export function takeOverAfterCrash({
  store,
  namespace,
  messages = 1,
  effect,
}: Pick<CrashRun, 'store' | 'namespace' | 'messages' | 'effect'>): Promise<Outcome[]> {
  const dedup = createDeduplicator<DedupStore>({ store, namespace, leaseMs: crashLeaseMs[store.kind] });
  return processAll(dedup, messages, (applyEach) => applyEach(effect));
}

/** Does an effect once for each message that the handler was given: leases that end one after the other come in several calls. */
type ApplyEach = (effect: CrashRun['effect']) => Promise<void>;

async function processAll(
  dedup: Deduplicator<DedupStore>,
  count: number,
  handler: (applyEach: ApplyEach) => Promise<void>,
): Promise<Outcome[]> {
  const handle = (given: number, context: AnyContext) =>
    handler(async (effect) => {
      for (let applied = 0; applied < given; applied++) await effect(context);
    });
  if (count === 1) return [await dedup.process(messageOf('crash'), (_, context) => handle(1, context))];
  const messages = Array.from({ length: count }, (_, index) => messageOf(`crash-${index}`));
  return dedup.processBatch(messages, (fresh, context) => handle(fresh.length, context));
}

type Watch = (id: CrashPoint['id']) => Promise<void>;

function watchedStore(store: DedupStore, at: Watch): DedupStore {
  return store.kind === 'lease' ? watchedLeases(store, at) : watchedTransactions(store, at);
}

function watchedLeases(store: LeaseStore, at: Watch): LeaseStore {
  return {
    kind: 'lease',
    name: store.name,
    open: () => store.open(),
    claim: (namespace, requests, times) => watchedClaim(at, () => store.claim(namespace, requests, times)),
    renew: (namespace, leases, leaseMs) => store.renew(namespace, leases, leaseMs),
    complete: (namespace, leases, retentionMs) => store.complete(namespace, leases, retentionMs),
    release: (namespace, leases) => store.release(namespace, leases),
  };
}

function watchedTransactions(store: TransactionStore<unknown>, at: Watch): TransactionStore<unknown> {
  return {
    kind: 'transaction',
    name: store.name,
    open: (retentionMs) => store.open(retentionMs),
    offsets: (namespace, topics) => store.offsets(namespace, topics),
    maintain: () => store.maintain(),
    transaction: (settings, work) =>
      store.transaction(settings, (transaction) => {
        const claim = (requests: readonly ClaimRequest[]) => watchedClaim(at, () => transaction.claim(requests));
        return work(
          new Proxy(transaction, {
            get: (target, name: keyof DedupTransaction<unknown>) => {
              if (name === 'claim') return claim;
              const value: unknown = target[name];
              return typeof value === 'function' ? value.bind(target) : value;
            },
          }),
        );
      }),
  };
}

async function watchedClaim<T>(at: Watch, claim: () => Promise<T>): Promise<T> {
  await at('before-claim');
  const response = await claim();
  await at('after-claim');
  return response;
}
