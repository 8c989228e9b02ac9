import { type Runtime, SendonceError } from '@sendonce/producer-core/transport';
import type { Leader } from '../cluster/cluster-view.ts';
import type { GroupMetadata } from '../model/handler.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { nameOf, type TopicPartition } from '../model/topic-partition.ts';
import { Alarm } from '../time/alarm.ts';
import { encodeMetadata } from './commit-metadata.ts';
import type { FetchedBatch } from './fetched-batch.ts';
import { LeaderEpochs, type Position } from './leader-epochs.ts';
import type { Reading } from './reading.ts';
import { untilDueMs } from './until-due.ts';

/**
 * - `starting`: where to begin is not known yet.
 * - `running`: messages are fetched and handled.
 * - `ending`: it is given up; a handler that runs may end, and no other begins.
 * - `gone`: nothing of it may be committed any more.
 */
export type PartitionState = 'starting' | 'running' | 'ending' | 'gone';

const transitions: Readonly<Record<PartitionState, readonly PartitionState[]>> = {
  starting: ['running', 'ending', 'gone'],
  running: ['starting', 'ending', 'gone'],
  ending: ['gone'],
  gone: [],
};

/** A partition that this member has: how far it is fetched, handled and committed. Offsets are numbers inside: 2^53 are enough. */
export class Partition implements TopicPartition {
  readonly topic: string;
  readonly partition: number;
  readonly name: string;
  /** Kafka's id of the topic that its offsets belong to, where there are ids: a topic that was made again has another. */
  topicId: string | undefined;
  /** Rings when its worker should look again. */
  readonly alarm: Alarm;
  readonly #runtime: Runtime;
  readonly #onChange: () => void;
  readonly #end = new AbortController();
  #group: GroupMetadata;
  #state: PartitionState = 'starting';
  #isPaused = false;
  #isHeld = false;
  #batches: FetchedBatch[] = [];
  #bufferedBytes = 0;
  #changes = 0;
  #interruptions = 0;
  #readTo = -1;
  #isOfNewTopic = false;
  #fetchOffset = -1;
  #handledTo = -1;
  #delayMs = 0;
  #triesBefore = 0;
  #lastHandled: ConsumerMessage | null = null;
  /** Messages are with the application. */
  isBusy = false;
  /** Whether the application commits its offsets in transactions; `null` until messages of it were handled. */
  isInTransactions: boolean | null = null;
  /** False where several of its messages are handled at once: then none of them can say that all before it are done. */
  isInOrder = true;
  /** The consumer itself commits an offset of it. */
  isCommitting = false;
  /** The broker that was asked for it and has not answered yet. */
  inFlightBroker: number | null = null;
  /** When it last got records, among the partitions of this member. */
  filledAt = 0;
  /** What the group has committed, as far as this member knows; -1: nothing. */
  committedTo = -1;
  /** End of what a consumer may read, as the last answer said; -1: nobody said. */
  readableTo = -1;
  logStartOffset = -1;
  /** Where a deduplicator commits offsets; another one each time that it begins or is set elsewhere. */
  reading: Reading | null = null;
  /** How many partitions its topic had when the group started on it. Every commit passes it on. */
  initialCount: number | null = null;
  epochs = new LeaderEpochs(-1);
  /** The leader whose log is known to contain the fetch position. Fetches name its epoch, so that no later leader serves them. */
  validatedBy: Leader | null = null;
  /** While it is starting: from where the leader's log differs from what was consumed. */
  truncatedAt: Position | null = null;

  /** `onChange`: others may have something to do for it now: find out where it begins, fetch, commit. */
  constructor({ topic, partition }: TopicPartition, group: GroupMetadata, runtime: Runtime, onChange: () => void) {
    this.topic = topic;
    this.partition = partition;
    this.name = nameOf(this);
    this.#group = group;
    this.alarm = new Alarm(runtime);
    this.#runtime = runtime;
    this.#onChange = onChange;
  }

  get state(): PartitionState {
    return this.#state;
  }

