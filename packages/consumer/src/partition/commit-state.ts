import type { CommitCount, ConcurrentDedupCheckpoint, DedupCheckpoint } from '../model/deduplicator.ts';
import type { Blockage } from './blockage.ts';
import type { CrashCount } from './crashes.ts';
import type { HandlingState } from './handling-state.ts';
import type { Reading } from './reading.ts';

interface Owner {
  readonly state: string;
  readonly isActive: boolean;
  readonly handling: HandlingState;
  wake(): void;
}

/** The checkpoint of a partition with `concurrency`. */
export interface ConcurrentProgress extends DedupCheckpoint {
  readonly keys: ConcurrentDedupCheckpoint;
  /** What the stored offset is known to have reached. */
  readonly expectedOffset: number;
  /** The first offset whose key a checkpoint did not find. */
  readonly lostFrom: number | null;
  /** For a message that was no duplicate. */
  noteProcessed(offset: number): void;
  /** Adds the messages that have been handled to the reading, and to the next `store`. */
  count(): void;
  /** With `holdKeys`, before the first message. Resolves to whether the database has the previous owner's count. */
  startCounting(previous: CommitCount | null): Promise<boolean>;
}

/** What has been committed for a partition, whether another commit is due, and what that passes on to the next owner. */
export class CommitState {
  /** Set at the first start, unless offsets are committed in transactions. */
  crashes: CrashCount | null = null;
  /** The `revision` of the lanes as they were last committed. */
  committedLanes: number | undefined;
  readonly #partition: Owner;
  #committedTo = -1;
  /** `committedTo` when {@link renewIfUnchanged} last looked. */
  #lastChecked: number | null = null;
  #renewal: 'unlessRevoked' | 'evenIfRevoked' | null = null;
  #isInFlight = false;
  #isInTransactions: boolean | null = null;
  #reading: Reading | null = null;
  #checkpoint: DedupCheckpoint | null = null;
  #concurrent: ConcurrentProgress | null = null;
  #initialCount: number | null = null;
  #blockage: Blockage | null = null;
  /** The position at which it was noted. */
  #blockedAt = -1;
  #committedBlockage: Blockage | null = null;

  constructor(partition: Owner) {
    this.#partition = partition;
  }

  /** The last known committed offset; -1 if none. */
  get committedTo(): number {
    return this.#committedTo;
  }

  /** Whether the application commits its offsets in transactions; `null` until a message has been handled. */
  get isInTransactions(): boolean | null {
    return this.#isInTransactions;
  }

  /** Set if a deduplicator stores offsets. Each start and seek creates a new one. */
  get reading(): Reading | null {
    return this.#reading;
  }

  /** Set if the deduplicator's transactions may leave their offsets to it. It lasts through seeks. */
  get checkpoint(): DedupCheckpoint | null {
    return this.#concurrent ?? this.#checkpoint;
  }

  get concurrent(): ConcurrentProgress | null {
    return this.#concurrent;
  }

  /** How many partitions its topic had when the group started on it. Every commit passes it on. */
  get initialCount(): number | null {
    return this.#initialCount;
  }

  /** It ends with progress, and with a revocation: the next owner may be a release that cannot read it. Transactions commit none. */
  get blockage(): Blockage | null {
    if (this.#blockage === null || this.#isInTransactions) return null;
    const { handling, isActive } = this.#partition;
    return isActive && handling.handledTo === this.#blockedAt ? this.#blockage : null;
  }

  /**
   * Whether there is an offset to commit. The start position counts: a member that starts at the log end and crashes before its first
   * message would otherwise restart at a later end.
   */
  get isDirty(): boolean {
    if (!this.isCommittable) return false;
    const { handling, isActive } = this.#partition;
    if (handling.handledTo !== this.#committedTo) return true;
    if (this.blockage !== this.#committedBlockage) return true;
    if (handling.lanes?.revision !== this.committedLanes || this.crashes?.isDirty) return true;
    return this.#renewal === 'evenIfRevoked' || (this.#renewal !== null && isActive);
  }

  /** False while a transaction may commit more, since an older offset written after it would rewind the group. */
  get isCommittable(): boolean {
    const { handling, state } = this.#partition;
    if (state === 'gone' || (handling.isBusy && this.#isInTransactions)) return false;
    // Committing -1 would erase the group's offset.
    return handling.handledTo >= 0;
  }

  /** Whether messages must wait for an in-flight commit, which could overwrite their transaction's offset. */
  get holdsMessages(): boolean {
    return this.#isInFlight && this.#isInTransactions !== false;
  }

  /** The consumer's own commit for it is sent. */
  begin(): void {
    this.#isInFlight = true;
  }

  end(): void {
    this.#isInFlight = false;
    if (this.#isInTransactions !== false) this.#partition.wake();
  }

  committed(offset: number): void {
    this.#committedTo = offset;
    this.#renewal = null;
  }

  /** The group's offset or its metadata is unknown or outdated. */
  invalidate(): void {
    this.committed(-1);
  }

  /** Has the offset committed again although it has not changed. A revocation waits for that only with `evenIfRevoked`. */
  renew(evenIfRevoked = false): void {
    this.#renewal = evenIfRevoked ? 'evenIfRevoked' : 'unlessRevoked';
  }

  /** Renews an offset that has not changed since the last call. */
  renewIfUnchanged(evenIfRevoked: boolean): void {
    if (this.#lastChecked === this.#committedTo) this.renew(evenIfRevoked);
    this.#lastChecked = this.#committedTo;
  }

  /** Returns whether that has changed what is to be committed. */
  noteBlockage(blockage: Blockage | null): boolean {
    const known = this.blockage;
    const isSame = known?.cause === blockage?.cause && known?.code === blockage?.code;
    if (blockage !== null && isSame && known?.offset === blockage.offset) return false;
    this.#blockage = blockage;
    this.#blockedAt = this.#partition.handling.handledTo;
    return this.blockage !== known;
  }

  noteCommittedBlockage(blockage: Blockage | null): void {
    this.#committedBlockage = blockage;
  }

  useTransactions(): void {
    this.#isInTransactions = true;
  }

  /** Messages have been handled, which shows whether the handler uses transactions. */
  noteDelivered(): void {
    this.#isInTransactions ??= false;
  }

  /** The new reading has to be committed, even at the same offset. */
  beginReading(reading: Reading): void {
    this.#reading = reading;
    this.invalidate();
  }

  useCheckpoint(checkpoint: DedupCheckpoint | null): void {
    this.#checkpoint = checkpoint;
  }

  useConcurrent(progress: ConcurrentProgress): void {
    this.#concurrent = progress;
  }

  noteInitialCount(count: number | null): void {
    this.#initialCount = count;
  }
}
