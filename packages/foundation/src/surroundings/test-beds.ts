/**
 * How a test bed tells a service what it provides. Only `@sendonce/testing` writes here, and `surroundings.ts` reads it. Copies share the
 * state, because a test runner may load a service's modules anew while the bed remains.
 */
import { sharedByCopies } from '../runtime/platform/shared-state.ts';

/** Creates a service's part in its place, or returns `null` to leave it alone. `create` is the function of the service's own copy. */
type Adopt = <Options extends object, Part>(
  options: Options,
  create: (options: Options) => Promise<Part>,
) => Promise<Part> | null;

/** What a bed's `environment()` does in the place of a service. */
export interface TestHost {
  /** Returns a transport to the bed's Kafka, in place of a Kafka transport with these options. */
  transport(options: unknown): object;
  readonly producer: Adopt;
  readonly consumer: Adopt;
  readonly client: Adopt;
  /** Returns a stand-in for `real`, which gives each test its own namespace. */
  deduplicator<Part extends object>(real: Part, create: (namespace: string) => Part): Part;
  /** Throws if an outbox's pool or PGlite may be a developer's, whose events a relay would move to the bed's Kafka. */
  checkDatabase(postgres: object): void;
  /** Names the bed's databases on servers. A wrapper hides a pool's settings, so each pool is also asked which one it reaches. */
  databaseNames(): readonly string[];
  /** Whether a service has a running consumer, for which no other bed's `idle()` would wait. */
  hasConsumers(): boolean;
}

interface TestEnvironment {
  /** The bed whose `environment()` was called last. It stays after the bed has closed, so that late work reaches no real server. */
  host: TestHost | null;
  /** The number of open transports and clients that may lead to real servers. It shows that a service was loaded before its bed. */
  unhosted: number;
}

interface TestBeds {
  readonly environment: TestEnvironment;
  /** Each bed's `Admit` function, by its clusters, its databases and the options of its clients. */
  readonly byObject: WeakMap<object, object>;
  /** The same, by the ports on which its Kafka is listening. */
  readonly byPort: Map<number, object>;
}

export const testBeds: TestBeds = {
  environment: sharedByCopies('test environment', { host: null, unhosted: 0 }),
  byObject: sharedByCopies('test beds', new WeakMap()),
  byPort: sharedByCopies('ports of test beds', new Map()),
};
