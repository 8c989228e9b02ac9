import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { type KafkaCluster, startKafka, withAdmin } from '@sendonce/test-services';
import { DelayingProxy } from './delaying-proxy.ts';

export interface TargetOptions {
  readonly brokers: 1 | 3;
  /** The default for each topic. */
  readonly partitions: number;
  readonly tls: boolean;
  /** Whether clients can reach the brokers through a proxy that adds a delay. */
  readonly hasProxy?: boolean;
}

/** How clients reach the brokers: directly, with TLS, or through the proxy. */
export interface Route {
  readonly tls?: boolean;
  readonly roundTripMs?: number | undefined;
  /** What a connection through the proxy carries in a round trip. By default there is no limit. */
  readonly windowBytes?: number;
}

/** What the clients send to. */
export interface Target extends AsyncDisposable {
  /** For people. */
  readonly name: string;
  /** The direct addresses, without TLS. */
  readonly bootstrap: readonly string[];
  /** PEM of the authority, for TLS. */
  readonly ca: string | undefined;
  /** Absent when it is only a program that throws records away. */
  readonly kafka: KafkaCluster | undefined;
  readonly pids: readonly number[];
  /** Sets the proxy's delay, and returns what a client needs to connect. */
  useRoute(route: Route): { readonly bootstrap: readonly string[]; readonly ca?: string };
  withTopic<T>(topic: string, use: () => Promise<T>, partitions?: number): Promise<T>;
}

const jvmArgs = { 1: ['-Xms1g', '-Xmx1g', '-XX:+UseG1GC'], 3: ['-Xms512m', '-Xmx768m', '-XX:+UseG1GC'] } as const;

/** A busy broker creates about this many partitions in the time for which the test services wait for a topic's leaders. */
const partitionsPerWait = 100;

async function createTopic(kafka: KafkaCluster, topic: string, partitions: number): Promise<void> {
  for (let allowedFor = partitionsPerWait; ; allowedFor += partitionsPerWait) {
    try {
      return await kafka.createTopic({ topic, partitions, replicationFactor: kafka.brokerIds.length });
    } catch (error) {
      if (allowedFor >= partitions) throw error;
    }
  }
}

export async function startKafkaTarget(options: TargetOptions): Promise<Target> {
  const { brokers, tls, hasProxy } = options;
  const proxy = hasProxy ? await DelayingProxy.start(brokers) : null;
  const kafka = await startKafka({
    brokers,
    jvmArgs: jvmArgs[brokers],
    config: { 'log.segment.delete.delay.ms': 100 },
    ...(tls ? { secured: { users: { bench: 'bench-secret' } } } : {}),
    ...(proxy && { advertise: proxy.ports }),
  });
  proxy?.leadTo(kafka.proxiedPorts);
  return {
    name: brokers === 1 ? '1 broker' : `${brokers} brokers, ${brokers} replicas`,
    bootstrap: kafka.bootstrap,
    ca: kafka.secured?.ca,
    kafka,
    pids: kafka.brokerIds.map((brokerId) => kafka.pid(brokerId)),
    useRoute: (route) => {
      if (route.tls) return { bootstrap: kafka.secured!.tls, ca: kafka.secured!.ca };
      if (route.roundTripMs === undefined) return { bootstrap: kafka.bootstrap };
      proxy!.roundTripMs = route.roundTripMs;
      proxy!.windowBytes = route.windowBytes ?? Number.POSITIVE_INFINITY;
      return { bootstrap: proxy!.bootstrap };
    },
    withTopic: async (topic, use, partitions = options.partitions) => {
      await createTopic(kafka, topic, partitions);
      try {
        return await use();
      } finally {
        await withAdmin(kafka.bootstrap, (admin) => admin.deleteTopics({ topics: [topic] }));
      }
    },
    [Symbol.asyncDispose]: () => {
      proxy?.[Symbol.dispose]();
      return kafka.stop();
    },
  };
}

/** Starts a cluster that has the listeners for all of these routes. */
export function startTargetFor(routes: readonly Route[], brokers: 1 | 3): Promise<Target> {
  const hasProxy = routes.some(({ roundTripMs }) => roundTripMs !== undefined);
  return startKafkaTarget({ brokers, partitions: 1, tls: routes.some(({ tls }) => tls), hasProxy });
}

async function firstLine(child: ChildProcess): Promise<string> {
  const [chunk] = (await once(child.stdout!, 'data')) as [Buffer];
  return String(chunk).trim();
}

/** `discard-broker.ts` in a process of its own: then nothing limits but the client. */
export async function startDiscardTarget(): Promise<Target> {
  const child = spawn(process.execPath, [join(import.meta.dirname, 'discard-broker.ts')], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const bootstrap = [await firstLine(child)];
  return {
    name: 'a program that responds and discards',
    bootstrap,
    ca: undefined,
    kafka: undefined,
    pids: child.pid === undefined ? [] : [child.pid],
    useRoute: () => ({ bootstrap }),
    withTopic: (_, use) => use(),
    [Symbol.asyncDispose]: async () => {
      const ended = once(child, 'exit');
      child.kill();
      await ended;
    },
  };
}
