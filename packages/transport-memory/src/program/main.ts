#!/usr/bin/env node
import { once } from 'node:events';
import { setFlagsFromString } from 'node:v8';
import { ConfigError } from '@sendonce/producer-core/transport';
import { createMemoryCluster, type MemoryCluster } from '../cluster.ts';
import type { ClusterEvent } from '../config/events.ts';
import { readArguments, usage, type Wishes } from './arguments.ts';
import type { Control } from './control.ts';

/** `npx @sendonce/transport-memory`: a cluster in a process of its own, until Ctrl-C. */
async function run({ cluster: options, listen, control: controlPort }: Wishes): Promise<void> {
  const asked = Promise.race(['SIGINT', 'SIGTERM'].map((signal) => once(process, signal)));
  const cluster = createMemoryCluster(options);
  await using address = await cluster.listen(listen);
  console.log(`Kafka for tests listens at ${address.brokers.join(',')}`);
  cluster.onEvent(complain, ['connection-refused', 'batch-damaged']);
  await using control = controlPort === undefined ? null : await openControl(cluster, controlPort);
  if (control !== null) console.log(`Faults and events: curl ${control.url}`);
  console.log('Ctrl-C ends it');
  collectLessOften();
  await asked;
}

/**
 * The engine counts the logs' bytes against the limit of a heap that is small, and goes through all of that heap for every dozen
 * megabytes that are stored: half of the broker's work, with next to nothing to free. With this it waits until there is
 * four times as much, as it does by itself for a heap that grows fast. Only here: `listen()` is a guest in its process.
 */
function collectLessOften(): void {
  // Bun has another engine.
  if (!('bun' in process.versions)) setFlagsFromString('--heap-growing-percent=300');
}

/** Says what a client can't be told, or is unlikely to show. */
function complain(event: ClusterEvent): void {
  if (event.type === 'connection-refused') console.error(`broker ${event.brokerId} refused a client: ${event.reason}`);
  if (event.type === 'batch-damaged')
    console.error(`broker ${event.brokerId} refused a batch for ${event.topic}-${event.partition}: ${event.reason}`);
}

/** The first record shouldn't wait for an HTTP server that most don't need. */
async function openControl(cluster: MemoryCluster, port: number): Promise<Control> {
  const { startControl } = await import('./control.ts');
  return startControl(cluster, port);
}

try {
  const wishes = readArguments(process.argv.slice(2));
  if (wishes === null) console.log(usage);
  else await run(wishes);
} catch (error) {
  if (!(error instanceof ConfigError)) throw error;
  console.error(error.message);
  process.exitCode = 1;
}
