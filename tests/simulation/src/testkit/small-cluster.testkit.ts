import type { ProducerEvent, ProducerOptions, RecordMetadata } from '@sendonce/producer-core';
import { createSimulatedRuntime, type SimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster, type MemoryCluster, type MemoryClusterOptions } from '@sendonce/transport-memory';

/** A cluster on virtual time, with a record of what its producers report. */
export class SmallCluster {
  readonly runtime: SimulatedRuntime;
  readonly cluster: MemoryCluster;
  readonly events: ProducerEvent[] = [];
  readonly warnings: string[] = [];

  constructor(options: MemoryClusterOptions, seed = 1) {
    this.runtime = createSimulatedRuntime({ seed });
    this.cluster = createMemoryCluster({ latencyMs: { minMs: 1, maxMs: 10 }, ...options, runtime: this.runtime });
  }

  producerOptions(more: Partial<ProducerOptions> = {}): ProducerOptions {
    return {
      transport: this.cluster.transport(),
      runtime: this.runtime,
      hooks: { onEvent: (event) => void this.events.push(event) },
      logger: { info: () => {}, warn: (message: string) => void this.warnings.push(message) },
      ...more,
    };
  }

  play(scenario: () => Promise<void>): Promise<void> {
    return this.runtime.runUntilSettled(scenario());
  }

  pause(durationMs: number): Promise<void> {
    return new Promise((resolve) => this.runtime.schedule(durationMs, resolve));
  }

  values(topic: string): (string | null)[] {
    return this.cluster.records(topic).map(({ value }) => value);
  }
}

/** The record's offset, or the code of its error. */
export const outcomeOf = (sent: Promise<RecordMetadata>): Promise<number | string> =>
  sent.then(
    ({ offset }) => Number(offset),
    (error: { readonly code: string }) => error.code,
  );
