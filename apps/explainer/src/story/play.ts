import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import { ClusterObserver, type PaymentOf, topic } from './cluster-observer.ts';
import { Recorder } from './recorder.ts';
import { Service } from './service.ts';
import { latencyMs, real, slowMotion } from './slow-motion.ts';
import { type Fault, overtimeMsMax, price, type Story } from './story.ts';
import type { Ledger, Since, Trace } from './trace.ts';

// On the story's clock.
const replicationDelayMs = 200;
const electionDelayMs = 700;
const brokerReturnsAfterMs = 7_000;
/** After its last response, a story that plays out lasts until the ledger has read, and the visitor has looked. */
const aftermathMs = 2_500;
/** A broker forgets in silence. Who waits for days looks at it now and then. */
const observeEveryMs = 36_000_000;

/** Payments are numbered, and their records have these numbers as keys. */
const paymentOf: PaymentOf = ({ key }) => Number(key);

type Runtime = ReturnType<typeof createSimulatedRuntime>;

/**
 * Plays a story: the real producer sends to the real reference broker on virtual time. The same story gives the same trace, in any
 * browser and in Node.
 */
export async function play(story: Story): Promise<Trace> {
  const runtime = createSimulatedRuntime({ seed: story.seed, ties: 'fifo' });
  const cluster = createMemoryCluster({
    runtime,
    brokers: story.brokers,
    topics: { [topic]: { firstOffset: story.firstOffset ?? 0 } },
    firstProducerId: story.firstProducerId ?? 1,
    producerIdBlockSize: 1,
    latencyMs: real(latencyMs),
    replicationDelayMs: story.brokers > 1 ? real(replicationDelayMs) : 0,
    electionDelayMs: real(electionDelayMs),
  });
  return new Play(story, runtime, cluster).run();
}

class Play {
  readonly #story: Story;
  readonly #runtime: Runtime;
  readonly #cluster: MemoryCluster;
  readonly #recorder: Recorder;
  readonly #observer: ClusterObserver;
  readonly #service: Service;
  readonly #ledger: Since<Ledger>[] = [{ atMs: 0, now: { taken: 0, tooMuch: 0 } }];
  #beganMs = 0;

  constructor(story: Story, runtime: Runtime, cluster: MemoryCluster) {
    const nowMs = this.#nowMs;
    this.#story = story;
    this.#runtime = runtime;
    this.#cluster = cluster;
    this.#recorder = new Recorder(nowMs, paymentOf, story.faults);
    this.#observer = new ClusterObserver(cluster, story.brokers, paymentOf);
    this.#service = new Service(story, runtime, cluster, this.#recorder, nowMs);
    void this.#keepLedger();
  }

  /** On the story's clock, without the crumbs of many additions. */
  readonly #nowMs = (): number => Math.round((this.#runtime.monotonicMs() - this.#beganMs) * slowMotion * 1e3) / 1e3;

  async run(): Promise<Trace> {
    const { before, orders, faults, playsOut = false } = this.#story;
    let { lengthMs } = this.#story;
    const service = this.#service;
    await this.#runtime.runUntilSettled(service.start());
    for (const payments of before) {
      service.order(payments);
      await this.#runtime.run({ until: () => service.hasEveryResponse });
    }
    await this.#runtime.settle();
    this.#begin();
    for (const { atMs, payments } of orders) this.#at(atMs, () => service.order(payments));
    for (const fault of faults) this.#arrange(fault);
    for (let atMs = observeEveryMs; atMs < lengthMs; atMs += observeEveryMs) this.#at(atMs, () => {});
    let busyUntilMs = 0;
    let wasBusy = false;
    const observe = (): false => {
      if (wasBusy) busyUntilMs = this.#nowMs();
      wasBusy = service.isBusy;
      this.#observer.observe(this.#nowMs());
      this.#recorder.committed(this.#cluster.partition(topic, 0).highWatermark);
      return false;
    };
    await this.#runtime.run({ untilMs: this.#beganMs + real(lengthMs), until: observe });
    const longestMs = playsOut ? lengthMs + overtimeMsMax : lengthMs;
    while (lengthMs < longestMs && (service.isBusy || lengthMs < busyUntilMs + aftermathMs)) {
      lengthMs = Math.min(longestMs, (service.isBusy ? lengthMs : busyUntilMs) + aftermathMs);
      await this.#runtime.run({ untilMs: this.#beganMs + real(lengthMs), until: observe });
    }
    const { flights, waiting, news } = this.#recorder;
    return {
      lengthMs,
      flights,
      waiting,
      cluster: this.#observer.views,
      service: service.views,
      ordered: service.ordered,
      ledger: this.#ledger,
      news: news.sort((one, other) => one.atMs - other.atMs),
    };
  }

  #at(atMs: number, happen: () => void): void {
    this.#runtime.schedule(real(atMs), happen);
  }

  /** From here on it is shown. What was before has no story, only its end. */
  #begin(): void {
    this.#beganMs = this.#runtime.monotonicMs();
    this.#cluster.onEvent((event) => this.#recorder.clusterEvent(event));
    this.#observer.observe(0);
    const { views, ordered } = this.#service;
    views.splice(0, views.length, { ...views.at(-1)!, atMs: 0 });
    const { flights, waiting, news } = this.#recorder;
    for (const kept of [flights, waiting, news, ordered]) kept.length = 0;
    this.#ledger.splice(0, this.#ledger.length, { atMs: 0, now: this.#ledger.at(-1)!.now });
  }

  /** Takes the money for every record that it reads. */
  async #keepLedger(): Promise<void> {
    const known = new Set<number>();
    for await (const { key } of this.#cluster.consumer({ groupId: 'ledger', topics: [topic] })) {
      const payment = Number(key);
      const isRepeat = known.has(payment);
      known.add(payment);
      if (isRepeat) {
        this.#recorder.record({ type: this.#story.ledgerKnowsKeys ? 'skipped' : 'taken-twice', payment });
        if (this.#story.ledgerKnowsKeys) continue;
      }
      const { taken, tooMuch } = this.#ledger.at(-1)!.now;
      const now = { taken: taken + price, tooMuch: tooMuch + (isRepeat ? price : 0) };
      this.#ledger.push({ atMs: this.#nowMs(), now });
    }
  }

  #arrange(fault: Fault): void {
    const { faults } = this.#cluster;
    switch (fault.what) {
      case 'lose-request':
        faults.loseRequest({ nth: fault.nth });
        break;
      case 'lose-reply':
        faults.loseReply({ nth: fault.nth });
        break;
      case 'delay-request':
        faults.delay({ nth: fault.nth }, { requestMs: real(fault.byMs) });
        break;
      case 'restart-service':
        this.#at(fault.atMs, () => void this.#service.restart());
        break;
      case 'kill-broker':
        this.#at(fault.atMs, () => this.#killBroker(fault.brokerId, fault.backAfterMs));
        break;
      case 'unclean-election':
        this.#at(fault.atMs, () => this.#cluster.partition(topic, 0).uncleanElection());
    }
  }

  #killBroker(brokerId: number, backAfterMs = brokerReturnsAfterMs): void {
    const broker = this.#cluster.broker(brokerId);
    if (broker.state !== 'running') return;
    broker.kill();
    this.#at(backAfterMs, () => broker.restart());
  }
}
