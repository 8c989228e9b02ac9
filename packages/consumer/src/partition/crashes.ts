/**
 * Finds a message that kills its process, and so never reports a failure.
 *
 * 1. The commit that every owner makes at its start also counts the starts at that position. Progress or an orderly revocation resets the count.
 * 2. After two starts that ended in neither, the next messages are *suspects*. Each runs alone in the process, between a commit that counts a
 *    crash for it and one that takes the count back.
 * 3. A message with three such crashes has failed, and goes to the failure policy with that many attempts.
 *
 * So a healthy consumer makes no further commit, and a message is blamed only for crashes during which nothing else had started.
 */
import { extensionIn } from './metadata-extension.ts';

/** What a commit says about crashes. */
export interface Crashes {
  /** How many owners in a row have started at the position without advancing or ending in order. The running one counts. */
  readonly starts: number;
  /** By offset, how often a process has ended while that message ran alone. A running one counts. */
  readonly byOffset: ReadonlyMap<number, number>;
}

const startsBeforeSuspicion = 2;
/** A deploy or a node's failure may hit a suspect once or twice. */
export const crashesBeforeFailure = 3;
/** If a start among the suspects has found no culprit, that comes later, so the next start has more. */
const suspectsGrowth = 4;
const maxSuspects = 100_000;
const maxOffsets = 10;

/** `null` unless the commit of this offset says something about crashes. */
export function crashesIn(metadata: string | null | undefined, committed: number): Crashes | null {
  const [starts, ...rest] = extensionIn(metadata, committed).crashes ?? [];
  if (starts === undefined) return null;
  const byOffset = new Map<number, number>();
  for (let at = 0; at + 1 < rest.length; at += 2) byOffset.set(committed + rest[at]!, rest[at + 1]!);
  return { starts, byOffset };
}

/** What the count needs to know of its partition. */
interface Owner {
  readonly isActive: boolean;
  readonly handling: { readonly handledTo: number; readonly passedTo: number; readonly readTo: number };
  readonly fetching: { readonly firstReadableTo: number };
}

/** One owner's count for a partition. */
export class CrashCount {
  readonly #partition: Owner;
  readonly #byOffset: Map<number, number>;
  /** The messages whose crashes have been reported as a failure. */
  readonly #reported = new Set<number>();
  readonly #starts: number;
  /** A position beyond this is progress. */
  #position = Number.POSITIVE_INFINITY;
  #suspectsLeft: number;
  #running: number | null = null;
  #hasDelivered = false;
  #committed: readonly number[] | null = null;

  /** `inFlightMax` is how many messages the partition may have started beyond its position. */
  constructor(partition: Owner, before: Crashes | null, inFlightMax: number) {
    const starts = before?.starts ?? 0;
    this.#partition = partition;
    this.#byOffset = new Map(before?.byOffset);
    this.#starts = this.#byOffset.size > 0 ? Math.max(starts, startsBeforeSuspicion) : starts + 1;
    const rounds = starts - startsBeforeSuspicion;
    this.#suspectsLeft = rounds < 0 ? 0 : Math.min(inFlightMax * suspectsGrowth ** rounds, maxSuspects);
  }

  /** Whether any message may be a suspect. It is asked for each attempt. */
  get hasSuspects(): boolean {
    return this.#suspectsLeft > 0 || this.#byOffset.size > 0;
  }

  /** Whether the next message to be read must be delivered by itself. */
  get isNextSuspect(): boolean {
    const { readTo } = this.#partition.handling;
    return this.hasSuspects && (this.#isAmongSuspects(readTo) || [...this.#byOffset.keys()].some((at) => at >= readTo));
  }

  /** Whether the count needs a commit of its own. One that has merely lapsed goes with the next commit. */
  get isDirty(): boolean {
    const committed = this.#committed;
    if (!this.#hasDelivered || committed === null) return this.#hasDelivered;
    const isUrgent = !this.#partition.isActive || this.#running !== null || committed.length > 1;
    return isUrgent && String(committed) !== String(this.encode() ?? []);
  }

  /** Only the first start sets the position. After a seek or a rewind, any position counts as progress. */
  noteStart(position: number): void {
    this.#position = this.#position === Number.POSITIVE_INFINITY ? position : -1;
  }

  isSuspect(offset: number): boolean {
    return this.#byOffset.has(offset) || this.#isAmongSuspects(offset);
  }

  /** A message that was written after this owner's start has not killed an earlier one. */
  #isAmongSuspects(offset: number): boolean {
    return this.#suspectsLeft > 0 && offset < this.#partition.fetching.firstReadableTo;
  }

  crashesOf(offset: number): number {
    return this.#byOffset.get(offset) ?? 0;
  }

  /** Called before the first message. Returns whether the start still has to be committed. */
  noteDelivery(): boolean {
    if (this.#hasDelivered) return false;
    this.#hasDelivered = true;
    return this.#committed === null;
  }

  /** True once for a message that has crashed often enough. */
  takeFailure(offset: number): boolean {
    if (this.crashesOf(offset) < crashesBeforeFailure || this.#reported.has(offset)) return false;
    this.#reported.add(offset);
    this.#suspectsLeft = 0;
    return true;
  }

  begin(offset: number): void {
    this.#running = offset;
  }

  /** The suspect's attempt has ended. Unless it was interrupted, the process has survived the message. */
  end(offset: number, isInterrupted: boolean): void {
    this.#running = null;
    if (isInterrupted) return;
    this.#byOffset.delete(offset);
    this.#suspectsLeft = Math.max(0, this.#suspectsLeft - 1);
    this.#position = Math.max(this.#position, offset + 1);
  }

  /** The section to commit with the partition's offset, if any. */
  encode(): number[] | undefined {
    const { isActive, handling, fetching } = this.#partition;
    for (const offset of this.#byOffset.keys()) if (offset < handling.handledTo) this.#byOffset.delete(offset);
    const counts = new Map(this.#byOffset);
    if (this.#running !== null && isActive) counts.set(this.#running, this.crashesOf(this.#running) + 1);
    const wasCaughtUp = fetching.firstReadableTo >= 0 && fetching.firstReadableTo <= handling.handledTo;
    const starts = !isActive || wasCaughtUp || handling.passedTo > this.#position ? 0 : this.#starts;
    const entries = [...counts].filter(([offset]) => offset >= handling.handledTo).slice(-maxOffsets);
    if (starts === 0 && entries.length === 0) return undefined;
    return [starts, ...entries.flatMap(([offset, count]) => [offset - handling.handledTo, count])];
  }

  noteCommitted(section: readonly number[] | undefined): void {
    this.#committed = section ?? [];
  }
}
