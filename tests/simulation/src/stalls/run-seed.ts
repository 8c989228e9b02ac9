import type { PGlite } from '@electric-sql/pglite';
import { type Client, createClient } from '@sendonce/client';
import { createSimulatedRuntime, type SimulatedRuntime } from '@sendonce/producer-core/testing';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { useVirtualClock } from '../path/database.ts';
import { quiet } from '../path/world.ts';
import { Rng } from '../rng.ts';
import { brokerIds, type Fault, type Scene, topicOptions } from './faults.ts';
import { Network } from './network.ts';

// See rule H1. One client publishes to every partition of two topics, and consumes them, so events always wait for a partition that
// stands still. A fault begins, lasts, and ends. Once a second, `health().reasons` is compared with what has really moved.

export interface StallRun {
  readonly seed: number;
  /** Without a fault, the client must never give a reason. */
  readonly fault: Fault | null;
  /** With a database, events go through the outbox. */
  readonly db: PGlite | undefined;
}

export interface StallResult {
  readonly violations: readonly string[];
  /** Whether any partition has stood still for long enough to need a reason. */
  readonly hasStalled: boolean;
}

const topics = ['orders', 'refunds'];
const publishEveryMs = 2_000;
const reportedAfterMs = 30_000;
const resumesWithinMs = 60_000;
/** The reason of the standstill `resuming`, which stands between a cause's end and the next handled event. */
const resuming = /has just ended/;

/** What has happened to one partition. Times are on the run's clock. */
class Track {
  readonly topic: string;
  readonly partition: number;
  /** When a write was last acknowledged, or its caller was told that it had failed. */
  writtenAtMs = 0;
  /** Since when the consumer has reported a lag and handled nothing, or `null` while it is caught up. */
  laggingSinceMs: number | null = null;
  /** When the newest of the handled events was published. */
  handledUpToMs = -1;

  constructor(topic: string, partition: number) {
    this.topic = topic;
    this.partition = partition;
  }
}

export async function runStallSeed(run: StallRun): Promise<StallResult> {
  const runtime = createSimulatedRuntime({ seed: run.seed });
  using _clock = useVirtualClock(runtime);
  await run.db?.exec('DROP SCHEMA IF EXISTS sendonce CASCADE');
  return await runtime.runUntilSettled(new Run(run, runtime).live());
}

class Run {
  readonly #run: StallRun;
  readonly #runtime: SimulatedRuntime;
  readonly #scene: Scene;
  readonly #tracks = topics.flatMap((topic) => [0, 1, 2].map((partition) => new Track(topic, partition)));
  readonly #violations = new Map<string, string>();
  #hasStalled = false;
  #publishAtMs = 0;

