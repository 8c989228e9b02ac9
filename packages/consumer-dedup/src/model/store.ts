import type { MessageSource } from './message.ts';
import type { NextOffset, StoredOffset } from './offsets.ts';

export type { NextOffset, StoredOffset };

/** A request to claim one key for a message. */
export interface ClaimRequest {
  /** At most a few hundred bytes: long keys arrive as their hash. */
  readonly key: Buffer;
  readonly fingerprint: Buffer | null;
  readonly source: MessageSource;
  /** An optional note to store verbatim with the claim: printable ASCII, at most 256 characters. */
  readonly note: string | null;
}

/** What a store keeps of a processed key. */
export interface StoredRecord {
  readonly processedAtMs: number;
  readonly source: MessageSource;
  readonly fingerprint: Buffer | null;
  /** The note of the claim that was completed. */
  readonly note: string | null;
  /** JSON text, or `null` when no result was kept. */
  readonly result: string | null;
}

/** The claim response for a key that was already processed. */
export interface DoneAnswer {
  readonly state: 'done';
  readonly record: StoredRecord;
}

/** The claim response for a key that the caller may now process, until the lease expires. */
export interface LeasedAnswer {
  readonly state: 'leased';
  /**
   * The fencing token: a safe integer that increases with every claim of the key, by any consumer
   * (rule D4).
   */
  readonly fence: number;
  /** How many claims of the key the store knows of, this one included. */
  readonly attempt: number;
  /** The store's time of the claim, in milliseconds since 1970-01-01 UTC. */
  readonly claimedAtMs: number;
  /** Whether an earlier claim's lease had expired without completion or release. */
  readonly takeover: boolean;
  /** Opaque store state, passed back in the {@link Lease}. */
  readonly handle?: unknown;
}

/** The claim response for a key that another consumer holds. */
export interface HeldAnswer {
  readonly state: 'held';
  /** The time until the holder's lease expires, unless it is renewed. */
  readonly remainingMs: number;
}

/** Identifies one claim. Completing, renewing or releasing it requires its fencing token. */
export interface Lease {
  readonly key: Buffer;
  readonly fence: number;
  /** The handle from the claim response. */
  readonly handle?: unknown;
}

/** Asks whether a namespace holds keys that an earlier release stored under other names. */
export interface LegacyKeysQuery {
  readonly namespace: string;
  readonly retentionMs: number;
  /** A regular expression that matches the start of keys with a scope: other keys are format 1. `null`: do not look for those. */
  readonly scopedKey: string | null;
  /** Enough messages have been handled that the response must not be `undecided`. */
  readonly decide: boolean;
  /** Aborted when the deduplicator closes. */
  readonly signal: AbortSignal;
}

/** The response to a {@link LegacyKeysQuery}. */
export interface LegacyKeysAnswer {
  /** `undecided`: there are none yet, but a consumer that writes them may be running. */
  readonly keys: 'present' | 'absent' | 'undecided';
  /** Each is logged once. */
  readonly warnings?: readonly string[] | undefined;
}

/** An entry that a consumer has announced. */
export interface Announcement {
  /** JSON text, stored verbatim. */
  readonly entry: string;
  /** When it was last announced, by the store's clock. */
  readonly atMs: number;
}

/**
 * A store in which the claim and the effect are separate steps (rule D4). All times are by the
 * store's clock. Each call returns one entry per request, in order, and rejects if the store is
 * unreachable.
 *
 * A store for {@link createDeduplicator} should pass the conformance suite in
 * `@sendonce/consumer-dedup/testing`.
 */
