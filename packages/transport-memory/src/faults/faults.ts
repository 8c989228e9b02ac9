import {
  describe,
  duration,
  type FieldReader,
  number,
  oneOf,
  optional,
  readOptions,
} from '@sendonce/producer-core/option-reader';
import { ConfigError, protocolErrorCodes, type Runtime } from '@sendonce/producer-core/transport';
import type { ClusterRequest } from '../broker/requests.ts';
import { type DelayRange, drawDelayMs } from '../config/delay-line.ts';
import { type DelayOption, delay } from '../config/delay-option.ts';
import { emptyPlan, type FaultPlan, type InjectedAnswer, type Struck } from '../config/fault-plan.ts';
import {
  type FaultMatch,
  matching,
  type ReadFaultMatch,
  type ReadRequestMatch,
  type RequestMatch,
  readFaultMatch,
  readRequestMatch,
} from './fault-match.ts';

/** A fault that waits for its requests. */
export interface ArmedFault {
  /** Requests struck so far. */
  readonly strikes: number;
  cancel(): void;
}

/** Replies that wait on the way. */
export interface HeldReplies extends ArmedFault {
  /** How many wait now. */
  readonly count: number;
  /** Lets them go on, in order. Where the client closed the connection meanwhile they are lost. */
  release(): void;
}

/** Probabilities, 0 to 1, for each request. */
export interface FaultRates {
  readonly loseRequest?: number | undefined;
  readonly loseReply?: number | undefined;
  readonly delayRequest?: number | undefined;
  readonly delayReply?: number | undefined;
  /** How long what is delayed is delayed. Default 0 to 1000. */
  readonly delayMs?: DelayOption | undefined;
  readonly duplicate?: number | undefined;
  /** How long after the request its copy arrives. Default 0 to 1000. */
  readonly duplicateAfterMs?: DelayOption | undefined;
  /** The connection is reset before the request arrives. */
  readonly resetBefore?: number | undefined;
  /** The connection is reset after the request was carried out, before its reply. */
  readonly resetAfter?: number | undefined;
  /** An error is answered before the broker looks at the request. */
  readonly errorBefore?: number | undefined;
  /** An error is answered after the request was carried out. */
  readonly errorAfter?: number | undefined;
  /** Which error. Default: REQUEST_TIMED_OUT (7). */
  readonly errorCode?: number | undefined;
}

type ReadRates = { readonly [K in keyof FaultRates]-?: K extends `${string}Ms` ? DelayRange : number };

interface Armed {
  readonly match: ReadFaultMatch;
  readonly strike: (plan: FaultPlan, struck: readonly Struck[]) => void;
  seen: number;
  strikes: number;
}

export type When = 'before' | 'after';

/** Work inside the cluster that can take longer; null: as it was. */
interface SlowDown {
  readonly producerIdBlocks: (delay: DelayRange | null) => void;
  readonly transactionMarkers: (delay: DelayRange | null) => void;
}

/**
 * Things that go wrong on purpose, on the way to a broker or inside it. A fault strikes once unless `times` says otherwise;
 * several may strike one request. What it was is decided when the request leaves. Each strike is an event of the cluster.
 *
 * Every method throws a `ConfigError` for a wrong argument.
 */
export class Faults {
  readonly #runtime: Runtime;
  readonly #slowDown: SlowDown;
  readonly #held = new Set<() => void>();
  #armed: Armed[] = [];
  #chance: { readonly rates: ReadRates; readonly match: ReadRequestMatch | null } | null = null;

  constructor(runtime: Runtime, slowDown: SlowDown) {
    this.#runtime = runtime;
    this.#slowDown = slowDown;
  }

