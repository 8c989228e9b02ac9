import type { Fields } from '@sendonce/kafka-protocol';
import type { TransactionOutcome } from '../errors.ts';
import { asError } from '../errors.ts';
import type { TransactionInfo } from '../hooks/hooks.ts';
import type { Partition } from '../partition/partition.ts';
import { ConsumedPositions } from './consumed-offsets.ts';
import type { CoordinatedSession } from './coordinated-session.ts';
import {
  addOffsetsRequest,
  addPartitionsRequest,
  type CoordinatorRequest,
  txnOffsetCommitRequest,
} from './requests.ts';

/** Callbacks from a transaction to its manager. */
export interface TransactionEvents {
  /** The partitions were added to the transaction, so their batches may be sent. */
  joined(partitions: readonly Partition[]): void;
  /** It can't be committed any more. */
  markAbortOnly(error: Error): void;
}

/** One transaction: which partitions and groups belong to it. */
export class OpenTransaction {
  readonly consumed = new ConsumedPositions();
  /** The coordinator may know of it: it has to be ended there. */
  isKnown = false;
  /** It was ended without its work, which may continue unaware. */
  isCutOff = false;
  /** `null` while it is not over. */
  outcome: TransactionOutcome | null = null;
  /** What hooks see of it. */
  readonly view: TransactionInfo;
  /** Set once it is being aborted, by whomever. */
  abortion: Promise<void> | null = null;
  /** When its time is over. */
  readonly untilMs: number;
  /** Resolves when no offset commit of this transaction is in flight. */
  offsetCommitsDone: Promise<void> = Promise.resolve();
  readonly #session: CoordinatedSession;
  readonly #events: TransactionEvents;
  readonly #members = new Set<Partition>();
  /** Partitions that wait for AddPartitionsToTxn. */
  readonly #pendingPartitions = new Set<Partition>();
  #isAdding = false;
  readonly #abortOnly = new AbortController();
  readonly #cut = Promise.withResolvers<never>();

  constructor(session: CoordinatedSession, events: TransactionEvents, view: TransactionInfo, untilMs: number) {
    this.view = view;
    this.#session = session;
    this.#events = events;
    this.untilMs = untilMs;
    this.#cut.promise.catch(() => {});
  }

  /** Ends when it can't be committed any more. */
  get signal(): AbortSignal {
    return this.#abortOnly.signal;
  }

  /** Rejects when nobody waits for the work any more. */
  get cut(): Promise<never> {
    return this.#cut.promise;
  }

  markAbortOnly(error: Error): void {
    this.#abortOnly.abort(error);
  }

  cutOff(error: Error): void {
    this.isCutOff = true;
    this.#cut.reject(error);
  }

  // See rule X4 (both versions of the transaction protocol).
  /**
   * Whether the partition's batches may be sent. In version 2 its leader adds it to the transaction; in version 1 the client does.
   */
  admits(partition: Partition): boolean {
    if (this.#members.has(partition)) return true;
    this.isKnown = true;
    if (this.#session.requestFields.version === 2) {
      this.#join(partition);
      return true;
    }
    this.#pendingPartitions.add(partition);
    if (!this.#isAdding)
      this.#addPendingPartitions().catch((cause: unknown) => this.#events.markAbortOnly(asError(cause)));
    return false;
  }

  #join(partition: Partition): void {
    this.#members.add(partition);
    partition.joinTransaction(this.#session.identity.current);
  }

  /** Sends one AddPartitionsToTxn at a time, for all partitions pending by then. */
  async #addPendingPartitions(): Promise<void> {
    const { identity, transactionalId } = this.#session;
    this.#isAdding = true;
    // More partitions may be added in the sender's same `runOnce`.
    await null;
    while (this.#pendingPartitions.size > 0) {
      const partitions = [...this.#pendingPartitions];
      this.#pendingPartitions.clear();
      const positions = partitions.map(({ topic, index }) => ({ topic: topic.name, partition: index }));
      if (!(await this.#request(addPartitionsRequest(transactionalId, identity.current, positions)))) return;
      // It may have become abort-only since the response was checked; then nothing more is sent.
      if (this.signal.aborted) return;
      for (const partition of partitions) this.#join(partition);
      this.#events.joined(partitions);
    }
    this.#isAdding = false;
  }

  // See rule X7 (offsets commit in the transaction).
  /** What was consumed is committed with the rest, or not at all. */
  addConsumed(): Promise<void> {
    this.offsetCommitsDone = this.#addConsumed();
    return this.offsetCommitsDone;
  }

  async #addConsumed(): Promise<void> {
    const { identity, requestFields, transactionalId } = this.#session;
    for (const consumed of this.consumed.take()) {
      this.isKnown = true;
      const { groupId } = consumed.group;
      const isAdded =
        requestFields.version === 2 ||
        (await this.#request(addOffsetsRequest(transactionalId, identity.current, groupId)));
      if (!isAdded || !(await this.#request(txnOffsetCommitRequest(requestFields, identity.current, consumed)))) return;
    }
  }

  /** False if the request failed or the transaction became abort-only meanwhile. Never rejects. */
  async #request<Q extends Fields, R extends Fields>(request: CoordinatorRequest<Q, R>): Promise<boolean> {
    try {
      const response = await this.#session.request(request, this.untilMs, this.signal);
      if (this.signal.aborted) return false;
      if (response.action === 'done') return true;
      this.#events.markAbortOnly(response.error);
    } catch {
      // The signal's reason: it is already abort-only.
    }
    return false;
  }
}
