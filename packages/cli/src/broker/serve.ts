import { Console } from 'node:console';
import { once } from 'node:events';
import { setFlagsFromString } from 'node:v8';
import { inOneLine } from '@sendonce/foundation';
import type { ClusterEvent } from '@sendonce/transport-memory';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import { type Control, loadControl } from '@sendonce/transport-memory/program';
import type { Surroundings } from '../command-line/surroundings.ts';
import type { Arguments } from './arguments.ts';

/** Runs a cluster until it is interrupted. */
export async function serve(args: Arguments, { stdout, stderr, interrupt }: Surroundings): Promise<void> {
  const output = new Console(stdout, stderr);
  const cluster = createMemoryCluster(args.cluster);
  await using address = await cluster.listen(args.listen);
  cluster.onEvent((event) => logRejection(event, output), ['connection-refused', 'batch-damaged']);
  await using control = args.control === undefined ? null : await openControl(cluster, args.control);
  if (args.isJson) output.log(JSON.stringify({ brokers: address.brokers, control: control?.url ?? null }));
  else {
    output.log(`Kafka for tests listens at ${address.brokers.join(',')}`);
    if (control !== null) output.log(`Faults and events: curl ${control.url}`);
    output.log('Press Ctrl-C to stop');
  }
  collectLessOften();
  if (!interrupt.aborted) await once(interrupt, 'abort');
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
function logRejection(event: ClusterEvent, output: Console): void {
  if (event.type !== 'connection-refused' && event.type !== 'batch-damaged') return;
  const what = event.type === 'batch-damaged' ? `a batch for ${event.topic}-${event.partition}` : 'a client';
  output.error(inOneLine(`broker ${event.brokerId} rejected ${what}: ${event.reason}`, 2_000));
}

/** Loaded lazily to keep start-up fast without `--control`. */
async function openControl(cluster: MemoryCluster, port: number): Promise<Control> {
  const { startControl } = await loadControl();
  return startControl(cluster, port);
}
