import { type Consumer, type ConsumerEvent, type ConsumerOptions, createConsumer } from '@sendonce/consumer';
import { consumerGroupHeartbeat, fetch, heartbeat, offsetCommit } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime, type SimulatedRuntime } from '@sendonce/producer-core/testing';
import type { ProtocolRequestOptions, ProtocolTransport } from '@sendonce/producer-core/transport';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import { expect, onTestFinished } from 'vitest';
import { SimulatedProcess } from '../simulated-process.ts';
import { SlowNetwork, type Slowness } from '../wire/slow-network.ts';
import { quiet } from './world.ts';

export const mebibyte: number = 1024 * 1024;
export const topic = 'payments';
const groupRequests = [heartbeat.key, consumerGroupHeartbeat.key, offsetCommit.key];

/** A link that queues 64 KiB for each connection. */
export function link(latencyMs: number, megabitsPerSecond = 10_000): Partial<Slowness> {
  return { latencyMs, bytesPerSecond: megabitsPerSecond * 125_000, queueBytes: 65_536 };
}

export interface Setup {
  readonly link: Partial<Slowness>;
  readonly partitions?: number;
  readonly records?: number;
  readonly valueBytes?: number;
  readonly handlerMs?: number;
  readonly consumerByteRate?: number;
  readonly options?: Pick<
    ConsumerOptions,
    'fetchAheadBytes' | 'groupProtocol' | 'heartbeatIntervalMs' | 'sessionTimeoutMs'
  >;
  /** Changes a fetch's options, or fails the fetch by throwing. */
  readonly beforeFetch?: (options: ProtocolRequestOptions) => ProtocolRequestOptions;
}

/** What has happened since the last look. */
export interface Seen {
  /** The most bytes that backlog requests had in flight. */
  windowBytes: number;
  failedFetches: number;
  /** The longest time without a handled record. */
  pauseMs: number;
  /** The longest time that a heartbeat or a commit took. */
  groupRequestMs: number;
  /** The longest time that one went on after a later fetch had overtaken it. Until then, congestion may restart its timeout. */
  overtakenMs: number;
  readonly connections: Set<string>;
}

export interface Backlog {
  readonly runtime: SimulatedRuntime;
  readonly cluster: MemoryCluster;
  readonly consumer: Consumer;
  readonly network: SlowNetwork;
  readonly process: SimulatedProcess;
  readonly events: readonly ConsumerEvent[];
  readonly warnings: readonly string[];
  /** Runs until `count` more records are handled for the first time. No record may be skipped. */
  handle(count: number): Promise<Seen & { readonly tookMs: number; readonly repeats: number }>;
}

export const lossesOf = ({ events }: Pick<Backlog, 'events'>): number =>
  events.filter(({ type }) => type === 'partitions-lost').length;

