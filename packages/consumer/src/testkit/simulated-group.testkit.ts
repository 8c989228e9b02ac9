import { createProducer, type Producer, type ProducerRecord } from '@sendonce/producer-core';
import { createSimulatedRuntime, type SimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster, type MemoryCluster, type MemoryClusterOptions } from '@sendonce/transport-memory';
import {
  type Consumer,
  type ConsumerEvent,
  type ConsumerOptions,
  createConsumer,
  type OffsetTransaction,
} from '../index.ts';

type Given<Claim, BatchClaim, Transaction extends OffsetTransaction, Value> = Partial<
  ConsumerOptions<Claim, BatchClaim, Transaction, Value>
>;

/** A cluster in memory on virtual time, a producer, and consumers of the group `ledger` that read `payments`. */
export class SimulatedGroup {
  readonly runtime: SimulatedRuntime;
  readonly cluster: MemoryCluster;
  readonly events: ConsumerEvent[] = [];
  readonly warnings: string[] = [];
  readonly consumers: Consumer[] = [];
  #producer: Producer | null = null;

  constructor(partitions = 3, options: MemoryClusterOptions = {}, seed = 1) {
    this.runtime = createSimulatedRuntime({ seed });
    this.cluster = createMemoryCluster({
      brokers: 3,
      topics: { payments: { partitions, replicationFactor: 3 } },
      runtime: this.runtime,
      ...options,
    });
  }

  async consume<
    Claim = unknown,
    BatchClaim = unknown,
    Transaction extends OffsetTransaction = never,
    Value = Buffer | null,
  >(options: Given<Claim, BatchClaim, Transaction, Value>): Promise<Consumer> {
    const consumer = await createConsumer({
      transport: this.cluster.transport(),
      groupId: 'ledger',
      topics: ['payments'],
      runtime: this.runtime,
      hooks: { onEvent: (event) => void this.events.push(event) },
      logger: { info: () => {}, warn: (message) => void this.warnings.push(message) },
      ...options,
    });
    this.consumers.push(consumer);
    return consumer;
  }

  async producer(): Promise<Producer> {
    this.#producer ??= await createProducer({ transport: this.cluster.transport(), runtime: this.runtime });
    return this.#producer;
  }

  /** Sends values in order to one partition. */
  async send(values: readonly string[], partition = 0, more: Partial<ProducerRecord> = {}): Promise<void> {
    const producer = await this.producer();
    await Promise.all(values.map((value) => producer.send({ topic: 'payments', partition, value, ...more })));
  }

  committed(partition = 0): number | null {
    return this.cluster.committedOffset('ledger', 'payments', partition);
  }

  /** Lets virtual time pass until the condition is true. */
  async until(isSo: () => boolean): Promise<void> {
    while (!isSo()) await this.pause(1);
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => void this.runtime.schedule(ms, resolve));
  }

  /** Runs a scenario on virtual time, and closes everything at its end. */
  async play(scenario: () => Promise<void>, untilMs = 3_600_000): Promise<void> {
    const played = scenario().finally(async () => {
      await Promise.all(this.consumers.map((consumer) => consumer.close({ timeoutMs: 1_000 })));
      await this.#producer?.close();
    });
    await this.runtime.runUntilSettled(played, { untilMs });
  }

  eventsOf<T extends ConsumerEvent['type']>(type: T): Extract<ConsumerEvent, { readonly type: T }>[] {
    return this.events.filter((event): event is Extract<ConsumerEvent, { readonly type: T }> => event.type === type);
  }
}

export const groupProtocols = ['classic', 'consumer'] as const;

export const numbers = (count: number, from = 0): string[] =>
  Array.from({ length: count }, (_, index) => String(from + index));