  /** Who had it when the group last said so. One that was lost keeps what it had, and whoever commits with that is refused. */
  get group(): GroupMetadata {
    const { initialCount } = this;
    if (initialCount === null) return this.#group;
    return { ...this.#group, offsetMetadata: encodeMetadata({ reading: null, initialCount }) };
  }

  set group(group: GroupMetadata) {
    this.#group = group;
  }

  /** Tells handlers that the partition is given up. */
  get signal(): AbortSignal {
    return this.#end.signal;
  }

  /** By the application, or since it isn't sure that the partition is still this member's. */
  get isPaused(): boolean {
    return this.#isPaused || this.#isHeld;
  }

  /** Grows whenever its worker should look before it handles the next message. */
  get changes(): number {
    return this.#changes;
  }

  /** Grows whenever messages that were taken are not to be handled any more: it was set elsewhere, or given up. */
  get interruptions(): number {
    return this.#interruptions;
  }

  /** What its group committed is about a topic that is gone. */
  get isOfNewTopic(): boolean {
    return this.#isOfNewTopic;
  }

  /**
   * Whether messages that were taken at these `interruptions` still say how far it is handled: also those that end when it is given up, and none
   * from before it was set elsewhere.
   */
  isCountedBy(interruptions: number): boolean {
    return this.#interruptions === interruptions + (this.#state === 'ending' ? 1 : 0);
  }

  get isWorkedOn(): boolean {
    return this.#state === 'starting' || this.#state === 'running';
  }

  /** Messages of it are with the application, or could be. */
  get hasWork(): boolean {
    if (this.#state === 'starting') return false;
    return this.#readTo > this.handledTo || (this.#bufferedBytes > 0 && !this.isWaiting);
  }

  get bufferedBytes(): number {
    return this.#bufferedBytes;
  }

  /** Messages before that were read, or lie before its beginning. */
  get readTo(): number {
    return this.#readTo;
  }

  /** Offset from which is fetched next. */
  get fetchOffset(): number {
    return this.#fetchOffset;
  }

  /** Offset after the last message whose outcome is known, and that of all before it: what may be committed (rule H2). */
  get handledTo(): number {
    if (this.#lastHandled !== null) this.handled(Number(this.#lastHandled.offset) + 1);
    return this.#handledTo;
  }

  /**
   * Whether there is something to commit. Where it began is, too: a member that begins at the end and dies before its first message would
   * otherwise begin at a later end. Not while a transaction may commit more: written after it, an older offset would turn the group back.
   */
  get isDirty(): boolean {
    return this.isCommittable && this.handledTo !== this.committedTo;
  }

  get isCommittable(): boolean {
    if (this.#state === 'gone' || (this.isBusy && this.isInTransactions)) return false;
    // -1: the group is to say how far it is. Committed, it would make the group forget its place.
    return this.handledTo >= 0;
  }

  /** A transaction from before it was set elsewhere may have committed its own offset since: whatever was committed is to be written again. */
  commitAgain(): void {
    if (this.#state === 'gone') return;
    this.committedTo = -1;
    this.#onChange();
  }

  /** Whether messages have to wait for a commit, for the same reason. */
  get isHeldByCommit(): boolean {
    return this.isCommitting && this.isInTransactions !== false;
  }

  // ---- its life

  /** Begins at `offset`, or goes on there. */
  startAt(offset: number, leaderEpoch: number): void {
    this.#become('running');
    this.epochs = new LeaderEpochs(leaderEpoch);
    this.validatedBy = null;
    this.truncatedAt = null;
    this.#readTo = offset;
    this.#isOfNewTopic = false;
    this.#fetchOffset = offset;
    this.handled(offset);
    this.#interrupt();
  }

  /** Where to go on has to be found out. What was fetched and not handled is forgotten. */
  restart(): void {
    if (this.#state === 'starting') return;
    this.#become('starting');
    this.#interrupt();
  }

  /** Its topic was deleted and made again: nothing that is known of it holds. */
  startOver(topicId: string): void {
    this.topicId = topicId;
    this.reading = null;
    if (this.initialCount !== null) this.initialCount = 0;
    this.handled(-1);
    this.#isOfNewTopic = true;
    if (this.#state === 'starting') this.#interrupt();
    else this.restart();
  }

  /** It isn't known how far a transaction brought the group: the group is asked, by the next owner where the partition is given up. */
  resetToCommitted(): void {
    this.handled(-1);
    if (this.#state === 'running') this.restart();
  }

  pause(): void {
    this.#isPaused = true;
    this.#change();
  }

  resume(): void {
    this.#isPaused = false;
    this.#change();
  }

  /** The group may have given it to another member: no other message is begun until the group has said. */
  hold(): void {
    this.#isHeld = true;
    this.#change();
  }

  releaseHold(): void {
    if (!this.#isHeld) return;
    this.#isHeld = false;
    this.#change();
  }

  /** Handlers hear it, and may end. */
  end(): void {
    if (!this.isWorkedOn) return;
    this.#become('ending');
    this.#interrupt();
    this.#end.abort(new SendonceError(`${this.name} is given up.`, { code: 'PARTITION_REVOKED' }));
  }

  /** Nothing of it counts any more. */
  leave(): void {
    this.end();
    if (this.#state === 'ending') this.#become('gone');
  }

  // ---- its messages

  /** Takes what was fetched from `fetchOffset` on. */
  add(batches: readonly FetchedBatch[]): void {
    for (const batch of batches) {
      this.#batches.push(batch);
      this.#bufferedBytes += batch.bytes.length;
      this.#fetchOffset = batch.nextOffset;
      this.epochs.add(batch.baseOffset, batch.leaderEpoch);
    }
    if (batches.length > 0) this.alarm.ring();
  }

  /** It is of a delay topic: its messages have been tried that often, and are tried again when they have lain there for `delayMs`. */
  delay(delayMs: number, triesBefore: number): void {
    this.#delayMs = delayMs;
    this.#triesBefore = triesBefore;
  }

  /** How often each of its messages was tried before it came here. */
  get triesBefore(): number {
    return this.#triesBefore;
  }

  /** How long until its next batch may be handled; infinite where something else has to happen first. */
  get dueInMs(): number {
    const [batch] = this.#batches;
    if (this.isPaused || batch === undefined) return Number.POSITIVE_INFINITY;
    return this.#delayMs === 0 ? 0 : untilDueMs(batch, this.#delayMs, this.#runtime.wallClockMs());
  }

  get isWaiting(): boolean {
    const { dueInMs } = this;
    return !this.isBusy && dueInMs > 0 && dueInMs < Number.POSITIVE_INFINITY;
  }

  /** The next batch to be handled, if there is one and it may be. */
  get next(): FetchedBatch | undefined {
    return this.dueInMs > 0 ? undefined : this.#batches[0];
  }

  /** `next` is in other hands now. */
  dropNext(): void {
    this.#bufferedBytes -= this.#batches.shift()?.bytes.length ?? 0;
  }

  /** Messages before `offset` are in other hands now. */
  read(offset: number): void {
    this.#readTo = offset;
  }

  /** What was taken can't be read: it is fetched again, for it may have been damaged on its way. */
  refetch(offset: number): void {
    this.#forget();
    this.#fetchOffset = offset;
  }

  /** Everything before `offset` has its outcome. */
  handled(offset: number): void {
    this.#handledTo = offset;
    this.#lastHandled = null;
  }

  /** As {@link handled}, once a message: what that means for offsets is worked out when somebody asks. */
  handledMessage(message: ConsumerMessage): void {
    this.#lastHandled = message;
  }

  #forget(): void {
    this.#batches = [];
    this.#bufferedBytes = 0;
  }

  #interrupt(): void {
    this.#forget();
    this.#interruptions++;
    this.#change();
  }

  #change(): void {
    this.#changes++;
    this.alarm.ring();
    this.#onChange();
  }

  #become(next: PartitionState): void {
    if (!transitions[this.#state].includes(next))
      throw new Error(`${this.name} can't become ${next}: it is ${this.#state}.`);
    this.#state = next;
  }
}
