import type { AttemptInfo, AttemptOutcome, BatchInfo, ProducerHooks, Runtime } from '@sendonce/producer-core';
import { platformRuntime } from '@sendonce/producer-core/transport';
import { latencyMs, slowMotion } from '../story/slow-motion.ts';
import type { ClusterView, PathCounts, ServiceView, Trace, Waiting } from '../story/trace.ts';
import { batchesKept, keptMs, type LiveSource, plusEuros } from './live-trace.ts';
import { traceFrom } from './live-updates.ts';

/** Followers have a copy before the leader responds. */
const copiedMs = latencyMs / 3;

/** Brokers that somebody started, and so knows whether they run. */
export interface OwnBrokers {
  readonly brokerIds: readonly number[];
  state(brokerId: number): 'running' | 'frozen' | 'stopped';
}

/**
 * What a client can know of a cluster that it can't look into: what it sent, to whom, and the responses. Where nobody knows the
 * brokers the cluster is one thing. A real response is too fast to watch, so every flight takes as long as on the other stages.
 */
export class OutsideTrace implements LiveSource {
  onChange = (): void => {};
  readonly hooks: ProducerHooks;
  readonly #own: OwnBrokers | null;
  readonly #runtime: Runtime;
  readonly #beganMs: number;
  /** Batches that have no response. */
  readonly #waiting = new Map<BatchInfo, Waiting>();
  readonly #frozen = new Set<number>();
  #trace: Trace;
  #sent = 0;

  /** @param runtime That of the producer. */
  constructor(own: OwnBrokers | null = null, runtime: Runtime = platformRuntime) {
    const brokerIds = own?.brokerIds ?? [1];
    const brokers = brokerIds.map((brokerId) => ({ brokerId, isUp: true, notebook: null, log: [] }));
    // The leader is unknown until the first request.
    const cluster = [{ atMs: 0, now: { leader: own === null ? 1 : -1, brokers } }];
    this.#trace = { lengthMs: 0, flights: [], waiting: [], cluster, service: [], ordered: [], ledger: [], news: [] };
    this.#own = own;
    this.#runtime = runtime;
    this.#beganMs = runtime.monotonicMs();
    this.hooks = {
      onProducerStarted: (producer) => {
        const producerId = Number(producer.stats().producerId);
        this.#serviceIs({ isUp: true, producerId });
        this.#add('news', { atMs: this.#nowMs(), type: 'service-started', producerId });
      },
      onProducerClosed: () => {
        this.#serviceIs({ isUp: false, producerId: null });
        this.#add('news', { atMs: this.#nowMs(), type: 'service-died' });
      },
      onAttemptStarted: (attempt) => this.#attemptStarted(attempt),
      onAttemptEnded: (attempt, outcome) => this.#attemptEnded(attempt, outcome),
      onBatchSettled: (batch, { deliveryStatus }) => {
        const waiting = this.#waiting.get(batch);
        if (waiting === undefined) return;
        waiting.untilMs = Math.max(this.#nowMs(), waiting.attempts.at(-1)!.fromMs + 2 * latencyMs);
        waiting.fate = deliveryStatus;
        this.#waiting.delete(batch);
        this.onChange();
      },
    };
  }

  paymentApplied(euros: number): void {
    this.#add('ledger', { atMs: this.#nowMs() + latencyMs, now: plusEuros(this.#trace.ledger, euros) });
  }

  counted(counts: PathCounts): void {
    this.#add('path', { atMs: this.#nowMs() + latencyMs, now: counts });
  }

  announce(say: string): void {
    this.#add('news', { atMs: this.#nowMs(), type: 'told', say });
  }

  trace(): Trace {
    this.#observeBrokers();
    return this.#known();
  }

  close(): void {}

  #known(): Trace {
    const lengthMs = this.#nowMs() + 2 * latencyMs;
    return traceFrom({ ...this.#trace, lengthMs }, Math.max(0, lengthMs - keptMs * slowMotion));
  }

  #nowMs(): number {
    return (this.#runtime.monotonicMs() - this.#beganMs) * slowMotion;
  }

  #add<K extends 'flights' | 'waiting' | 'cluster' | 'service' | 'ledger' | 'path' | 'news'>(
    kind: K,
    item: Required<Trace>[K][number],
  ): void {
    this.#trace = { ...this.#known(), [kind]: [...(this.#trace[kind] ?? []), item] };
    this.onChange();
  }

  #serviceIs(now: ServiceView): void {
    this.#add('service', { atMs: this.#nowMs(), now });
  }