/** Starts a consumer on a backlog of one broker, behind a simulated link. */
export async function startBacklog(setup: Setup): Promise<Backlog> {
  const { partitions = 12, records = 1_200, valueBytes = 100_000, handlerMs, consumerByteRate } = setup;
  const runtime = createSimulatedRuntime({ seed: 1 });
  const topics = { [topic]: { partitions, configs: { 'max.message.bytes': String(2 * valueBytes + 100_000) } } };
  const cluster = createMemoryCluster({ runtime, brokers: 1, topics, ...(consumerByteRate && { consumerByteRate }) });
  const producing = { transport: cluster.transport(), runtime, logger: quiet, compression: 'none' } as const;
  const producer = await runtime.runUntilSettled(
    createProducer({ ...producing, batchSize: 210_000, maxRequestSize: 16 * mebibyte }),
  );
  const value = Buffer.alloc(valueBytes);
  const all = Array.from({ length: records }, (_, index) => ({ topic, partition: index % partitions, value }));
  for (let at = 0; at < records; at += 12) await runtime.runUntilSettled(producer.sendBatch(all.slice(at, at + 12)));
  await runtime.runUntilSettled(producer.close());

  const network = new SlowNetwork(cluster, 1, runtime);
  network.set(setup.link);
  const process = new SimulatedProcess(runtime);
  const transport = network.transport(process);
  const nothingSeen = (): Seen => ({
    windowBytes: 0,
    failedFetches: 0,
    pauseMs: 0,
    groupRequestMs: 0,
    overtakenMs: 0,
    connections: new Set(),
  });
  let seen = nothingSeen();
  let inFlightBytes = 0;
  const fetches: { readonly sentAtMs: number; readonly endedAtMs: number }[] = [];
  const request: ProtocolTransport['request'] = async (brokerId, api, body, options) => {
    const isFetch = api.key === fetch.key;
    // A poll on a backlog connection is short.
    const isBacklog = isFetch && options.connection !== 'fetch 0' && Number(Reflect.get(body, 'maxWaitMs')) >= 500;
    const bytes = isBacklog ? Number(Reflect.get(body, 'maxBytes')) : 0;
    const sentAtMs = runtime.monotonicMs();
    inFlightBytes += bytes;
    seen.windowBytes = Math.max(seen.windowBytes, inFlightBytes);
    if (bytes > 0) seen.connections.add(options.connection);
    try {
      return await transport.request(brokerId, api, body, (isFetch && setup.beforeFetch?.(options)) || options);
    } catch (error) {
      if (isFetch) seen.failedFetches++;
      throw error;
    } finally {
      inFlightBytes -= bytes;
      const endedAtMs = runtime.monotonicMs();
      if (isFetch) fetches.push({ sentAtMs, endedAtMs });
      if (groupRequests.includes(api.key)) {
        const overtaking = fetches.find((each) => each.sentAtMs > sentAtMs);
        seen.groupRequestMs = Math.max(seen.groupRequestMs, endedAtMs - sentAtMs);
        seen.overtakenMs = Math.max(seen.overtakenMs, endedAtMs - (overtaking?.endedAtMs ?? endedAtMs));
      }
    }
  };

  const events: ConsumerEvent[] = [];
  const warnings: string[] = [];
  const nextOffsets = new Array<number>(partitions).fill(0);
  const counts = { left: 0, repeats: 0, skips: 0 };
  let handledAtMs: number | null = null;
  let done = Promise.withResolvers<void>();
  const consumer = await runtime.runUntilSettled(
    createConsumer({
      ...setup.options,
      transport: { ...process.wrapProtocol(transport), request },
      runtime: process.runtime,
      groupId: 'ledger',
      topics: [topic],
      hooks: { onEvent: (event) => void events.push(event) },
      logger: ({ level, code }) => void (level === 'warn' && warnings.push(String(code))),
      handle: async ({ partition, offset }) => {
        if (handlerMs !== undefined) await new Promise<void>((resolve) => void runtime.schedule(handlerMs, resolve));
        const nowMs = runtime.monotonicMs();
        seen.pauseMs = Math.max(seen.pauseMs, nowMs - (handledAtMs ?? nowMs));
        handledAtMs = nowMs;
        if (offset < nextOffsets[partition]!) counts.repeats++;
        else if (offset > nextOffsets[partition]!++) counts.skips++;
        else if (--counts.left === 0) done.resolve();
      },
    }),
  );
  onTestFinished(async () => {
    network.set({});
    await runtime.runUntilSettled(consumer.close());
  });
  const handle: Backlog['handle'] = async (count) => {
    const fromMs = runtime.monotonicMs();
    seen = nothingSeen();
    counts.left += count;
    done = Promise.withResolvers();
    if (counts.left > 0) await runtime.runUntilSettled(done.promise);
    expect(counts.skips).toBe(0);
    return { ...seen, tookMs: runtime.monotonicMs() - fromMs, repeats: counts.repeats };
  };
  return { runtime, cluster, consumer, network, process, events, warnings, handle };
}
