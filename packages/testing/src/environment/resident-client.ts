import type { Client, ConsumeOptions, Consumer } from '@sendonce/client';
import type { IdleParts, WatchedClient, Watcher } from '@sendonce/client/internal';
import { callSite } from '@sendonce/postgres';
import { namespaceIn } from '../own-keys.ts';
import { closeMs, type Round } from '../round.ts';
import type { Resident, Residents } from './residents.ts';
import { closingWith, following, withOptions } from './stand-in.ts';

type Topics = Parameters<Client['ensureTopics']>[0];
type Consume = (options: ConsumeOptions, adapter?: unknown) => Promise<Consumer>;

export interface ClientSource {
  start(round: Round, watcher: Watcher): Promise<WatchedClient>;
  /** Whether the service has ended the client's pool, or closed its PGlite. */
  hasEnded(): boolean;
}

/** The client of a service under `environment()`. */
export class ResidentClient implements Resident {
  readonly #residents: Residents;
  readonly #source: ClientSource;
  readonly #clients = new Map<Round, WatchedClient>();
  readonly #topics = new Map<string, Topics>();
  #round!: Round;
  #isClosed = false;

  constructor(residents: Residents, source: ClientSource) {
    this.#residents = residents;
    this.#source = source;
  }

  get isOver(): boolean {
    return this.#isClosed || this.#source.hasEnded();
  }

  async start(round: Round): Promise<void> {
    const client = await this.#source.start(round, round.mistakes.watcher());
    this.#clients.set(round, client);
    this.#round = round;
    this.#residents.noteClient(client, round);
    if (this.#isClosed) return client.close({ timeoutMs: 0 });
    for (const topics of this.#topics.values()) await client.ensureTopics(topics);
  }

  stop(): Promise<void> {
    return this.#latest.close({ timeoutMs: closeMs });
  }

  idleParts(): IdleParts | null {
    return this.#latest.health().state === 'running' ? this.#latest.idleParts() : null;
  }

  /** Returns what the service gets from `createClient`. */
  standIn(): Client {
    const residents = this.#residents;
    const own = (): WatchedClient => residents.partOf(this.#clients, this.#latest);
    const use = <T>(call: (client: Client) => Promise<T>): Promise<T> => residents.afterReset(() => call(own()));
    return following<Client>(own, {
      producer: following(() => own().producer, {
        send: (...args) => use(({ producer }) => producer.send(...args)),
        sendBatch: (...args) => use(({ producer }) => producer.sendBatch(...args)),
      }),
      outbox: own().outbox && following(() => own().outbox!),
      relay: own().relay && following(() => own().relay!),
      transaction: (work) => use((client) => client.transaction(work)),
      publish: (...args) => use((client) => client.publish(...args)),
      cancel: (...args) => use((client) => client.cancel(...args)),
      ensureTopics: (topics) => use((client) => residents.starting(this.#ensureTopics(client, topics))),
      consume: ((...args: Parameters<Consume>) => {
        const site = callSite()();
        return use(() => residents.starting(this.#consume(args, site)));
      }) as Client['consume'],
      ...closingWith((options: Parameters<Client['close']>[0]) => {
        this.#isClosed = true;
        return this.#latest.close(options);
      }),
    });
  }

  get #latest(): WatchedClient {
    return this.#clients.get(this.#round)!;
  }

  async #ensureTopics(client: Client, topics: Topics): Promise<void> {
    await client.ensureTopics(topics);
    this.#topics.set(JSON.stringify(topics), topics);
  }

  #consume([options, adapter]: Parameters<Consume>, site: string | null): Promise<Consumer> {
    const start = (): Promise<Consumer> => (this.#latest.consume as Consume)(withKeysOf(this.#round, options), adapter);
    return this.#residents.subscriptions.add({ options, site, start, isOver: () => this.isOver });
  }
}

/** No reset empties a store of the consumer's own, such as one in Redis, so each test gets a namespace in it. */
function withKeysOf(round: Round, options: ConsumeOptions): ConsumeOptions {
  const { dedup, groupId }: { dedup?: { store?: unknown; namespace?: string }; groupId: string } = Object(options);
  if (dedup?.store === undefined) return options;
  return withOptions(options, {
    dedup: { ...dedup, namespace: namespaceIn(round, String(dedup.namespace ?? groupId)) },
  });
}
