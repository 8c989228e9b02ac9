import type { AttemptInfo, AttemptOutcome, BatchInfo, BatchOutcome, ProducerHooks } from '@sendonce/producer-core';
import type { ClusterEvent } from '@sendonce/transport-memory';
import type { PaymentOf } from './cluster-observer.ts';
import { latencyMs, requestTimeoutMs } from './slow-motion.ts';
import type { Fault } from './story.ts';
import type { AppendResult, BatchLabel, Flight, TraceEvent, Waiting } from './trace.ts';

interface Request {
  readonly flight: Flight;
  readonly nth: number;
  result: AppendResult | null;
  /** When its reply left, or would have: a stored batch is acknowledged once it is replicated. */
  replyLeavesMs: number | null;
  hasReply: boolean;
}

type EventBody = TraceEvent extends infer N ? (N extends TraceEvent ? Omit<N, 'atMs'> : never) : never;

/** Turns the producer's hooks and the cluster's events into flights, waiting batches and trace events. */
export class Recorder {
  readonly flights: Flight[] = [];
  readonly waiting: Waiting[] = [];
  readonly news: TraceEvent[] = [];
  readonly #nowMs: () => number;
  readonly #paymentOf: PaymentOf;
  readonly #faults: readonly Fault[];
  readonly #timeoutMs: number;
  readonly #labels = new Map<BatchInfo, { readonly payments: number[]; waiting: Waiting | null }>();
  /** Attempts whose request has not left, by broker, in their order. */
  readonly #leaving = new Map<number, { readonly attempt: AttemptInfo; readonly fromMs: number }[]>();
  readonly #requests = new Map<AttemptInfo, Request>();
  readonly #frozen = new Set<number>();
  #sent = 0;

  /** @param paymentOf The number that a payment has in the story. */
  constructor(nowMs: () => number, paymentOf: PaymentOf, faults: readonly Fault[] = [], timeoutMs = requestTimeoutMs) {
    this.#nowMs = nowMs;
    this.#paymentOf = paymentOf;
    this.#faults = faults;
    this.#timeoutMs = timeoutMs;
  }

  record(body: EventBody): void {
    this.news.push({ atMs: this.#nowMs(), ...body } as TraceEvent);
  }

  /** Hooks for one producer of the story. */
  readonly hooks: ProducerHooks = {
    onRecord: (record) => {
      const payment = this.#paymentOf(record);
      return { onDrained: (batch) => void this.#of(batch).payments.push(payment) };
    },
    onAttemptStarted: (attempt) => this.#attemptStarted(attempt),
    onAttemptEnded: (attempt, outcome) => this.#attemptEnded(attempt, outcome),
    onBatchSettled: (batch, outcome) => this.#settled(batch, outcome),
    onEvent: (event) => {
      if (event.type === 'epoch-bumped') this.record({ type: 'epoch-bumped', epoch: event.epoch });
    },
  };

  #of(batch: BatchInfo) {
    let known = this.#labels.get(batch);
    if (known === undefined) {
      known = { payments: [], waiting: null };
      this.#labels.set(batch, known);
    }
    return known;
  }

  #label(batch: BatchInfo): BatchLabel {
    return {
      payments: [...new Set(this.#of(batch).payments)],
      first: batch.baseSequence < 0 ? null : batch.baseSequence,
      epoch: batch.epoch,
      producerId: Number(batch.producerId),
    };
  }

  #attemptStarted(attempt: AttemptInfo): void {
    const { batch, brokerId } = attempt;
    const known = this.#of(batch);
    if (known.waiting === null) {
      known.waiting = { batch: this.#label(batch), fromMs: this.#nowMs(), untilMs: null, fate: null, attempts: [] };
      this.waiting.push(known.waiting);
    }
    this.#leaving.set(brokerId, [...(this.#leaving.get(brokerId) ?? []), { attempt, fromMs: this.#nowMs() }]);
  }

  #attemptEnded(attempt: AttemptInfo, outcome: AttemptOutcome): void {
    const nowMs = this.#nowMs();
    const queue = this.#leaving.get(attempt.brokerId) ?? [];
    this.#leaving.set(
      attempt.brokerId,
      queue.filter((other) => other.attempt !== attempt),
    );
    const request = this.#requests.get(attempt);
    if (request === undefined) return;
    const { flight, result } = request;
    if (outcome.errorName === 'REQUEST_TIMEOUT')
      this.record({ type: 'timed-out', batch: flight.batch, nth: request.nth });
    if (request.hasReply) return;
    if (outcome.action !== 'lost') this.#reply(request, nowMs - latencyMs, null);
    else if (request.replyLeavesMs !== null && result !== null) {
      // It went down with its connection: on its way, whenever the service learns of that.
      this.#reply(request, request.replyLeavesMs, Math.min(nowMs, request.replyLeavesMs + latencyMs * 0.95));
    }
  }

