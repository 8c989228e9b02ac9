/**
 * The one way in for `sendonce dev` and the test bed. Production code imports neither: it asks {@link surroundings} while it creates a part,
 * and never for an event. In production, no answer changes anything.
 *
 * `sendonce dev` announces itself in a variable (`dev-servers.ts`), and a test bed in state that copies share (`test-beds.ts`). Both are read
 * at each question, since a bed or a loader of `.env` files may come after this module. A bed may run under `dev`. It then keeps its own
 * servers, and gets the tuning of `dev`.
 */
import {
  type BrokerAddress,
  checkDevBrokers,
  type DevServers,
  devServers,
  isUnderDev,
  type KafkaAccess,
  kafkaAccessOf,
} from './dev-servers.ts';
import { testBeds } from './test-beds.ts';
import { devTuning, productionTuning, type Tuning } from './tuning.ts';

/** The database that a pool must reach: that of `sendonce dev`, or one of a test bed's. */
export type RequiredDatabase = Pick<DevServers, 'database' | 'serverStart'> | { readonly names: readonly string[] };

export interface Surroundings {
  /** Returns the settings that differ from production. */
  tuning(): Tuning;
  /** Whether errors may quote events' data, which under `dev` and in a test bed is made up. */
  showsValues(): boolean;
  /** Whether the values that libraries quote in errors are masked. A test bed masks them, so that a test sees what production would log. */
  masksValues(): boolean;
  /** Whether a client for these brokers gets a connection without TLS, whatever its settings say. */
  dropsTls(brokers: unknown): boolean;
  /** Returns a transport that replaces the one that the caller is about to create with these options. */
  transport(options: unknown): object | null;
  /** Creates a part in the caller's place, or returns `null`. `create` is the function of the caller's own copy. */
  adopt<Options extends object, Part>(
    kind: 'producer' | 'consumer' | 'client',
    options: Options,
    create: (options: Options) => Promise<Part>,
  ): Promise<Part> | null;
  /** Returns a stand-in for a deduplicator whose store no reset empties, or `null`. `create` returns the same with another namespace. */
  deduplicator<Part extends object>(real: Part, create: (namespace: string) => Part): Part | null;
  /** Returns the `Admit` function of whoever has provided one of a client's `objects`, or else its bootstrap address. */
  ownerOf(objects: readonly (object | null | undefined)[], bootstrap: unknown): object | null;
  /** Counts a transport or client that may lead to real servers, until the returned function is called, which must happen only once. */
  countOpen(): () => void;
  /** Returns a function that throws a `ConfigError` for forbidden bootstrap addresses, or `null` if all are allowed. */
  brokerCheck(): ((addresses: readonly BrokerAddress[]) => void) | null;
  /** Returns the options that replace a client's own ones, or `null` if those apply. */
  kafkaAccess(own: { readonly brokers?: unknown; readonly sasl?: unknown } | undefined): KafkaAccess | null;
  /** @throws {ConfigError} without connecting, if the settings of an outbox's pool or PGlite lead to a forbidden database. */
  checkDatabase(postgres: object): void;
  /** Returns the database that a pool must prove to reach before it is used, or `null` if it need not. */
  requiredDatabase(pool: object): RequiredDatabase | null;
}

const { environment, byObject, byPort } = testBeds;

/** Returns the `Admit` function of the test bed that listens at a bootstrap address. */
function bedAt(bootstrap: unknown): object | null {
  if (byPort.size === 0) return null;
  const port = /^(?:localhost|127\.0\.0\.1|\[::1\]):(\d+)/.exec(String(bootstrap))?.[1];
  return byPort.get(Number(port)) ?? null;
}

export const surroundings: Surroundings = {
  tuning() {
    const dev = devServers();
    return dev === null ? productionTuning : devTuning(dev);
  },
  showsValues: () => environment.host !== null || devServers() !== null,
  masksValues: () => environment.host !== null || !isUnderDev(),
  dropsTls: (brokers) => environment.host !== null || surroundings.kafkaAccess({ brokers }) !== null,
  transport: (options) => environment.host?.transport(options) ?? null,
  adopt: (kind, options, create) => environment.host?.[kind](options, create) ?? null,
  deduplicator: (real, create) => environment.host?.deduplicator(real, create) ?? null,
  ownerOf(objects, bootstrap) {
    const owned = objects.find((each) => each && byObject.has(each));
    return owned ? byObject.get(owned)! : bedAt(bootstrap);
  },
  countOpen() {
    environment.unhosted++;
    return () => void environment.unhosted--;
  },
  brokerCheck() {
    const dev = devServers();
    return dev && ((addresses) => checkDevBrokers(addresses, dev, byPort));
  },
  kafkaAccess(own) {
    const dev = devServers();
    if (dev === null || environment.host !== null) return null;
    if (bedAt(own?.brokers) === null) return kafkaAccessOf(dev.password);
    // A test bed's broker is reached as it is without `dev`, whose login the client may have read from the variables.
    const { password } = Object(own?.sasl);
    return password === dev.password ? kafkaAccessOf(undefined) : null;
  },
  checkDatabase: (postgres) => environment.host?.checkDatabase(postgres),
  requiredDatabase(pool) {
    const dev = devServers();
    if (byObject.has(pool)) return null;
    return environment.host === null ? dev : { names: environment.host.databaseNames() };
  },
};
