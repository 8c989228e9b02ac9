import type { Fields } from '@sendonce/kafka-protocol';
import type { ProducerIdentity, ProduceTransaction } from '@sendonce/kafka-protocol/transport';
import { ProtocolError } from '@sendonce/kafka-protocol/transport';
import type { ProducerIdRequest } from '../hooks/hooks.ts';
import type { Observer } from '../observe/observer.ts';
import type { ResolvedOptions } from '../options.ts';
import type { CoordinatorResult, Coordinators } from './coordinators.ts';
import { MarkerWait } from './marker-wait.ts';
import {
  apiVersionsRequest,
  type CoordinatorRequest,
  describeTransactionsRequest,
  endTxnRequest,
  initProducerIdRequest,
  transactionVersionIn,
  verifiesBatches,
} from './requests.ts';
import { type DescribedId, hasSuccessor, type OwnEpoch, successorActivity } from './successor.ts';
import { fencedError, isFence, isNothingOpen, isTimeoutRefused, noIdentityError } from './transaction-failures.ts';
import { TransactionalIdentity } from './transactional-identity.ts';

/**
 * - `done`: it ended as requested.
 * - `abort`: it cannot commit, and is still open.
 * - `gone`: the coordinator had already ended it, or never knew it. `isUnsure`: possibly through a request that got no response.
 * - `late`: no final response arrived before the deadline.
 */
export type End =
  | { readonly do: 'done' }
  | { readonly do: 'abort'; readonly error: Error }
  | { readonly do: 'late'; readonly error: Error }
  | Gone;

export interface Gone {
  readonly do: 'gone';
  readonly error: Error;
  readonly isUnsure: boolean;
}

/**
 * A coordinator expires a transactional ID after `transactional.id.expiration.ms` (seven days by default). It checks once an
 * hour, so an ID used within the last hour is still known.
 */
const surelyKnownForMs = 3_600_000;

// See rule X4 (both versions of the transaction protocol).
/** The producer's session with its transaction coordinator: producer ID, epoch and transaction protocol version. */
export class CoordinatedSession {
  readonly identity = new TransactionalIdentity();
  readonly transactionalId: string;
  requestFields: ProduceTransaction;
  /** The transaction timeout that the coordinator granted with the current epoch. */
  timeoutMs: number;
  /** Whether the brokers refuse a batch that arrives after its transaction has ended. */
  refusesLateBatches = false;
  readonly #options: ResolvedOptions;
  readonly #coordinators: Coordinators;
  readonly #observer: Observer;
  readonly #lifetime: AbortSignal;
  readonly #markers: MarkerWait;
  #versionCheckedAtMs = Number.NEGATIVE_INFINITY;
  /** When the coordinator last updated the transactional ID's state. */
  #usedAtMs = Number.NEGATIVE_INFINITY;
  /** The error with which EndTxn refused the current epoch, if it did. */
  #fence: Error | null = null;
  #hasSeenSuccessor = false;

  constructor(
    transactionalId: string,
    options: ResolvedOptions,
    coordinators: Coordinators,
    observer: Observer,
    lifetime: AbortSignal,
  ) {
    this.transactionalId = transactionalId;
    this.requestFields = { transactionalId, version: 1 };
    this.timeoutMs = options.transactionTimeoutMs;
    this.#options = options;
    this.#coordinators = coordinators;
    this.#observer = observer;
    this.#lifetime = lifetime;
    this.#markers = new MarkerWait(options.runtime, async () => (await this.#describe())?.transactionState ?? null);
  }

  request<Q extends Fields, R extends Fields>(
    request: CoordinatorRequest<Q, R>,
    untilMs: number,
    signal = this.#lifetime,
  ): Promise<CoordinatorResult<R>> {
    return this.#coordinators.request(request, untilMs, signal);
  }

