import type { Api, Fields, Given, ValueOf, VersionRange } from '@sendonce/kafka-protocol';
import { findCoordinator, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { outsideCallers } from '#platform';
import { ProtocolError, type SendonceError, TransportError } from '../errors.ts';
import { describeAnswer } from '../protocol/reply-table.ts';
import type { Runtime } from '../runtime.ts';
import type { DeadlineQueue } from '../time/deadline-queue.ts';
import { pause } from '../time/pause.ts';
import { backoffMs, markersPauseMs, type RetryPolicyOptions } from '../time/retry-policy.ts';
import { type CoordinatorKey, lookUpCoordinator } from '../transport/coordinator-lookup.ts';
import type { ProtocolTransport } from '../transport/transport.ts';
import type { Question } from './questions.ts';
import { decidingCode, type Errand, type Verdict, verdictOn } from './verdicts.ts';

/** A producer's requests reach a coordinator in their order. */
const connection = 'transactions';

type Failure<V> = { readonly verdict: V; readonly error: SendonceError };
type Done<R extends Fields> = { readonly verdict: 'done'; readonly body: ValueOf<R> };
type Attempt<R extends Fields> = Done<R> | Failure<Exclude<Verdict, 'done'>>;

/** `late`: nothing final was answered in time. */
export type Answer<R extends Fields> = Done<R> | Failure<'abort' | 'renew' | 'refused' | 'late'>;

export interface CoordinatorOptions extends RetryPolicyOptions {
  readonly requestTimeoutMs: number;
  readonly runtime: Runtime;
}

/** Asks the brokers that coordinate transactions and groups, and asks again until an answer is final. */
export class Coordinators {
  /** What was asked for in a request that left, and no answer decided: it may be carried out, however late. */
  readonly undecided = new Set<Errand>();
  readonly #transport: ProtocolTransport;
  readonly #options: CoordinatorOptions;
  readonly #deadlines: DeadlineQueue;
  readonly #brokerIds = new Map<string, number>();

  constructor(transport: ProtocolTransport, options: CoordinatorOptions, deadlines: DeadlineQueue) {
    this.#transport = transport;
    this.#options = options;
    this.#deadlines = deadlines;
  }

  /** Rejects with the signal's reason, and for nothing else. */
  async ask<Q extends Fields, R extends Fields>(
    question: Question<Q, R>,
    untilMs: number,
    signal: AbortSignal,
  ): Promise<Answer<R>> {
    const { runtime } = this.#options;
    for (let failures = 1; ; failures++) {
      signal.throwIfAborted();
      const attempt = await this.#attempt(question, untilMs);
      switch (attempt.verdict) {
        case 'done':
        case 'abort':
        case 'renew':
        case 'refused':
          return attempt as Answer<R>;
        case 'elsewhere':
          if (question.to !== null) this.#brokerIds.delete(nameOf(question.to));
      }
      const pauseMs =
        attempt.verdict === 'soon' ? markersPauseMs : backoffMs(this.#options, failures, runtime.random());
      if (runtime.monotonicMs() + pauseMs >= untilMs) return { verdict: 'late', error: attempt.error };
      await pause(pauseMs, signal, runtime, this.#deadlines);
    }
  }

  async #attempt<Q extends Fields, R extends Fields>(
    { api, body, errand, errorCodes, to, versions }: Question<Q, R>,
    untilMs: number,
  ): Promise<Attempt<R>> {
    const { requestTimeoutMs, runtime } = this.#options;
    const timeoutMs = Math.min(requestTimeoutMs, Math.max(1, untilMs - runtime.monotonicMs()));
    let isAsked = false;
    try {
      const found = to === null ? anyBroker : await this.#find(to, timeoutMs);
      if (found.errorCode !== protocolErrorCodes.NONE) return judged(errand, found.errorCode, findCoordinator.name);
      isAsked = true;
      const answer = await this.#request(found.nodeId, api, body, { timeoutMs, versions });
      const errorCode = decidingCode(errand, errorCodes(answer));
      if (errorCode === protocolErrorCodes.NONE) return { verdict: 'done', body: answer };
      const answered = judged(errand, errorCode, api.name);
      // Who loses the coordinators' log while the commit is written there answers so, too, and a successor that has it carries it out.
      if (errand === 'commit' && ['again', 'elsewhere'].includes(answered.verdict)) this.undecided.add(errand);
      return answered;
    } catch (error) {
      if (error instanceof ProtocolError) return judged(errand, error.errorCode, api.name);
      const lost =
        error instanceof TransportError
          ? error
          : new TransportError('The transport failed.', { sent: 'maybe', cause: error });
      if (isAsked && lost.sent !== 'no') this.undecided.add(errand);
      return { verdict: 'elsewhere', error: lost };
    }
  }

  async #find(
    to: CoordinatorKey,
    timeoutMs: number,
  ): Promise<{ readonly errorCode: number; readonly nodeId: number | null }> {
    const name = nameOf(to);
    const known = this.#brokerIds.get(name);
    if (known !== undefined) return { errorCode: protocolErrorCodes.NONE, nodeId: known };
    const options = { timeoutMs, connection, versions: { min: 1, max: 6 } };
    const found = await outsideCallers(() => lookUpCoordinator(this.#transport, to, options));
    if (found.errorCode === protocolErrorCodes.NONE) this.#brokerIds.set(name, found.nodeId);
    return found;
  }

  async #request<Q extends Fields, R extends Fields>(
    brokerId: number | null,
    api: Api<Q, R>,
    body: Given<ValueOf<Q>>,
    options: { readonly timeoutMs: number; readonly versions: VersionRange },
  ): Promise<ValueOf<R>> {
    const answer = outsideCallers(() => this.#transport.request(brokerId, api, body, { ...options, connection }));
    return (await answer).body;
  }
}

const anyBroker = { errorCode: protocolErrorCodes.NONE, nodeId: null };

const nameOf = ({ key, keyType }: CoordinatorKey): string => `${keyType} ${key}`;

function judged(errand: Errand, errorCode: number, request: string): Failure<Exclude<Verdict, 'done'>> {
  const verdict = verdictOn(errand, errorCode) as Exclude<Verdict, 'done'>;
  const error = new ProtocolError(`${request} was answered ${describeAnswer(errorCode, undefined)}.`, errorCode);
  return { verdict, error };
}
