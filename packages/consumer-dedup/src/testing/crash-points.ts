import { createDeduplicator, type Deduplicator } from '../deduplicator.ts';
import type { Outcome } from '../model/outcome.ts';
import type { ClaimRequest, DedupStore, DedupTransaction, LeaseStore, TransactionStore } from '../model/store.ts';
import type { AnyContext } from './environment.ts';
import { messageOf } from './messages.ts';

/**
 * The kinds of store that behave differently in a crash: a transaction store, a lease store whose keys survive the process, and the memory
 * store.
 */
export type Durability = 'transaction' | 'lease' | 'memory';

/** A point at which a consumer process crashes. */
export interface CrashPoint {
  readonly id: 'before-claim' | 'after-claim' | 'during-handler' | 'after-effect' | 'after-mark';
  /** Describes the point in the names of tests, such as "before the claim". */
  readonly name: string;
  /** For each kind of store, the required result when the message is redelivered to another process after the crash. */
  readonly holds: Readonly<Record<Durability, CrashResult>>;
}

export interface CrashResult {
  /** How many times the effect has been applied in total, by the crashed process and by its successor. */
  readonly effects: number;
  /** The message's outcome in the process that takes over after the crash. */
  readonly outcome: Outcome['status'];
  readonly why: string;
}

const once = (outcome: 'processed' | 'duplicate', why: string): CrashResult => ({ effects: 1, outcome, why });
const twice = (why: string): CrashResult => ({ effects: 2, outcome: 'processed', why });

// See rule D9 (every crash point is tested).
/**
 * Every point at which a consumer can crash, with the required results. A test enforces them on every store, and the crash table
 * in docs/reference/deduplication.md is generated from this list.
 */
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
 * The last row of the crash table in docs/reference/deduplication.md. It says how the results change if the process's whole host
 * disappears, as in a power cut or a network partition. No connection is closed then, so the store does not notice the crash at once.
 */
export const hostVanishes: Readonly<Record<Durability, string>> = {
  transaction: '1 effect, but the next consumer may wait for `leaseMs`. PGlite’s data stays on the dead host’s disk',
  lease: '**2 effects** if the effect had happened and the idempotency key was not yet stored as done, otherwise 1',
  memory: '**2 effects** if the effect had happened and the offset was not yet committed, otherwise 1',
};

/**
 * The `leaseMs` of the crash tests, which is short so that the takeover is quick. Transaction stores need a longer lease, because a single
 * late keep-alive aborts the transaction. In a lease store, an expired lease stays usable until another consumer takes it over.
 */
const crashLeaseMs = { lease: 400, transaction: 1_500 } as const;

interface CrashRun {
  readonly store: DedupStore;
  readonly namespace: string;
  readonly point: CrashPoint['id'];
  /**
   * How many messages are processed. A single message goes through `process`, and several go through `processBatch`.
   * @defaultValue `1`
   */
  readonly messages?: number | undefined;
  effect(context: AnyContext): Promise<void>;
  /** Called when the crash point is reached. The test kills the process there, so the promise must never settle. */
  atPoint(): Promise<never>;
}

/** Processes the messages up to the crash point. Call this in the process that the test will kill. */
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

/** Processes the same messages as {@link runUntilCrash} did. Call this in the process that takes over after the crash. */
export function takeOverAfterCrash({
  store,
  namespace,
  messages = 1,
  effect,
}: Pick<CrashRun, 'store' | 'namespace' | 'messages' | 'effect'>): Promise<Outcome[]> {
  const dedup = createDeduplicator<DedupStore>({ store, namespace, leaseMs: crashLeaseMs[store.kind] });
  return processAll(dedup, messages, (applyEach) => applyEach(effect));
}

/**
 * Applies an effect once for each message of the current handler call. After a crash, the messages' leases may expire one after another, so
 * a batch can reach the handler in several calls.
 */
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