  /**
   * Obtains the first epoch, which fences the previous producer and aborts its open transaction.
   * @throws {ConfigError | TransactionError | SendonceError}
   */
  async first(maxBlockMs: number, signal: AbortSignal): Promise<void> {
    const untilMs = this.#now() + maxBlockMs;
    await this.#learnVersion(untilMs, signal);
    await this.#takeEpoch('start', null, untilMs, signal);
  }

  /** What a transaction needs before it begins. It sends nothing, unless the previous one has just ended or the session is outdated. */
  async prepare(untilMs: number): Promise<void> {
    if (this.#now() - this.#versionCheckedAtMs >= this.#options.metadataMaxAgeMs) await this.#learnVersion(untilMs);
    // Only InitProducerId can change the transaction timeout.
    if (this.#coordinators.timeout.wantedMs !== this.timeoutMs) this.identity.epochBumpRequired = true;
    if (this.identity.epochBumpRequired || this.#now() - this.#usedAtMs >= surelyKnownForMs) await this.renew(untilMs);
    else await this.#markers.wait();
  }

  /** Measures a produce request, whose response time counts towards the transaction timeout. */
  measure(response: Promise<unknown>): void {
    this.#coordinators.timeout.measure(response);
  }

  /** The cluster was replaced, perhaps by one with another protocol version. */
  clusterChanged(): void {
    this.#versionCheckedAtMs = Number.NEGATIVE_INFINITY;
  }

  // See rule X5 (telling a timeout from fencing).
  /** Bumps the epoch. This is the only place that detects a newer producer with the same transactional ID. */
  async renew(untilMs: number): Promise<void> {
    const startedAtMs = this.#now();
    if (this.#fence !== null) await this.#yieldToSuccessor(this.#fence, untilMs);
    // On slow brokers, the check must not use up the time for the request.
    await this.#takeEpoch('new-epoch', this.identity.current, untilMs + (this.#now() - startedAtMs));
  }

  /**
   * Whether the coordinator bumped the epoch without granting it to another producer. Assumed true if it cannot say. Never rejects.
   */
  async isVacant(): Promise<boolean> {
    if (this.#hasSeenSuccessor) return false;
    const described = await this.#describe();
    return described === null || !hasSuccessor(this.#ownEpoch(), described);
  }

  /**
   * Resolves unless a request for the next epoch could abort a successor's transaction; see `successor.ts`.
   * @throws {TransactionError}
   */
  async #yieldToSuccessor(fence: Error, untilMs: number): Promise<void> {
    let first: DescribedId | null = null;
    for (let attempts = 1; ; attempts++) {
      const latest = await this.#describe();
      if (latest === null) return;
      first ??= latest;
      const activity = successorActivity(this.#ownEpoch(), latest, first);
      if (activity === 'none') return;
      if (activity === 'active') {
        this.#hasSeenSuccessor = true;
        throw fencedError(this.transactionalId, this.identity.current, fence);
      }
      if (!(await this.#coordinators.backOff(attempts, untilMs, this.#lifetime)))
        throw noIdentityError(this.transactionalId, this.#options, { action: 'late', error: fence });
    }
  }

  /** Returns `null` if the coordinator does not answer, as before Kafka 3.0. */
  async #describe(): Promise<DescribedId | null> {
    const untilMs = this.#now() + this.#options.requestTimeoutMs;
    const response = await this.request(describeTransactionsRequest(this.transactionalId), untilMs).catch(() => null);
    return response?.action === 'done' ? (response.body.transactionStates[0] ?? null) : null;
  }

  #ownEpoch(): OwnEpoch {
    const { undecided } = this.#coordinators;
    return {
      ...this.identity.current,
      mayHaveTimedOut: this.#now() - this.#usedAtMs >= this.timeoutMs,
      mayHaveRenewed: undecided.has('identity'),
      mayHaveCommitted: this.requestFields.version === 2 && undecided.has('commit'),
    };
  }

  // See rule X2 (a commit is never replaced by an abort).
  /** Sends EndTxn, or retries an unconfirmed one. */
  async end(how: 'commit' | 'abort', untilMs: number, minAttempts = 0): Promise<End> {
    const { identity, requestFields } = this;
    const { undecided } = this.#coordinators;
    const request = endTxnRequest(requestFields, identity.current, how);
    const sentAtMs = this.#now();
    const response = await this.#coordinators.request(request, untilMs, this.#lifetime, minAttempts);
    if (response.action === 'done') {
      this.#usedAtMs = this.#now();
      this.#markers.ended(this.#usedAtMs - sentAtMs);
      if (requestFields.version === 2) this.#take(response.body);
      // Under the same epoch, a request that got no response could still affect the next transaction, or even end it.
      else if (undecided.size > 0) identity.epochBumpRequired = true;
      return { do: 'done' };
    }
    const { error, action } = response;
    // A commit that got no response may still take effect until the epoch ends.
    const isUnsure = undecided.has(how) && !isNothingOpen(error);
    if (action === 'late') return { do: 'late', error };
    if (action === 'abort' && !isUnsure) return { do: 'abort', error };
    identity.epochBumpRequired = true;
    if (isFence(error)) this.#fence = error;
    return { do: 'gone', error, isUnsure };
  }

  #take(response: { readonly producerId: bigint; readonly producerEpoch: number }): void {
    this.identity.take({ producerId: response.producerId, epoch: response.producerEpoch });
    this.#coordinators.undecided.clear();
    this.#fence = null;
  }

  async #learnVersion(untilMs: number, signal = this.#lifetime): Promise<void> {
    const response = await this.#coordinators.request(apiVersionsRequest, untilMs, signal, this.#options.minAttempts);
    // A broker too old to report features uses version 1.
    const isOld = response.action !== 'done' && response.error instanceof ProtocolError;
    if (response.action !== 'done' && !isOld) throw noIdentityError(this.transactionalId, this.#options, response);
    const version = response.action === 'done' ? transactionVersionIn(response.body) : 1;
    this.refusesLateBatches = version === 2 || (response.action === 'done' && verifiesBatches(response.body));
    this.#versionCheckedAtMs = this.#now();
    if (version === this.requestFields.version) return;
    this.requestFields = { transactionalId: this.transactionalId, version };
    // One epoch must not mix the two protocol versions.
    this.identity.epochBumpRequired = true;
  }

  async #takeEpoch(
    reason: ProducerIdRequest['reason'],
    present: ProducerIdentity | null,
    untilMs: number,
    signal = this.#lifetime,
    changesTimeout = this.#coordinators.timeout.wantedMs !== this.timeoutMs,
  ): Promise<void> {
    const { transactionalId } = this;
    const { runtime, minAttempts } = this.#options;
    const { timeout } = this.#coordinators;
    const timeoutMs = timeout.wantedMs;
    const request = this.#observer.producerIdRequested(reason, runtime.monotonicMs());
    const response = await this.#coordinators.request(
      initProducerIdRequest(transactionalId, timeoutMs, present),
      untilMs,
      signal,
      // The time that it takes to change the timeout must not make a transaction fail that could have begun without the change.
      Math.max(minAttempts, changesTimeout ? 1 : 0),
    );
    const isDone = response.action === 'done';
    if (isDone) {
      this.#usedAtMs = this.#now();
      this.timeoutMs = timeoutMs;
      this.#take(response.body);
    }
    this.#observer.producerIdResponded(request, {
      endedAtMs: runtime.monotonicMs(),
      identity: isDone ? this.identity.current : null,
      error: isDone ? null : response.error,
    });
    if (isDone) return;
    if (isTimeoutRefused(response.error) && timeout.refused(timeoutMs))
      return this.#takeEpoch(reason, present, untilMs, signal, true);
    if (present !== null && isFence(response.error)) throw fencedError(transactionalId, present, response.error);
    throw noIdentityError(transactionalId, this.#options, response);
  }

  #now(): number {
    return this.#options.runtime.monotonicMs();
  }
}