  /** The request never arrives, nobody answers, and the connection stays open: a proxy swallowed it. */
  loseRequest(match: FaultMatch = {}): ArmedFault {
    return this.#arm(match, (plan) => {
      plan.loseRequest = true;
    });
  }

  /** The request is carried out, and its reply swallowed. The connection stays open. */
  loseReply(match: FaultMatch = {}): ArmedFault {
    return this.#arm(match, (plan) => {
      plan.loseReply = true;
    });
  }

  /**
   * The request, or its reply, takes that much longer, and holds up what comes behind it on the same connection. A request on
   * its way arrives even after its client has given up and closed.
   *
   * With `afterCloseMs` a proxy keeps the request, and what comes behind it, for as long as the client waits: all of it arrives that
   * long after the connection has ended.
   */
  delay(
    match: FaultMatch,
    by: {
      readonly requestMs?: number | undefined;
      readonly replyMs?: number | undefined;
      readonly afterCloseMs?: number | undefined;
    },
  ): ArmedFault {
    const { requestMs, replyMs, afterCloseMs } = readOptions<{
      requestMs: number;
      replyMs: number;
      afterCloseMs: number | undefined;
    }>('delay', by, {
      requestMs: duration(0),
      replyMs: duration(0),
      afterCloseMs: optional(duration(0)),
    });
    return this.#arm(match, (plan) => {
      plan.requestDelayMs += requestMs;
      plan.replyDelayMs += replyMs;
      plan.afterCloseMs = afterCloseMs ?? plan.afterCloseMs;
    });
  }

  /** The request is carried out, and its reply waits until it is released. */
  holdReplies(match: FaultMatch = {}): HeldReplies {
    const waiting: (() => void)[] = [];
    const holder = { hold: (go: () => void) => void waiting.push(go) };
    const armed = this.#arm(match, (plan) => {
      plan.holder = holder;
    });
    const release = (): void => {
      for (const go of waiting.splice(0)) go();
    };
    this.#held.add(release);
    return {
      get strikes() {
        return armed.strikes;
      },
      get count() {
        return waiting.length;
      },
      cancel: () => armed.cancel(),
      release,
    };
  }

  /**
   * The request arrives a second time, `afterMs` (default 0) after the first, whatever became of its connection. Not when the first was
   * refused: nobody repeats what was answered with an error, but a client that decides to.
   */
  duplicate(match: FaultMatch = {}, { afterMs = 0 }: { readonly afterMs?: number | undefined } = {}): ArmedFault {
    const delayMs = duration()(afterMs, 'afterMs');
    return this.#arm(match, (plan) => {
      plan.duplicateAfterMs = delayMs;
    });
  }

  /**
   * The connection is reset: `before` (default) the request arrives, or `after` it was carried out, in place of its reply.
   * Requests written before it are carried out, and not answered either.
   */
  resetConnection(match: FaultMatch = {}, when: When = 'before'): ArmedFault {
    readWhen(when);
    return this.#arm(match, (plan) => {
      plan.reset = when;
    });
  }

  /** The broker is killed: `before` it looks at the request, or `after` (default) it was carried out and replicated, in place of its reply. */
  kill(match: FaultMatch = {}, when: When = 'after'): ArmedFault {
    readWhen(when);
    return this.#arm(match, (plan) => {
      plan.kill = when;
    });
  }

  /**
   * Answers with an error: `before` (default) the broker looks at the request, or `after` it was carried out, in place of its answer.
   * Of a produce request only the partitions that match get it, of a metadata request the topic that was named; others as a whole.
   */
  answerWith(
    errorCode: number,
    match: FaultMatch = {},
    {
      when = 'before',
      logStartOffset = -1n,
    }: { readonly when?: When | undefined; readonly logStartOffset?: bigint | undefined } = {},
  ): ArmedFault {
    readWhen(when);
    readErrorCode(errorCode, 'errorCode');
    if (typeof logStartOffset !== 'bigint')
      throw new ConfigError('logStartOffset must be a bigint', ['logStartOffset']);
    return this.#arm(match, (plan, struck) => planAnswers(plan, struck, { errorCode, when, logStartOffset }));
  }

  /** Until `clear`: how long brokers wait for a block of producer ids, answering COORDINATOR_LOAD_IN_PROGRESS (14) meanwhile. */
  delayProducerIdBlocks(delayMs: DelayOption): void {
    this.#slowDown.producerIdBlocks(delay(0)(delayMs, 'delayMs'));
  }

  /**
   * Until `clear`: how long it takes after the end of a transaction until its markers are written. Until then its records can't be read, and whoever
   * goes on with its transactional id is answered CONCURRENT_TRANSACTIONS (51).
   */
  delayTransactionMarkers(delayMs: DelayOption): void {
    this.#slowDown.transactionMarkers(delay(0)(delayMs, 'delayMs'));
  }

  /** Lets chance strike each request, or those that match. Replaces the rates before. */
  rates(rates: FaultRates, match?: RequestMatch): void {
    const rate = number(0, { min: 0, max: 1 });
    const read = readOptions<ReadRates>('rates', rates, {
      loseRequest: rate,
      loseReply: rate,
      delayRequest: rate,
      delayReply: rate,
      delayMs: delay({ minMs: 0, maxMs: 1_000 }),
      duplicate: rate,
      duplicateAfterMs: delay({ minMs: 0, maxMs: 1_000 }),
      resetBefore: rate,
      resetAfter: rate,
      errorBefore: rate,
      errorAfter: rate,
      errorCode: (given = protocolErrorCodes.REQUEST_TIMED_OUT, field) => readErrorCode(given, field),
    });
    this.#chance = { rates: read, match: match === undefined ? null : readRequestMatch(match) };
  }

  /** Lets every reply go on that `holdReplies` holds back now. */
  releaseReplies(): void {
    for (const release of this.#held) release();
  }

  /** Takes back every fault and rate, and releases what is held. What struck already, takes its course. */
  clear(): void {
    this.#armed = [];
    this.#chance = null;
    this.#slowDown.producerIdBlocks(null);
    this.#slowDown.transactionMarkers(null);
    this.releaseReplies();
    this.#held.clear();
  }

  /** Decides what becomes of a request that leaves now. Null: nothing goes wrong. */
  plan(brokerId: number, request: ClusterRequest): FaultPlan | null {
    if (this.#armed.length === 0 && this.#chance === null) return null;
    let plan: FaultPlan | null = null;
    for (const armed of [...this.#armed]) {
      const struck = matching(armed.match, brokerId, request);
      if (struck === null || ++armed.seen < armed.match.nth) continue;
      plan ??= emptyPlan();
      armed.strike(plan, struck);
      if (++armed.strikes >= armed.match.times) this.#armed = this.#armed.filter((other) => other !== armed);
    }
    if (this.#chance === null) return plan;
    const { rates, match } = this.#chance;
    const struck = matching(match ?? { api: request.api }, brokerId, request);
    return struck === null ? plan : this.#planByChance(plan ?? emptyPlan(), struck, rates);
  }

  #planByChance(plan: FaultPlan, struck: readonly Struck[], rates: ReadRates): FaultPlan {
    const strikes = (rate: number): boolean => rate > 0 && this.#runtime.random() < rate;
    if (strikes(rates.loseRequest)) plan.loseRequest = true;
    if (strikes(rates.loseReply)) plan.loseReply = true;
    if (strikes(rates.delayRequest)) plan.requestDelayMs += drawDelayMs(rates.delayMs, this.#runtime);
    if (strikes(rates.delayReply)) plan.replyDelayMs += drawDelayMs(rates.delayMs, this.#runtime);
    if (strikes(rates.duplicate)) plan.duplicateAfterMs = drawDelayMs(rates.duplicateAfterMs, this.#runtime);
    if (strikes(rates.resetBefore)) plan.reset = 'before';
    else if (strikes(rates.resetAfter)) plan.reset = 'after';
    const answer = { errorCode: rates.errorCode, logStartOffset: -1n };
    if (strikes(rates.errorBefore)) planAnswers(plan, struck, { ...answer, when: 'before' });
    else if (strikes(rates.errorAfter)) planAnswers(plan, struck, { ...answer, when: 'after' });
    return plan;
  }

  #arm(match: FaultMatch, strike: Armed['strike']): ArmedFault {
    const armed: Armed = { match: readFaultMatch(match), strike, seen: 0, strikes: 0 };
    this.#armed.push(armed);
    return {
      get strikes() {
        return armed.strikes;
      },
      cancel: () => {
        this.#armed = this.#armed.filter((other) => other !== armed);
      },
    };
  }
}

function planAnswers(plan: FaultPlan, struck: readonly Struck[], answer: Omit<InjectedAnswer, 'where'>): void {
  if (struck.length === 0) plan.answers.push({ ...answer, where: null });
  for (const where of struck) plan.answers.push({ ...answer, where });
}

const readErrorCode: FieldReader<number> = (given, field) => {
  if (Number.isInteger(given) && given !== 0 && Math.abs(given as number) < 2 ** 15) return given as number;
  throw new ConfigError(`${field} must be a Kafka error code other than 0, of 16 bits, not ${describe(given)}`, [
    field,
  ]);
};

const readWhen = (given: unknown): When => oneOf(['before', 'after'], 'before')(given, 'when');
