/**
 * Finds a message that kills its process, as by exhausting its memory. Such a message never throws, so the failure policy would never see
 * it, and each new owner of the partition would crash on it again. The crashes are therefore counted in the commit metadata:
 *
 * 1. The commit that every owner makes at its start also counts the starts at that offset. Progress, having nothing to read, or an
 *    orderly revocation resets the count.
 * 2. After two starts that ended in neither, the next messages are *suspects*. Each runs alone in the process (see `work/suspects.ts`),
 *    between a commit that counts a crash for it and one that takes the count back.
 * 3. A message with three such crashes has failed, and goes to the failure policy with that many attempts.
 *
 * So a healthy consumer makes at most one extra commit for each assignment, and a message is blamed only for crashes during which
 * nothing else had started.
 */
import type { Crashes } from './commit-metadata.ts';

export { type Crashes, crashesIn } from './commit-metadata.ts';

const startsBeforeSuspicion = 2;
/** A message fails after this many crashes. Fewer could be a coincidence, such as a deployment or a node failure while it ran. */
export const crashesBeforeFailure = 3;
/**
 * Each further start without progress multiplies the number of suspects (messages that run alone) by this factor. The previous suspects did
 * not include the message that crashes the process, so it must be further ahead in the log.
 */
const suspectsGrowth = 4;
const maxSuspects = 100_000;

/** The parts of a `Partition` that `CrashCount` reads. */
interface Owner {
  readonly isActive: boolean;
  readonly handling: { readonly handledTo: number; readonly passedTo: number; readonly readTo: number };
  readonly fetching: { readonly firstReadableTo: number };
}

/** Counts the starts and crashes of one assigned partition, and decides which of its messages are suspects that must run alone. */
export class CrashCount {
  readonly #partition: Owner;
  readonly #byOffset: Map<number, number>;
  /** The offsets of the messages whose crashes have already been reported as a failure. */
  readonly #reported = new Set<number>();
  readonly #starts: number;
  /** Once the partition is past this offset, it has made progress, and the count of starts without progress is reset. */
  #position = Number.POSITIVE_INFINITY;
  #suspectsLeft: number;
  #running: number | null = null;
  #hasDelivered = false;
  /** The counts in this owner's last commit, or `undefined` before its first. */
  #committed: Crashes | null | undefined;

  /** `before` is what the previous owner committed. `inFlightMax` is how many messages can be started beyond the committable offset. */
  constructor(partition: Owner, before: Crashes | null, inFlightMax: number) {
    const starts = before?.starts ?? 0;
    this.#partition = partition;
    this.#byOffset = new Map(before?.byOffset);
    this.#starts = this.#byOffset.size > 0 ? Math.max(starts, startsBeforeSuspicion) : starts + 1;
    const rounds = starts - startsBeforeSuspicion;
    this.#suspectsLeft = rounds < 0 ? 0 : Math.min(inFlightMax * suspectsGrowth ** rounds, maxSuspects);
  }

  /** Whether any of the partition's messages may be a suspect. This is checked before every attempt, so it must be cheap. */
  get hasSuspects(): boolean {
    return this.#suspectsLeft > 0 || this.#byOffset.size > 0;
  }

  /** Whether the next message must be delivered by itself, because it is a suspect or precedes a message that has crashed. */
  get isNextSuspect(): boolean {
    const { readTo } = this.#partition.handling;
    return this.hasSuspects && (this.#isAmongSuspects(readTo) || [...this.#byOffset.keys()].some((at) => at >= readTo));
  }

  /**
   * Whether the crash counts have changed in a way that must be committed even if the offset is unchanged. If progress has only reset the
   * count of starts, that can wait for the next regular commit.
   */
  get isDirty(): boolean {
    const committed = this.#committed;
    if (committed === undefined) return this.#hasDelivered;
    // An idle partition has no regular commits. If its start stayed counted, every deploy would look like a crash.
    const isUrgent =
      !this.#hasDelivered || !this.#partition.isActive || this.#running !== null || Boolean(committed?.byOffset.size);
    return isUrgent && textOf(committed) !== textOf(this.toCommit());
  }

  /**
   * Records the offset at which the partition starts, so that advancing past it counts as progress. If the partition starts again after a
   * seek or a rewind, that counts as progress by itself.
   */
  noteStart(position: number): void {
    this.#position = this.#position === Number.POSITIVE_INFINITY ? position : -1;
  }

  isSuspect(offset: number): boolean {
    return this.#byOffset.has(offset) || this.#isAmongSuspects(offset);
  }

  /**
   * Whether the message is among the next ones that must run alone to find the cause of a crash. A message that was written after this
   * consumer started on the partition cannot have crashed an earlier owner, so it never is.
   */
  #isAmongSuspects(offset: number): boolean {
    return this.#suspectsLeft > 0 && offset < this.#partition.fetching.firstReadableTo;
  }

  crashesOf(offset: number): number {
    return this.#byOffset.get(offset) ?? 0;
  }

  /**
   * Records that messages are about to be delivered. The first call returns true if no commit has counted this start of the partition yet,
   * so that the caller commits first. Later calls return false.
   */
  noteDelivery(): boolean {
    if (this.#hasDelivered) return false;
    this.#hasDelivered = true;
    return this.#committed === undefined;
  }

  /** Returns true if the message has crashed its process often enough to fail. It does so only once for each message. */
  takeFailure(offset: number): boolean {
    if (this.crashesOf(offset) < crashesBeforeFailure || this.#reported.has(offset)) return false;
    this.#reported.add(offset);
    this.#suspectsLeft = 0;
    return true;
  }

  begin(offset: number): void {
    this.#running = offset;
  }

  /**
   * Records the end of an attempt of a suspect (a message that runs alone because it may crash the process). Since the process has
   * survived, the message is no longer suspected, unless the attempt was interrupted.
   */
  end(offset: number, isInterrupted: boolean): void {
    this.#running = null;
    if (isInterrupted) return;
    this.#byOffset.delete(offset);
    this.#suspectsLeft = Math.max(0, this.#suspectsLeft - 1);
    this.#position = Math.max(this.#position, offset + 1);
  }

  /** Returns the counts for the next commit, or `null` if there are none. */
  toCommit(): Crashes | null {
    const { isActive, handling, fetching } = this.#partition;
    for (const offset of this.#byOffset.keys()) if (offset < handling.handledTo) this.#byOffset.delete(offset);
    const counts = new Map(this.#byOffset);
    if (this.#running !== null && isActive) counts.set(this.#running, this.crashesOf(this.#running) + 1);
    const wasCaughtUp = fetching.firstReadableTo >= 0 && fetching.firstReadableTo <= handling.handledTo;
    const starts = !isActive || wasCaughtUp || handling.passedTo > this.#position ? 0 : this.#starts;
    const byOffset = new Map([...counts].filter(([offset]) => offset >= handling.handledTo));
    return starts === 0 && byOffset.size === 0 ? null : { starts, byOffset };
  }

  noteCommitted(crashes: Crashes | null): void {
    this.#committed = crashes;
  }
}

const textOf = (crashes: Crashes | null): string =>
  crashes === null ? '' : `${crashes.starts} ${[...crashes.byOffset]}`;
