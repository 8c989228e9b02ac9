#!/usr/bin/env node
import { once } from 'node:events';
import { setFlagsFromString } from 'node:v8';
import { ConfigError } from '@sendonce/producer-core/transport';
import { createMemoryCluster, type MemoryCluster } from '../cluster.ts';
import type { ClusterEvent } from '../config/events.ts';
import { type Arguments, readArguments, usage } from './arguments.ts';
import type { Control } from './control.ts';

/** `npx @sendonce/transport-memory`: runs a cluster in its own process until Ctrl-C. */
async function run({ cluster: options, listen, control: controlPort }: Arguments): Promise<void> {
  const stopSignal = Promise.race(['SIGINT', 'SIGTERM'].map((signal) => once(process, signal)));
  const cluster = createMemoryCluster(options);
  await using address = await cluster.listen(listen);
  console.log(`Kafka for tests listens at ${address.brokers.join(',')}`);
  cluster.onEvent(logRejection, ['connection-refused', 'batch-damaged']);
  await using control = controlPort === undefined ? null : await openControl(cluster, controlPort);
  if (control !== null) console.log(`Faults and events: curl ${control.url}`);
  console.log('Press Ctrl-C to stop');
  collectLessOften();
  await stopSignal;
}

/**
 * V8 counts log buffers against a small heap limit and runs a full GC for every dozen megabytes stored, which took half
 * of the broker's time and freed almost nothing. This lets the heap quadruple between collections. It is not done in
 * `listen()`, which runs in the user's process.
 */
function collectLessOften(): void {
  // Bun does not use V8.
  if (!('bun' in process.versions)) setFlagsFromString('--heap-growing-percent=300');
}

/** Logs errors that the client cannot be sent or is unlikely to show. */
function logRejection(event: ClusterEvent): void {
  if (event.type === 'connection-refused') console.error(`broker ${event.brokerId} rejected a client: ${event.reason}`);
  if (event.type === 'batch-damaged')
    console.error(`broker ${event.brokerId} rejected a batch for ${event.topic}-${event.partition}: ${event.reason}`);
}

/** Loaded lazily to keep start-up fast without `--control`. */
async function openControl(cluster: MemoryCluster, port: number): Promise<Control> {
  const { startControl } = await import('./control.ts');
  return startControl(cluster, port);
}

try {
  const parsed = readArguments(process.argv.slice(2));
  if (parsed === null) console.log(usage);
  else await run(parsed);
} catch (error) {
  if (!(error instanceof ConfigError)) throw error;
  console.error(error.message);
  process.exitCode = 1;
}
