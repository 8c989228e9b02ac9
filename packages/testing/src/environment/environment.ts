/**
 * Makes a bed the environment of a service that is not written for it. The service finds the bed's databases through its variables. It
 * reaches the bed's Kafka whatever address it uses, because this class is the host that sendonce's `create…` functions ask first.
 *
 * @limit Test bed: `environment()` redirects only variables and sendonce's own connections to Kafka. An ORM or a migration tool that takes
 * its address from its code, from a configuration file, or from a variable whose name suggests no database, reaches that database. Only sendonce's
 * own parts refuse it. Read the address from `DATABASE_URL`, or map your variables with `aliases`.
 */
import { ConfigError, type ConsumeOptions, type Consumer, SendonceError } from '@sendonce/client';
import type { Admit, IdleParts, WatchedClient } from '@sendonce/client/internal';
import { type TestHost, testBeds } from '@sendonce/foundation';
import { callSite } from '@sendonce/postgres';
import type { Databases } from '../databases.ts';
import { withPrefixOf } from '../own-keys.ts';
import type { Round } from '../round.ts';
import { readEnvFiles } from '../variables/env-files.ts';
import { testBedVariable } from '../variables/marker.ts';
import { type Aliases, databasesIn, missingAliases, nowhere, redirects, removals } from '../variables/redirects.ts';
import { BareConsumers, type BareProducer, ResidentProducer } from './bare-parts.ts';
import type { EnvironmentSettings } from './options.ts';
import { ProcessVariables } from './process-variables.ts';
import { RedirectedTransport, redirectedKafka } from './redirected-transport.ts';
import { ResidentClient } from './resident-client.ts';
import { type BareDeduplicator, ResidentDeduplicator } from './resident-deduplicator.ts';
import { Residents } from './residents.ts';
import { ServiceDatabases, type SetUp } from './service-databases.ts';
import { withOptions } from './stand-in.ts';
import { Tripwire } from './tripwire.ts';

/** What an environment needs from its bed. */
export interface BedParts {
  readonly databases: Databases;
  /** Whether its Kafka has `autoCreateTopics`. */
  readonly createsTopics: boolean;
  round(): Round;
  /** Call it only during a turn. */
  createDatabase(): Promise<object>;
  inTurn<T>(work: () => Promise<T>): Promise<T>;
}

type Create<Part> = (options: object) => Promise<Part>;

interface GivenClientOptions {
  readonly kafka?: unknown;
  readonly postgres?: unknown;
}

const notReady = 'await-the-test-bed-before-you-import-the-service';

export class Environment {
  readonly #bed: BedParts;
  readonly #residents = new Residents();
  readonly #bareConsumers = new BareConsumers(this.#residents);
  readonly #serviceDatabases: ServiceDatabases;
  readonly #variables = new ProcessVariables();
  readonly #tripwire = new Tripwire();
  /** The clients, producers and consumers that wait for their turn, or are starting. */
  readonly #arrivals = new Set<Promise<unknown>>();
  #setUp: SetUp = { hasPostgres: false, variables: [] };
  #hasUnknownConsumer = false;

  constructor(bed: BedParts) {
    this.#bed = bed;
    this.#serviceDatabases = new ServiceDatabases(bed.databases);
    this.#residents.add(this.#bareConsumers);
  }