  #reply(request: Request, leavesMs: number, breaksMs: number | null): void {
    request.hasReply = true;
    const { brokerId, batch, attempt, nth } = request.flight;
    const says = request.result ?? { kind: 'refused' as const, expects: null, reason: '' };
    const arrivesMs = leavesMs + latencyMs;
    this.flights.push({ kind: 'reply', nth, brokerId, batch, attempt, leavesMs, arrivesMs, breaksMs, says });
  }

  #settled(batch: BatchInfo, { deliveryStatus }: BatchOutcome): void {
    const { waiting } = this.#of(batch);
    if (waiting === null) return;
    waiting.untilMs = this.#nowMs();
    waiting.fate = deliveryStatus;
    this.record({ type: 'settled', batch: waiting.batch, fate: deliveryStatus });
  }

  /** When the visitor, or the story, drops a message in flight; halfway where it is before that. */
  #breaksMs(what: Fault['what'], nth: number, leavesMs: number): number {
    const fault = this.#faults.find((each) => each.what === what && 'nth' in each && each.nth === nth);
    // One sees a batch land before its reply leaves.
    const seen = what === 'lose-reply' ? 0.5 : 0.1;
    return Math.min(leavesMs + latencyMs * 0.95, Math.max(leavesMs + latencyMs * seen, fault?.atMs ?? 0));
  }

  #delayMs(nth: number): number {
    const delayed = this.#faults.find((each) => each.what === 'delay-request' && each.nth === nth);
    return delayed?.what === 'delay-request' ? delayed.byMs : 0;
  }

  clusterEvent(event: ClusterEvent): void {
    const nowMs = this.#nowMs();
    if (event.type === 'request-sent' && event.api === 'produce') this.#requestSent(event.brokerId, nowMs);
    else if (event.type === 'request-lost') {
      const { flight, nth } = this.#latest();
      flight.breaksMs = this.#breaksMs('lose-request', nth, flight.leavesMs);
      this.news.push({ atMs: flight.breaksMs, type: 'lost', kind: 'request', batch: flight.batch, nth });
    } else if (event.type === 'request-delayed') {
      const { flight, nth } = this.#latest();
      (flight as { arrivesMs: number }).arrivesMs += this.#delayMs(nth);
    } else if (event.type === 'reply-lost') {
      const lost = this.#faults.flatMap((each) => (each.what === 'lose-reply' ? [each.nth] : []));
      for (const request of [...this.#requests.values()].reverse()) {
        if (request.result === null || request.hasReply) continue;
        // Where nobody planned it, it is the newest that was worked on.
        if (lost.length > 0 && !lost.includes(request.nth)) continue;
        const breaksMs = this.#breaksMs('lose-reply', request.nth, nowMs);
        this.#reply(request, nowMs, breaksMs);
        this.news.push({ atMs: breaksMs, type: 'lost', kind: 'reply', batch: request.flight.batch, nth: request.nth });
        break;
      }
    } else if (event.type === 'batch-stored') this.#handled(event, { kind: 'stored', offset: event.baseOffset });
    else if (event.type === 'batch-recognised') this.#handled(event, { kind: 'recognised', offset: event.baseOffset });
    else if (event.type === 'batch-refused')
      this.#handled(event, { kind: 'refused', expects: event.expectedSequence, reason: event.reason });
    else if (event.type === 'broker-killed') this.#brokerDied(event.brokerId, nowMs);
    else if (event.type === 'broker-started') this.record({ type: 'broker-back', brokerId: event.brokerId });
    else if (event.type === 'broker-paused') this.#brokerFroze(event.brokerId);
    else if (event.type === 'broker-resumed') this.#brokerWoke(event.brokerId);
    else if (event.type === 'leader-elected') this.#elected(event.leader);
    else if (event.type === 'transaction-ended') this.record({ type: event.isCommit ? 'committed' : 'aborted' });
    else if (event.type === 'unclean-election') this.record({ type: 'records-lost', records: event.recordsLost });
    else if (event.type === 'producer-forgotten') this.record({ type: 'producer-forgotten', brokerId: event.brokerId });
  }

  #brokerFroze(brokerId: number): void {
    this.#frozen.add(brokerId);
    this.record({ type: 'broker-froze', brokerId });
  }

  #brokerWoke(brokerId: number): void {
    this.#frozen.delete(brokerId);
    this.record({ type: 'broker-woke', brokerId });
  }

  /** The cluster may elect a frozen broker that it has not missed yet. That broker does not take over. */
  #elected(brokerId: number): void {
    if (!this.#frozen.has(brokerId)) this.record({ type: 'leader-elected', brokerId });
  }

  #latest(): Request {
    return [...this.#requests.values()].at(-1)!;
  }

  #requestSent(brokerId: number, nowMs: number): void {
    const leaving = this.#leaving.get(brokerId)?.shift();
    if (leaving === undefined) return;
    const { attempt, fromMs } = leaving;
    const nth = ++this.#sent;
    const batch = this.#label(attempt.batch);
    const arrivesMs = nowMs + latencyMs;
    const flight: Flight = {
      kind: 'request',
      nth,
      brokerId,
      batch,
      attempt: attempt.number,
      leavesMs: nowMs,
      arrivesMs,
      breaksMs: null,
    };
    this.flights.push(flight);
    this.#requests.set(attempt, { flight, nth, result: null, replyLeavesMs: null, hasReply: false });
    const { waiting } = this.#of(attempt.batch);
    waiting?.attempts.push({ fromMs: nowMs, untilMs: fromMs + this.#timeoutMs });
    this.record({ type: 'sent', batch, attempt: attempt.number, nth });
  }

  /** A broker works on requests in the order in which they arrived, and on one at a time. */
  #handled(
    { brokerId, baseSequence }: { readonly brokerId: number; readonly baseSequence: number },
    result: AppendResult,
  ): void {
    const nowMs = this.#nowMs();
    for (const request of this.#requests.values()) {
      const { flight } = request;
      const isIt = flight.brokerId === brokerId && flight.breaksMs === null && request.result === null;
      if (!isIt || flight.arrivesMs > nowMs + 1 || (flight.batch.first ?? -1) !== baseSequence) continue;
      request.result = result;
      if (result.kind !== 'stored') request.replyLeavesMs = nowMs;
      this.record({ type: 'judged', batch: flight.batch, verdict: result, brokerId, nth: request.nth });
      return;
    }
  }

  /** Every in-sync replica has all records below this offset: the responses that waited for that leave now. */
  committed(upTo: number): void {
    for (const request of this.#requests.values()) {
      const { result } = request;
      if (result?.kind === 'stored' && request.replyLeavesMs === null && result.offset < upTo)
        request.replyLeavesMs = this.#nowMs();
    }
  }

  /** What flies to a dead broker breaks; the service may learn of it later. */
  #brokerDied(brokerId: number, nowMs: number): void {
    for (const { flight } of this.#requests.values()) {
      if (flight.brokerId === brokerId && flight.breaksMs === null && flight.arrivesMs > nowMs) flight.breaksMs = nowMs;
    }
    this.record({ type: 'broker-died', brokerId });
  }

  /** Leaves out what was over before a time: for systems that run on and on. */
  forgetBefore(ms: number): void {
    const keep = <T>(list: T[], isNew: (each: T) => boolean): void =>
      void list.splice(0, list.length, ...list.filter(isNew));
    keep(this.flights, ({ arrivesMs }) => arrivesMs >= ms);
    keep(this.waiting, ({ untilMs }) => untilMs === null || untilMs >= ms);
    keep(this.news, ({ atMs }) => atMs >= ms);
    for (const [attempt, { flight }] of this.#requests) if (flight.arrivesMs < ms) this.#requests.delete(attempt);
    for (const [batch, { waiting }] of this.#labels) {
      if (waiting?.untilMs != null && waiting.untilMs < ms) this.#labels.delete(batch);
    }
  }
}