  get #cluster(): ClusterView {
    return this.#trace.cluster.at(-1)!.now;
  }

  #clusterIs(atMs: number, now: ClusterView): void {
    this.#add('cluster', { atMs: Math.max(atMs, this.#trace.cluster.at(-1)!.atMs), now });
  }

  /** No event reports a broker's death, so their states are polled. */
  #observeBrokers(): void {
    const { leader, brokers } = this.#cluster;
    const log = brokers.find(({ brokerId }) => brokerId === leader)?.log ?? [];
    for (const broker of brokers) {
      const { brokerId } = broker;
      const state = this.#own?.state(brokerId) ?? 'running';
      const isUp = state === 'running';
      if (isUp === broker.isUp) continue;
      const now = { ...broker, isUp, log: isUp ? log : broker.log };
      this.#clusterIs(this.#nowMs(), {
        leader,
        brokers: this.#cluster.brokers.map((each) => (each === broker ? now : each)),
      });
      const wasFrozen = this.#frozen.delete(brokerId);
      if (state === 'frozen') this.#frozen.add(brokerId);
      const types = { frozen: 'broker-froze', stopped: 'broker-died', running: 'broker-back' } as const;
      this.#add('news', { atMs: this.#nowMs(), type: wasFrozen ? 'broker-woke' : types[state], brokerId });
    }
  }

  /** The broker that gets a request is the leader. */
  #leads(brokerId: number): void {
    const { leader, brokers } = this.#cluster;
    if (leader === brokerId) return;
    this.#clusterIs(this.#nowMs(), { leader: brokerId, brokers });
    if (leader > 0 && !this.#frozen.has(brokerId))
      this.#add('news', { atMs: this.#nowMs(), type: 'leader-elected', brokerId });
  }

  #attemptStarted({ batch, number, brokerId: targetId }: AttemptInfo): void {
    const brokerId = this.#own === null ? 1 : targetId;
    this.#observeBrokers();
    this.#leads(brokerId);
    // An outbox's relay sends with a producer id of its own.
    const producerId = Number(batch.producerId);
    if (producerId !== this.#trace.service.at(-1)?.now.producerId) this.#serviceIs({ isUp: true, producerId });
    const leavesMs = this.#nowMs();
    let waiting = this.#waiting.get(batch);
    if (waiting === undefined) {
      waiting = startOf(batch, leavesMs);
      this.#waiting.set(batch, waiting);
      this.#add('waiting', waiting);
    }
    waiting.attempts.push({ fromMs: leavesMs, untilMs: leavesMs + 20 * latencyMs });
    const sent = { batch: waiting.batch, attempt: number, nth: ++this.#sent };
    const arrivesMs = leavesMs + latencyMs;
    this.#add('flights', { ...sent, kind: 'request', brokerId, leavesMs, arrivesMs, breaksMs: null });
    this.#add('news', { ...sent, type: 'sent', atMs: leavesMs });
  }

  #attemptEnded({ batch }: AttemptInfo, { errorCode, baseOffset }: AttemptOutcome): void {
    const label = this.#waiting.get(batch)?.batch;
    const request = this.#trace.flights.findLast((flight) => flight.kind === 'request' && flight.batch === label);
    if (request === undefined || errorCode === null) return;
    const { nth, attempt, arrivesMs, brokerId } = request;
    const atMs = Math.max(arrivesMs, this.#nowMs() - latencyMs);
    const offset = Number(baseOffset);
    const says =
      errorCode === 0
        ? ({ kind: 'stored', offset, mayBeRepeat: attempt > 1 } as const)
        : ({ kind: 'refused', expects: null, reason: '' } as const);
    const reply = { kind: 'reply', nth, brokerId, batch: request.batch, attempt, says } as const;
    this.#add('flights', { ...reply, leavesMs: atMs, arrivesMs: atMs + latencyMs, breaksMs: null });
    this.#add('news', { atMs, type: 'judged', batch: request.batch, verdict: says, brokerId, nth });
    if (errorCode === 0) this.#stored(request.batch, offset, atMs);
  }

  #stored({ payments, first, producerId, epoch }: Waiting['batch'], offset: number, atMs: number): void {
    const { leader, brokers } = this.#cluster;
    if (brokers.some(({ log }) => log.some((stored) => stored.offset === offset))) return;
    const isNew = { isRepeat: false, transaction: null, isMarker: false } as const;
    const stored = { offset, payments, first, producerId, epoch, ...isNew };
    const now = brokers.map((broker) => {
      if (!broker.isUp) return broker;
      const copy = { ...stored, atMs: broker.brokerId === leader ? atMs : atMs + copiedMs };
      return { ...broker, log: [...broker.log, copy].slice(-batchesKept) };
    });
    this.#clusterIs(atMs, { leader, brokers: now });
  }
}

function startOf(batch: BatchInfo, fromMs: number): Waiting {
  const { baseSequence: first, epoch, recordCount } = batch;
  const payments = Array.from({ length: recordCount }, (_, index) => first + index);
  const label = { payments, first, epoch, producerId: Number(batch.producerId) };
  return { batch: label, fromMs, untilMs: null, fate: null, attempts: [] };
}