  constructor(run: StallRun, runtime: SimulatedRuntime) {
    this.#run = run;
    this.#runtime = runtime;
    const dice = runtime.fork('dice');
    const rng = new Rng(() => dice.random());
    const cluster = createMemoryCluster({
      runtime: runtime.fork('cluster'),
      brokers: brokerIds.length,
      topics: Object.fromEntries(topics.map((topic) => [topic, topicOptions])),
      latencyMs: { minMs: 0, maxMs: rng.pick([2, 20, 200]) },
    });
    const { topic, partition } = rng.pick(this.#tracks);
    const network = new Network(cluster, brokerIds.length, runtime);
    const leader = cluster.partition(topic, partition).leader!;
    this.#scene = { cluster, network, rng, topic, partition, leader, handlerWaitsFor: null };
  }

  async live(): Promise<StallResult> {
    const { fault } = this.#run;
    const scene = this.#scene;
    const { cluster, rng } = scene;
    const client = await this.#start();
    await this.#work(client, rng.int(5_000, 15_000));
    await fault?.begin(scene);
    // The longer time outlasts `deliveryTimeoutMs`.
    await this.#work(client, rng.pick([50_000, 50_000, 170_000]) + (fault?.graceMs ?? 0));
    cluster.faults.clear();
    for (const broker of brokerIds.map((each) => cluster.broker(each))) {
      if (broker.state === 'paused') broker.resume();
      else if (broker.state === 'killed') broker.restart();
    }
    fault?.end?.(scene);
    const soundAtMs = this.#nowMs;
    const stuck = (): Track[] => this.#tracks.filter(({ handledUpToMs }) => handledUpToMs < soundAtMs);
    await this.#work(client, resumesWithinMs, () => stuck().length === 0 && client.health().reasons.length === 0);
    for (const { topic, partition } of stuck()) this.#report('resume', `${topic}-${partition} has not resumed`, client);
    if (client.health().reasons.length > 0) this.#report('left', 'a reason is left', client);
    await client.close();
    return { violations: [...this.#violations.values()], hasStalled: this.#hasStalled };
  }

  async #start(): Promise<Client> {
    const { db, fault } = this.#run;
    const { cluster, network, rng } = this.#scene;
    const runtime = this.#runtime;
    const isOverNetwork = rng.chance(0.7) || fault?.needsNetwork === true;
    const client = await createClient({
      kafka: { transport: () => this.#watched(isOverNetwork ? network.transport() : cluster.transport()) },
      ...(db && { postgres: db, migrate: true, relay: { pollIntervalMs: 1_000, runtime } }),
      producer: { runtime },
      logger: quiet,
    });
    const consumer = await client.consume({
      groupId: 'billing',
      topics,
      groupProtocol: rng.pick(['classic', 'consumer']),
      runtime,
      // PGlite runs one transaction at a time, so a handler that waited inside one would stop the outbox too.
      dedup: false,
      handle: async ({ topic, partition, value }) => {
        const scene = this.#scene;
        if (topic === scene.topic && partition === scene.partition) await scene.handlerWaitsFor;
        // A healthy client is busy: its handlers are slower than its publishers for a while.
        if (fault === null && this.#nowMs < 45_000) await this.#sleep(rng.int(0, 8_000));
        const track = this.#trackOf(topic, partition);
        track.handledUpToMs = Math.max(track.handledUpToMs, Number(String(value)));
        track.laggingSinceMs = null;
      },
    });
    while (consumer.health().partitions.length < this.#tracks.length) await this.#sleep(100);
    for (const track of this.#tracks) track.writtenAtMs = this.#nowMs;
    return client;
  }

  #watched(transport: ProtocolTransport): ProtocolTransport {
    const produce = transport.produce.bind(transport);
    transport.produce = async (brokerId, request) => {
      const results = await produce(brokerId, request);
      for (const { topic, partition, errorCode } of results)
        if (errorCode === 0) this.#trackOf(topic, partition).writtenAtMs = this.#nowMs;
      return results;
    };
    return transport;
  }

  async #work(client: Client, forMs: number, isDone = (): boolean => false): Promise<void> {
    for (const untilMs = this.#nowMs + forMs; this.#nowMs < untilMs && !isDone();) {
      if (this.#nowMs >= this.#publishAtMs) this.#publish(client);
      await this.#sleep(1_000);
      this.#check(client);
    }
  }

  #publish(client: Client): void {
    this.#publishAtMs = this.#nowMs + publishEveryMs;
    for (const track of this.#tracks) {
      const { topic, partition } = track;
      client.publish({ topic, partition, key: `k${partition}`, value: String(this.#nowMs) }).catch(() => {
        track.writtenAtMs = this.#nowMs;
      });
    }
  }

  #check(client: Client): void {
    const { fault } = this.#run;
    const { reasons, consumers } = client.health();
    if (fault === null && reasons.length > 0) this.#report('false', 'a healthy client gives a reason', client);
    for (const track of this.#tracks) {
      const { topic, partition } = track;
      const lag = consumers[0]!.partitions.find((each) => each.topic === topic && each.partition === partition)?.lag;
      track.laggingSinceMs = lag ? (track.laggingSinceMs ?? this.#nowMs) : null;
      const sinceMs = Math.min(track.writtenAtMs + publishEveryMs, track.laggingSinceMs ?? this.#nowMs);
      if (this.#nowMs - sinceMs < reportedAfterMs + (fault?.graceMs ?? 0)) continue;
      this.#hasStalled = true;
      const explains = (reason: string): boolean => fault?.cause?.test(reason) || resuming.test(reason);
      if (!reasons.some((reason) => reason.includes(topic) && explains(reason)))
        this.#report(topic, `${topic}-${partition} has stalled, and no reason gives its topic and the cause`, client);
    }
  }

  /** Keeps the first violation of each kind. */
  #report(kind: string, what: string, client: Client): void {
    const text = `At ${Math.round(this.#nowMs / 1_000)} s, ${what}. Reasons: ${JSON.stringify(client.health().reasons)}`;
    if (!this.#violations.has(kind)) this.#violations.set(kind, text);
  }

  #trackOf(topic: string, partition: number): Track {
    return this.#tracks.find((each) => each.topic === topic && each.partition === partition)!;
  }

  get #nowMs(): number {
    return this.#runtime.monotonicMs();
  }

  #sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => void this.#runtime.schedule(delayMs, resolve));
  }
}
