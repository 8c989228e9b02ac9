/**
 * How a test bed's `environment()` takes over what a service creates, although no production code imports `@sendonce/testing`.
 *
 * `createKafkaTransport`, `createProducer`, `createConsumer`, `createOutbox` and `createClient` each ask {@link testEnvironment} first. In
 * production it has no host, and they only count what is open, so that a bed can tell that a service was loaded before it.
 */
import { sharedByCopies } from '../runtime/platform/shared-state.ts';

/** Creates a service's part in its place, or returns `null` to leave it alone. `create` is the function of the service's own copy. */
type Adopt = <Options extends object, Part>(
  options: Options,
  create: (options: Options) => Promise<Part>,
) => Promise<Part> | null;

export interface TestHost {
  /** Returns a transport to the bed's Kafka. */
  transport(): object;
  readonly producer: Adopt;
  readonly consumer: Adopt;
  readonly client: Adopt;
  /** Throws if an outbox's pool or PGlite may be a developer's, whose events a relay would move to the bed's Kafka. */
  checkDatabase(postgres: object): void;
  /** Whether a service has a running consumer, for which no other bed's `idle()` would wait. */
  hasConsumers(): boolean;
}

interface TestEnvironment {
  /** The bed whose `environment()` was called last. It stays after the bed has closed, so that late work reaches no real server. */
  host: TestHost | null;
  /** The number of open transports and clients that may lead to real servers. */
  unhosted: number;
}

export const testEnvironment: TestEnvironment = sharedByCopies('test environment', { host: null, unhosted: 0 });

/** Counts a transport or client until the returned function is called, which must happen only once. */
export function countUnhosted(): () => void {
  testEnvironment.unhosted++;
  return () => void testEnvironment.unhosted--;
}

/**
 * The test beds, by their clusters, their databases and the options of their clients. Copies share the map, because a test runner may load a
 * service's modules anew while the bed remains.
 */
export const testBeds: WeakMap<object, unknown> = sharedByCopies('test beds', new WeakMap());

/** The test beds whose Kafka is listening, by port. */
export const testBedPorts: Map<number, unknown> = sharedByCopies('ports of test beds', new Map());
