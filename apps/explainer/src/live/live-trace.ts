import type { ProducerHooks, Runtime, TimerHandle } from '@sendonce/producer-core';
import { platformRuntime } from '@sendonce/producer-core/transport';
import type { MemoryCluster, PartitionHandle } from '@sendonce/transport-memory';
import { ClusterObserver, type PaymentOf, topic } from '../story/cluster-observer.ts';
import { Recorder } from '../story/recorder.ts';
import { latencyMs, real, slowMotion } from '../story/slow-motion.ts';
import type { Ledger, PathCounts, ServiceView, Since, Trace } from '../story/trace.ts';

/** A page is sent what is new at once. But that a reply went down with its connection is noticed only when nobody waits for it any more. */
export const keptMs = 3_000;
/** More than a stage has room for. */
export const batchesKept = 8;
const paymentsKnownMax = 1_000;
/** Followers copy a moment after the leader has stored. */
const afterwardsMs = 40;

/** The way to a broker and back that the stage is made for, on the clock of the running system. */
export const liveLatencyMs = real(latencyMs);

export interface LiveOptions {
  readonly cluster: MemoryCluster;
  readonly brokers: number;
  readonly requestTimeoutMs: number;
  /** That of the cluster and the producer. Default: the platform's. */
  readonly runtime?: Runtime;
}

/** What the page of a running system is drawn from. */
export interface LiveSource {
  /** For the system's producer. */
  readonly hooks: ProducerHooks;
  /** The ledger applied a payment. */
  paymentApplied(euros: number): void;
  /** The counts along the path have changed. */
  counted(counts: PathCounts): void;
  /** Something happened that the stage does not show. */
  announce(say: string): void;
  trace(): Trace;
  /** Calls back whenever the trace has changed. */
  onChange: () => void;
  close(): void;
}

/** What was taken, and so much more. Cents have no exact number. */
export function plusEuros(ledger: Trace['ledger'], euros: number): Ledger {
  const { taken = 0, payments = 0 } = ledger.at(-1)?.now ?? {};
  return { taken: Math.round((taken + euros) * 100) / 100, tooMuch: 0, payments: payments + 1 };
}

/** Writes down what a running system does, as a trace like that of a story. */
export class LiveTrace implements LiveSource {
  readonly hooks: ProducerHooks;
  readonly #recorder: Recorder;
  readonly #observer: ClusterObserver;
  readonly #partition: PartitionHandle;
  onChange = (): void => {};
  readonly #runtime: Runtime;
  readonly #beganMs: number;
  readonly #payments = new Map<string, number>();
  readonly #service: Since<ServiceView>[] = [];
  readonly #ledger: Since<Ledger>[] = [];
  readonly #path: Since<PathCounts>[] = [];
  readonly #stop: () => void;
  #paymentsSeen = 0;
  #afterwards: TimerHandle | null = null;

  constructor({ cluster, brokers, requestTimeoutMs, runtime = platformRuntime }: LiveOptions) {
    this.#runtime = runtime;
    this.#beganMs = runtime.monotonicMs();
    this.#recorder = new Recorder(this.#nowMs, this.#paymentOf, [], requestTimeoutMs * slowMotion);
    this.#observer = new ClusterObserver(cluster, brokers, this.#paymentOf, batchesKept);
    this.#observer.observe(0);
    this.#partition = cluster.partition(topic, 0);
    this.hooks = {
      ...this.#recorder.hooks,
      onAttemptStarted: (attempt) => {
        // An outbox's relay sends with a producer id of its own, which is the one that the brokers show.
        const now = { isUp: true, producerId: Number(attempt.batch.producerId) };
        if (now.producerId !== this.#service.at(-1)?.now.producerId) this.#service.push({ atMs: this.#nowMs(), now });
        this.#recorder.hooks.onAttemptStarted?.(attempt);
      },
      onProducerStarted: (producer) => this.#serviceIs({ isUp: true, producerId: Number(producer.stats().producerId) }),
      onProducerClosed: () => this.#serviceIs({ isUp: false, producerId: null }),
    };
    this.#stop = cluster.onEvent((event) => {
      this.#recorder.clusterEvent(event);
      this.#observe();
      // Consumers fetch all the time, also when nothing happens.
      if (event.type !== 'request-sent' || event.api === 'produce') this.onChange();
    });
  }

  readonly #nowMs = (): number => (this.#runtime.monotonicMs() - this.#beganMs) * slowMotion;

  /** What is written into a payment says which it is. */
  readonly #paymentOf: PaymentOf = ({ value }) => {
    const name = String(value);
    let payment = this.#payments.get(name);
    if (payment === undefined) {
      payment = ++this.#paymentsSeen;
      this.#payments.set(name, payment);
      if (this.#payments.size > paymentsKnownMax) this.#payments.delete(this.#payments.keys().next().value!);
    }
    return payment;
  };

  paymentApplied(euros: number): void {
    this.#ledger.push({ atMs: this.#nowMs(), now: plusEuros(this.#ledger, euros) });
    this.onChange();
  }

  counted(counts: PathCounts): void {
    this.#path.push({ atMs: this.#nowMs(), now: counts });
    this.onChange();
  }

  announce(say: string): void {
    this.#recorder.record({ type: 'told', say });
    this.onChange();
  }

  trace(): Trace {
    const { flights, waiting, news } = this.#recorder;
    return {
      beginsMs: this.#forget(),
      lengthMs: this.#nowMs(),
      flights,
      waiting,
      cluster: this.#observer.views,
      service: this.#service,
      ordered: [],
      ledger: this.#ledger,
      path: this.#path,
      news: news.toSorted((one, other) => one.atMs - other.atMs),
    };
  }

  close(): void {
    this.#stop();
    if (this.#afterwards !== null) this.#runtime.cancel(this.#afterwards);
  }

  /** Gives the time from which on everything is known. */
  #forget(): number {
    const beginsMs = Math.max(0, this.#nowMs() - keptMs * slowMotion);
    this.#recorder.forgetBefore(beginsMs);
    for (const list of [this.#observer.views, this.#service, this.#ledger, this.#path] as Since<unknown>[][]) {
      // What held when the rest begins is kept.
      const first = list.findLastIndex(({ atMs }) => atMs <= beginsMs);
      if (first > 0) list.splice(0, first);
    }
    return beginsMs;
  }

  #serviceIs(now: ServiceView): void {
    this.#service.push({ atMs: this.#nowMs(), now });
    this.#recorder.record(
      now.isUp ? { type: 'service-started', producerId: now.producerId } : { type: 'service-died' },
    );
    this.onChange();
  }

  #observe(): void {
    this.#observeOnce();
    this.#afterwards ??= this.#runtime.schedule(afterwardsMs, () => {
      this.#afterwards = null;
      // Also when nobody looks at the page.
      this.#forget();
      this.#observeOnce();
    });
  }

  #observeOnce(): void {
    const last = this.#observer.views.at(-1);
    this.#observer.observe(this.#nowMs());
    this.#recorder.committed(this.#partition.highWatermark);
    if (this.#observer.views.at(-1) !== last) this.onChange();
  }
}