  /** Returns the first database with the variables, or only the variables. */
  async open({ postgres, aliases, rerunHandlers }: EnvironmentSettings): Promise<object> {
    if (testBeds.environment.unhosted > 0) throw tooLateError();
    if (postgres) this.#bed.databases.prepareForServices();
    const sources = [{ ...process.env }, ...readEnvFiles(process.cwd(), 'test', process.env)];
    if (postgres) refuseUnmapped(missingAliases(sources, aliases, this.#bed.databases.isOnGivenServer));
    const names = postgres ? databasesIn(sources) : null;
    // This precedes the first await, since a module's sibling imports do not wait for it.
    const withdrawn = { brokers: `${notReady}.invalid:9092`, databases: names?.map(() => nowhere(notReady)) ?? null };
    const pending = redirects(sources, withdrawn, aliases);
    this.#variables.set({ ...pending, [testBedVariable]: 'true' });
    this.#setUp = { hasPostgres: postgres, variables: Object.keys(pending) };
    testBeds.environment.host = this.#host(rerunHandlers);
    return this.#bed.inTurn(async () => {
      const pools: { readonly url: string }[] = [];
      for (const _ of names ?? [])
        pools.push((await this.#bed.createDatabase().catch(adviseNoPostgres)) as (typeof pools)[0]);
      if (postgres) this.#serviceDatabases.watchConnections();
      const servers = { brokers: await this.#tripwire.listen(), databases: names && pools.map(({ url }) => url) };
      const variables = Object.freeze(redirects(sources, servers, aliases));
      this.#variables.set(variables);
      for (const name of removals(sources)) this.#variables.remove(name);
      return Object.assign(pools[0] ?? {}, { variables });
    });
  }

  /** Waits for what the service has begun to start, and returns a function that lists what `idle()` must wait for. */
  async idleParts(): Promise<() => IdleParts[]> {
    do await Promise.allSettled(this.#arrivals).then(() => this.#residents.started());
    while (this.#arrivals.size > 0);
    return () => this.#residents.idleParts();
  }

  /** @throws {SendonceError} if something has used Kafka that `idle()` cannot wait for. */
  checkForStrangers(): void {
    if (this.#tripwire.wasTouched) throw strangerError();
    if (this.#hasUnknownConsumer) throw unknownConsumerError();
  }

  /** Runs the bed's own reset between the end of the service's parts and their start in `next`. */
  async reset(resetBed: () => Promise<void>, next: Round): Promise<void> {
    await this.#residents.restart(() => resetBed().then(() => this.#serviceDatabases.reset()), next);
    await this.#serviceDatabases.scheduleAgain();
  }

  close(closeBed: () => Promise<void>): Promise<void> {
    return this.#residents.restart(closeBed, null).finally(() => {
      this.#serviceDatabases.close();
      this.#tripwire.close();
      this.#variables.close();
    });
  }

  #host(rerunHandlers: boolean): TestHost {
    const isRedirected = (options: object): boolean => Object(options).transport instanceof RedirectedTransport;
    const onJoin = (): void => {
      this.#hasUnknownConsumer = true;
    };
    return {
      transport: (options) => new RedirectedTransport(() => this.#bed.round().kafka, onJoin, Object(options)),
      producer: (options, create) =>
        isRedirected(options) ? (this.#producer(options, create as never) as never) : null,
      consumer: (options, create) =>
        isRedirected(options) ? (this.#consumer(options, create as never) as never) : null,
      client: (options, create) =>
        isServices(options) ? (this.#client(options, create as never, rerunHandlers) as never) : null,
      deduplicator: (real, create) => this.#deduplicator(real as never, create as never) as never,
      checkDatabase: (postgres) => this.#serviceDatabases.check(postgres, this.#setUp),
      databaseNames: () => this.#serviceDatabases.names,
      hasConsumers: () => this.#residents.idleParts().some((each) => each.consumers().length > 0),
    };
  }

  /** A part starts during a turn, so that each reset either precedes it or restarts it. */
  #arrive<Part>(start: (round: Round) => Promise<Part>): Promise<Part> {
    const round = this.#bed.round();
    const arrival = this.#bed.inTurn(() => start(round));
    this.#arrivals.add(arrival);
    return arrival.finally(() => this.#arrivals.delete(arrival));
  }

  #producer(options: object, create: Create<BareProducer>): Promise<BareProducer> {
    const transport: RedirectedTransport = Reflect.get(options, 'transport');
    const producer = new ResidentProducer(this.#residents, ({ kafka }) =>
      create(withOptions(options, { transport: transport.on(kafka) })),
    );
    return this.#arrive(async (round) => {
      await producer.start(round);
      this.#residents.add(producer);
      return producer.standIn();
    });
  }

  #consumer(options: object, create: Create<Consumer>): Promise<Consumer> {
    const site = callSite()();
    return this.#arrive((round) => this.#bareConsumers.add(round, options as ConsumeOptions, site, create));
  }

  #deduplicator({ namespace }: BareDeduplicator, create: (namespace: string) => BareDeduplicator): BareDeduplicator {
    const deduplicator = new ResidentDeduplicator(namespace, create, this.#bed.round());
    this.#residents.add(deduplicator);
    return deduplicator.standIn();
  }

  #client(given: GivenClientOptions, create: Create<WatchedClient>, rerunHandlers: boolean): Promise<object> {
    const reruns = rerunHandlers && given.postgres !== undefined && { rerunHandlers };
    /** The pool or PGlite behind the option `postgres`, once that is admitted. */
    let admitted: { readonly ending?: boolean; readonly closed?: boolean } | undefined;
    const client = new ResidentClient(this.#residents, {
      hasEnded: () => admitted?.ending === true || admitted?.closed === true,
      start: (round, watcher) => {
        const kafka = given.kafka !== false && redirectedKafka(given.kafka, round.kafka, this.#bed.createsTopics);
        const options = withOptions(given, { ...reruns, kafka });
        const admit: Admit = async (settings, start) => {
          const { postgres } = settings;
          if (postgres !== undefined && postgres !== admitted)
            await this.#serviceDatabases.admit(postgres, this.#setUp);
          admitted = postgres as object | undefined;
          await this.#bed.databases.recordBaselines();
          return start(watcher, withPrefixOf(round, settings));
        };
        testBeds.byObject.set(options, admit);
        return create(options);
      },
    });
    return this.#arrive(async (round) => {
      await client.start(round);
      this.#residents.add(client);
      return client.standIn();
    });
  }
}

/** A client on a memory cluster is a test's own. Any other source of transports may call `createKafkaTransport`, so it counts as an address. */
function isServices(options: GivenClientOptions): boolean {
  const isValid = typeof options === 'object' && options !== null && !(Symbol.iterator in options);
  return isValid && !testBeds.byObject.has(options) && typeof Object(options.kafka).untilConsumed !== 'function';
}

function refuseUnmapped(missing: Aliases): void {
  const [first, ...others] = Object.keys(missing);
  if (first === undefined) return;
  const entry = (name: string, target: string): string => `${/^\w+$/.test(name) ? name : `'${name}'`}: '${target}'`;
  const entries = Object.entries(missing).map(([name, target]) => entry(name, target));
  const message = `The shell or a .env file has ${[first, ...others].join(', ')}, through which a migration would reach your own database. Call environment({ aliases: { ${entries.join(', ')} } }). If that is another kind of server, map only ${entry(first, 'keep')}.`;
  throw new ConfigError(message, ['aliases']);
}

function adviseNoPostgres(cause: unknown): never {
  if (!(cause instanceof ConfigError)) throw cause;
  // The bed's advice to use PGlite is for `database()`.
  const problem = cause.message.replace(/, or, for code without an ORM, [^.]*PGlite[^.]*/, '');
  const message = `${problem} If the service needs no Postgres server, call environment({ postgres: false }).`;
  throw new ConfigError(message, cause.fields, { cause });
}

function tooLateError(): ConfigError {
  const message =
    "A client or a Kafka transport was created before environment(), so it uses your own Kafka and database. Call environment() in your test runner's set-up file, or load the service with import() after it.";
  return new ConfigError(message, ['environment']);
}

function strangerError(): SendonceError {
  const message =
    'Something has connected to KAFKA_BROKERS that the test bed cannot wait for, such as a child process, a worker thread or another Kafka library. Run the service in the process of the tests, or give that code an address of bed.kafka.listen().';
  return new SendonceError(message, { code: 'TEST_BED' });
}

function unknownConsumerError(): SendonceError {
  const message =
    'The test bed cannot wait for a consumer of sendonce/kafkajs, or for one whose transport is wrapped. Start it in each test, and await bed.kafka.untilConsumed(groupId) instead of idle().';
  return new SendonceError(message, { code: 'TEST_BED' });
}
