import { createProducer, type Producer, type TransactionalProducer } from '@sendonce/producer-core';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import type { MemoryCluster } from '@sendonce/transport-memory';
import { topic } from './cluster-observer.ts';
import type { Recorder } from './recorder.ts';
import { real, requestTimeoutMs } from './slow-motion.ts';
import type { Story } from './story.ts';
import type { ServiceView, Since } from './trace.ts';

const retryBackoffMs = 100;
const waitMaxMs = 60_000;

type Runtime = NonNullable<Parameters<typeof createProducer>[0]['runtime']>;

interface Instance {
  readonly transport: ProtocolTransport;
  readonly producer: Producer | TransactionalProducer;
  /** Ends when the last payment that waits for its turn has its response. */
  turns: Promise<void>;
  /** Payments whose send has neither succeeded nor failed. */
  unsettled: number;
}

/** The service that takes payments. When it dies it forgets everything but which payments it has no response for: they are in its database. */
export class Service {
  readonly views: Since<ServiceView>[] = [];
  /** How many payments customers have made. */
  readonly ordered: Since<number>[] = [];
  readonly #story: Story;
  readonly #runtime: Runtime;
  readonly #cluster: MemoryCluster;
  readonly #recorder: Recorder;
  readonly #nowMs: () => number;
  readonly #open = new Set<number>();
  #instance: Instance | null = null;

  constructor(story: Story, runtime: Runtime, cluster: MemoryCluster, recorder: Recorder, nowMs: () => number) {
    this.#story = story;
    this.#runtime = runtime;
    this.#cluster = cluster;
    this.#recorder = recorder;
    this.#nowMs = nowMs;
  }

  get hasEveryResponse(): boolean {
    return this.#open.size === 0;
  }

  /** Whether it is starting, or waits for a response. */
  get isBusy(): boolean {
    return this.#instance === null || this.#instance.unsettled > 0;
  }

  async start(): Promise<void> {
    const { numbers, deliveryTimeoutMs = waitMaxMs, transactionalId } = this.#story;
    const transport = this.#cluster.transport();
    const options = {
      transport,
      runtime: this.#runtime,
      requestTimeoutMs: real(requestTimeoutMs),
      deliveryTimeoutMs: real(deliveryTimeoutMs),
      retryBackoffMs: real(retryBackoffMs),
      lingerMs: 0,
      logger: { info() {}, warn() {} },
      hooks: this.#recorder.hooks,
    };
    const producer =
      transactionalId === undefined
        ? await createProducer({ ...options, idempotence: numbers })
        : await createProducer({ ...options, transactionalId });
    this.#instance = { transport, producer, turns: Promise.resolve(), unsettled: 0 };
    const producerId = numbers ? Number(producer.stats().producerId) : null;
    this.views.push({ atMs: this.#nowMs(), now: { isUp: true, producerId } });
  }

  /** Crashes, and starts again. */
  async restart(): Promise<void> {
    const old = this.#instance;
    if (old === null) return;
    this.#instance = null;
    this.views.push({ atMs: this.#nowMs(), now: { isUp: false, producerId: null } });
    this.#recorder.record({ type: 'service-died' });
    // First its connections: a crashed process sends nothing more.
    void old.transport.close();
    void old.producer.close({ timeoutMs: 0 }).catch(() => {});
    await this.start();
    this.#recorder.record({ type: 'service-started', producerId: this.views.at(-1)!.now.producerId });
    if (this.#open.size > 0) this.#send([...this.#open]);
  }

  order(payments: readonly number[]): void {
    this.ordered.push({ atMs: this.#nowMs(), now: (this.ordered.at(-1)?.now ?? 0) + payments.length });
    for (const payment of payments) this.#open.add(payment);
    this.#send(payments);
  }

  #send(payments: readonly number[]): void {
    const instance = this.#instance;
    if (instance === null) return;
    const { producer } = instance;
    instance.unsettled += payments.length;
    const settle = (payment: number, isStored: boolean): void => {
      instance.unsettled -= 1;
      // A dead instance receives no acknowledgement.
      if (isStored && instance === this.#instance) this.#open.delete(payment);
    };
    const recordOf = (payment: number) => ({ topic, partition: 0, key: String(payment), value: '20.00 EUR' });
    if ('transaction' in producer) {
      const work = producer.transaction(async (tx) => {
        // One after the other, so that one can see what is half done.
        for (const payment of payments) await tx.send(recordOf(payment));
      });
      const settleAll = (isStored: boolean) => (): void => {
        for (const payment of payments) settle(payment, isStored);
      };
      work.then(settleAll(true), settleAll(false));
      return;
    }
    if (this.#story.oneAtATime) {
      for (const payment of payments) {
        instance.turns = instance.turns.then(async () => {
          if (instance !== this.#instance) return;
          await producer.send(recordOf(payment)).then(
            () => settle(payment, true),
            () => settle(payment, false),
          );
        });
      }
      return;
    }
    for (const payment of payments) {
      producer.enqueue(recordOf(payment), (error) => settle(payment, error === null));
    }
  }
}
