import { idempotencyKeyHeader } from '@sendonce/consumer-dedup';
import { createProducer, type Producer, type ProducerRecord } from '@sendonce/producer-core';
import type { Runtime } from '@sendonce/producer-core/transport';
import { Rng } from '../rng.ts';
import { type ConsumingWorld, pauseFor, quiet } from './world.ts';

function producerIn({ cluster, plan }: ConsumingWorld, runtime: Runtime): Promise<Producer> {
  return createProducer({
    transport: cluster.transport(),
    runtime,
    // It has to see that topics grow.
    metadataMaxAgeMs: 1_000,
    batchSize: plan.valueBytes || undefined,
    logger: quiet,
  });
}

/** Produces the records that the group consumes. */
export class Workload {
  readonly #world: ConsumingWorld;
  readonly #producer: Producer;
  readonly #rng: Rng;

  private constructor(world: ConsumingWorld, producer: Producer, rng: Rng) {
    this.#world = world;
    this.#producer = producer;
    this.#rng = rng;
  }

  /** Resolves when the plan's history is in the log. */
  static async start(world: ConsumingWorld): Promise<Workload> {
    const runtime = world.runtime.fork('sending');
    const producer = await producerIn(world, runtime);
    const workload = new Workload(world, producer, new Rng(() => runtime.random()));
    workload.#enqueue(world.plan.history);
    await producer.flush();
    return workload;
  }

  /** Records come all the time, to any partition. */
  async run(): Promise<void> {
    const { plan, runtime } = this.#world;
    for (let sent = 0; runtime.monotonicMs() < plan.durationMs && sent < plan.messagesMax;) {
      const count = this.#rng.scale(1, Math.min(plan.burstMax, plan.messagesMax));
      sent += count;
      this.#enqueue(count);
      await pauseFor(this.#world, this.#rng.gapMs(plan.sendGapMs));
    }
  }

  /** Half of the runs end with a record in each partition, which shows one that nobody reads. In the others, idle partitions must recover too. */
  async finish(): Promise<void> {
    const { plan, ledger, runtime } = this.#world;
    const isEachWritten = this.#rng.chance(0.5);
    await this.#producer.close();
    if (!isEachWritten) return;
    // The first producer may not know a partition that has just been added.
    await using last = await producerIn(this.#world, runtime.fork('last records'));
    for (const { topic, partition } of ledger.partitionsOf(plan.topics))
      last.enqueue({ ...this.#record(topic, null), partition });
  }

  #enqueue(count: number): void {
    const { plan } = this.#world;
    const rng = this.#rng;
    for (let index = 0; index < count; index++) {
      const key = rng.chance(0.1) ? null : `k${rng.int(1, plan.keys)}`;
      this.#producer.enqueue(this.#record(rng.pick(plan.topics), key));
    }
  }

  #record(topic: string, key: string | null): ProducerRecord {
    const { ledger, coverage, plan } = this.#world;
    const value = ledger.produces(key).padEnd(plan.valueBytes);
    coverage.add('messages sent');
    return { topic, key, value, ...(plan.effects === 'database' && { headers: { [idempotencyKeyHeader]: value } }) };
  }
}
