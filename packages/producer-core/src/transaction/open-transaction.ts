import type { Fields } from '@sendonce/kafka-protocol';
import type { TransactionOutcome } from '../errors.ts';
import type { TransactionInfo } from '../hooks/hooks.ts';
import type { Partition } from '../partition/partition.ts';
import { ConsumedPositions } from './consumed-offsets.ts';
import type { CoordinatedSession } from './coordinated-session.ts';
import { groupQuestion, offsetsQuestion, partitionsQuestion, type Question } from './questions.ts';

/** What a transaction has to say to whoever drives it. */
export interface TransactionEvents {
  /** Their batches may leave now. */
  joined(partitions: readonly Partition[]): void;
  /** It can't be committed any more. */
  spoil(error: Error): void;
}

/** One transaction: which partitions and groups belong to it. */
export class OpenTransaction {
  readonly consumed = new ConsumedPositions();
  /** The coordinator may know of it: it has to be ended there. */
  isKnown = false;
  /** It was ended without its work, which may go on and not know. */
  isCutOff = false;
  /** `null` while it is not over. */
  outcome: TransactionOutcome | null = null;
  /** What hooks see of it. */
  readonly view: TransactionInfo;
  /** Set once it is being aborted, by whomever. */
  abortion: Promise<void> | null = null;
  /** When its time is over. */
  readonly untilMs: number;
  /** Resolves when no group's coordinator owes an answer to it. */
  consumedAnswered: Promise<void> = Promise.resolve();
  readonly #session: CoordinatedSession;
  readonly #events: TransactionEvents;
  readonly #members = new Set<Partition>();
  /** Those that the coordinator has to add first. */
  readonly #applicants = new Set<Partition>();
  #isAdding = false;
  readonly #spoiling = new AbortController();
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
    return this.#spoiling.signal;
  }

  /** Rejects when nobody waits for the work any more. */
  get cut(): Promise<never> {
    return this.#cut.promise;
  }

  spoil(error: Error): void {
    this.#spoiling.abort(error);
  }

  cutOff(error: Error): void {
    this.isCutOff = true;
    this.#cut.reject(error);
  }

  /** Whether the partition's batches may leave. In version 2 its leader tells the coordinator; before, we do (X4). */
  admits(partition: Partition): boolean {
    if (this.#members.has(partition)) return true;
    this.isKnown = true;
    if (this.#session.requestFields.version === 2) {
      this.#join(partition);
      return true;
    }
    this.#applicants.add(partition);
    if (!this.#isAdding) this.#addApplicants();
    return false;
  }

  #join(partition: Partition): void {
    this.#members.add(partition);
    partition.joinTransaction(this.#session.identity.current);
  }

  /** One request at a time, with all that have applied by then. */
  async #addApplicants(): Promise<void> {
    const { identity, transactionalId } = this.#session;
    this.#isAdding = true;
    // More may apply in the same pass.
    await null;
    while (this.#applicants.size > 0) {
      const partitions = [...this.#applicants];
      this.#applicants.clear();
      const places = partitions.map(({ topic, index }) => ({ topic: topic.name, partition: index }));
      if (!(await this.#ask(partitionsQuestion(transactionalId, identity.current, places)))) return;
      // It may have been spoiled since the answer was looked at, and its partitions stopped: nothing of it leaves any more.
      if (this.signal.aborted) return;
      for (const partition of partitions) this.#join(partition);
      this.#events.joined(partitions);
    }
    this.#isAdding = false;
  }

  /** What was consumed is committed with the rest, or not at all (X7). */
  addConsumed(): Promise<void> {
    this.consumedAnswered = this.#addConsumed();
    return this.consumedAnswered;
  }

  async #addConsumed(): Promise<void> {
    const { identity, requestFields, transactionalId } = this.#session;
    for (const consumed of this.consumed.take()) {
      this.isKnown = true;
      const { groupId } = consumed.group;
      const isAdded =
        requestFields.version === 2 || (await this.#ask(groupQuestion(transactionalId, identity.current, groupId)));
      if (!isAdded || !(await this.#ask(offsetsQuestion(requestFields, identity.current, consumed)))) return;
    }
  }

  /** False when the answer was no, or the transaction was spoiled meanwhile. Never rejects. */
  async #ask<Q extends Fields, R extends Fields>(question: Question<Q, R>): Promise<boolean> {
    try {
      const answer = await this.#session.ask(question, this.untilMs, this.signal);
      if (this.signal.aborted) return false;
      if (answer.verdict === 'done') return true;
      this.#events.spoil(answer.error);
    } catch {
      // The signal's reason: it is spoiled already.
    }
    return false;
  }
}