export interface LeaseStore {
  readonly kind: 'lease';
  /** For events and messages: `redis`, `memory`. */
  readonly name: string;
  /**
   * Called before the first use, and again after a rejection. Rejects if the store cannot provide
   * its guarantee.
   */
  open(): Promise<void>;
  /** Called after `open`, then about once a minute. Without it, the store is taken to have no format 1 keys. */
  findLegacyKeys?(query: LegacyKeysQuery): Promise<LegacyKeysAnswer>;
  /**
   * Records `entry` for the namespace with the current time, for at least `keepMs`, and returns the namespace's other entries; its own
   * and expired ones may be among them. Called after `open`, every five seconds for each consumer, to detect groups that share a namespace.
   * Without it, only groups that use the same store object are detected.
   */
  announce?(namespace: string, entry: string, keepMs: number): Promise<readonly Announcement[]>;
  /**
   * Claims each key that is neither done nor held under a lease that is still running. A held key stays held for
   * `leaseMs`, whatever happens to its holder, and nothing of a claim outlives `leaseMs` and `retentionMs` together.
   */
  claim(
    namespace: string,
    requests: readonly ClaimRequest[],
    times: { readonly leaseMs: number; readonly retentionMs: number },
  ): Promise<readonly (DoneAnswer | LeasedAnswer | HeldAnswer)[]>;
  /** Restarts the lease. False for a claim that has been superseded. */
  renew(namespace: string, leases: readonly Lease[], leaseMs: number): Promise<readonly boolean[]>;
  /**
   * Marks keys as done for `retentionMs` (at most one lease longer), atomically with the fence
   * check (R3). Also true if this claim was already completed, or if its lease has expired without
   * a takeover.
   */
  complete(
    namespace: string,
    leases: readonly (Lease & { readonly result: string | null })[],
    retentionMs: number,
  ): Promise<readonly boolean[]>;
  /** Makes keys claimable at once, atomically with the fence check. */
  release(namespace: string, leases: readonly Lease[]): Promise<readonly boolean[]>;
}

/** A key as one transaction committed it. The time distinguishes it from the same key that was claimed again after a failover. */
export interface CommittedKey {
  readonly key: Buffer;
  /** That transaction's `startedAtMs`. */
  readonly processedAtMs: number;
}

export interface TransactionSettings {
  readonly namespace: string;
  /** How long a claim may wait for a concurrent one of the same key. */
  readonly waitMs: number;
  /** The timeout of each of the store's own requests, excluding waits for a concurrent claim. */
  readonly storeTimeoutMs: number;
  /**
   * How long claims are held after this process was last active; it sends keep-alives while the
   * handler runs. After that the store aborts the transaction, and
   * {@link TransactionStore.transaction} rejects with {@link LeaseLostError}.
   */
  readonly leaseMs: number;
  readonly onRetry: (attempt: number, error: unknown) => void;
  /** The handler locks a table before its first query, but reads from the snapshot that the claim took earlier. */
  readonly onLateLock?: (() => void) | undefined;
}

/** An open transaction of a {@link TransactionStore}. */
export interface DedupTransaction<Client> {
  /** What the handler uses for its effect, so that it commits with the claim. */
  readonly client: Client;
  /** The store's time of the transaction, in milliseconds since 1970-01-01 UTC: what its keys are recorded with. */
  readonly startedAtMs: number;
  /** 1 for the first attempt; increases each time the transaction is retried. */
  readonly attempt: number;
  /** Rejects when the store has rolled the transaction back for taking too long. The handler is no longer awaited then. */
  readonly expiry?: Promise<never> | null;
  /** The time after which `expiry` rejects. */
  readonly maxTransactionMs?: number | null;
  /**
   * Claims keys in the order given; the caller sorts them, so that all transactions take them in one order (rule D5), and
   * gives each key once. `fresh` keys are this transaction's until it ends. Waits for a concurrent transaction that
   * claimed one of them; after `waitMs` rejects with {@link InProgressError}, and the transaction is over.
   */
  claim(requests: readonly ClaimRequest[]): Promise<readonly ('fresh' | StoredRecord)[]>;
  /**
   * Called when a handler has returned. Ends its use of the client, and rejects if its work must not commit. The next handler call reads
   * `client` again. With `isShared` it also rejects if the transaction is aborted, or work of an earlier call may have been undone.
   */
  endHandler?(isShared?: boolean): Promise<void>;
  /** Whether a handler that has ended may have changed the role or a setting. Such a handler shares no transaction. */
  readonly changesSettings?: boolean;
  /** Runs a handler, and calls `onUse` whenever it asks the store's pool for a connection. An error from `onUse` fails that request. */
  watchPool?<T>(onUse: () => Error | null, handler: () => T): T;
  /** Releases claims of this transaction. */
  forget(keys: readonly Buffer[]): Promise<void>;
  keepResults(results: readonly { readonly key: Buffer; readonly result: string }[]): Promise<void>;
  /**
   * Moves an offset back only if the topic was recreated: it has another ID, or a message before
   * the stored offset is not a duplicate. Duplicates do not move it back, since they may come from
   * a stale consumer. With `mayDefer` the store may send them with the commit, and reject the transaction instead of this call.
   */
  storeOffsets(offsets: readonly NextOffset[], mayDefer?: boolean): Promise<void>;
  /** Replaces the notes of this transaction's claims. Without it, messages that share a transaction keep no note of a hook. */
  keepNotes?(notes: readonly { readonly key: Buffer; readonly note: string }[]): Promise<void>;
  /**
   * A hint: a transaction with the same settings will probably claim this key, alone, as soon as this one has committed, and expect
   * `previous`, which is a key of this one. Must not throw.
   */
  expectNext?(request: ClaimRequest, previous?: CommittedKey): void;
  /** For {@link TransactionStore.checkpoint}: whether `expectKey` is cheap enough for every transaction. */
  readonly findsKeys?: boolean | undefined;
  /** Has `claim` look for this key too, and set `hasExpectedKey`. */
  expectKey?(key: CommittedKey): void;
  readonly hasExpectedKey?: boolean | undefined;
  /** For {@link TransactionStore.checkpointKeys}: a partition's stored offset, or 0. Takes no lock. */
  readOffset?(topic: string, partition: number): Promise<bigint>;
  /** Runs `work` in a savepoint: if it throws, only its own changes are rolled back. */
  savepoint<T>(work: () => Promise<T>): Promise<T>;
  /** Whether the error calls for a new transaction: a serialization failure or a deadlock. */
  wantsRetry(error: unknown): boolean;
}

/** The result of one retention step. */
export type MaintenanceStep = 'none' | 'cleared' | 'overlap-begun' | 'advanced' | 'busy';

/** A store where the claim and the effect commit together (rule D3). */
export interface TransactionStore<Client> {
  readonly kind: 'transaction';
  /** For events and messages: `postgres`, `pglite`. */
  readonly name: string;
  /**
   * True if `storeOffsets` rejects with {@link StoreBehindError} when the stored offset is below
   * `expectedOffset`, missing, or of another topic ID. Otherwise `offsets` is called before each
   * transaction, which costs a request and misses a failover between the two.
   * @defaultValue `false`
   */
  readonly checksOffsets?: boolean | undefined;
  /**
   * Called before the first use, and again after a rejection. Ensures that keys are kept for at
   * least `retentionMs`. Resolves to warnings about guarantees that the current setup weakens. A
   * store that resolves to nothing predates that, and is assumed to have format 1 keys.
   */
  open(retentionMs: number): Promise<readonly string[]>;
  /** Called after `open`, then about once a minute. Without it, the store is taken to have no format 1 keys. */
  findLegacyKeys?(query: LegacyKeysQuery): Promise<LegacyKeysAnswer>;
  /** As for a {@link LeaseStore}. */
  announce?(namespace: string, entry: string, keepMs: number): Promise<readonly Announcement[]>;
  /**
   * Runs `work` in a transaction and commits, or rolls back if it throws. Retries it in a new
   * transaction after a retriable database error.
   */
  transaction<T>(
    settings: TransactionSettings,
    work: (transaction: DedupTransaction<Client>) => Promise<T>,
  ): Promise<T>;
  offsets(namespace: string, topics: readonly string[]): Promise<readonly StoredOffset[]>;
  /**
   * Lets consecutive transactions of a partition check the previous one's key instead of storing an offset. In one durable transaction,
   * reads each partition's offset, or `null` if that or the key is missing, and stores what `decide` returns, as `storeOffsets` does.
   * Needs `checksOffsets`.
   */
  checkpoint?(
    namespace: string,
    partitions: readonly { readonly offset: NextOffset; readonly key: CommittedKey }[],
    decide: (stored: readonly (StoredOffset | null)[]) => readonly NextOffset[],
  ): Promise<void>;
  /**
   * Lets a partition's transactions run concurrently. In one durable transaction, reads the topics' offsets, finds which of `keys` are
   * missing although they cannot have expired, and stores what `decide` returns, as `storeOffsets` does. Needs `checksOffsets`.
   */
  checkpointKeys?(
    namespace: string,
    topics: readonly string[],
    keys: readonly CommittedKey[],
    decide: (stored: readonly StoredOffset[], missing: ReadonlySet<CommittedKey>) => readonly NextOffset[],
  ): Promise<void>;
  /** Runs one retention step, if one is due. Safe to call from every consumer at any time. */
  maintain(): Promise<MaintenanceStep>;
}

/** Any store. Its kind determines the handler's context. */
export type DedupStore<Client = unknown> = LeaseStore | TransactionStore<Client>;
