import { captureContext, type Runtime } from '@sendonce/foundation';
import type { EpochStore } from '@sendonce/producer-core/transport';
import { withdrawnError } from '../model/errors.ts';
import type { ProducerTable } from '../postgres/producer-table.ts';

/** Serves the producer's requests for epochs from the database. They run one at a time, so that many topics cannot fill the pool. */
export class Epochs {
  readonly #table: ProducerTable;
  readonly #holder: string;
  readonly #runtime: Runtime;
  /** The topics of the pending requests, oldest first. */
  readonly #pending: string[] = [];
  #startedAtMs = 0;
  #last: Promise<unknown> = Promise.resolve();

  constructor(table: ProducerTable, holder: string, runtime: Runtime) {
    this.#table = table;
    this.#holder = holder;
    this.#runtime = runtime;
  }

  /** How long the current statement has taken so far. */
  get busyMs(): number {
    return this.#pending.length === 0 ? 0 : this.#runtime.monotonicMs() - this.#startedAtMs;
  }

  /** Whether the topic's records wait for the database, and not for Kafka. */
  isAwaitedBy(topic: string): boolean {
    return this.#pending.includes(topic);
  }

  /** Returns a permit's `epochsOf`. Its statements run in the caller's async context, and only while `isPermitted`. */
  storesFor(isPermitted: () => boolean): (topic: string, incarnation: string) => EpochStore {
    const asRelay = captureContext();
    return (topic, incarnation) => {
      const owner = { holder: this.#holder, topic, incarnation };
      const request = <T>(statement: () => Promise<T>): Promise<T> =>
        this.#enqueue(topic, () => (isPermitted() ? asRelay(statement) : Promise.reject(withdrawnError())));
      return {
        next: () => request(() => this.#table.next(owner)),
        begin: (producerId) => request(() => this.#table.begin(owner, producerId)),
      };
    };
  }

  #enqueue<T>(topic: string, work: () => Promise<T>): Promise<T> {
    if (this.#pending.push(topic) === 1) this.#startedAtMs = this.#runtime.monotonicMs();
    const result = this.#last.then(work).finally(() => {
      this.#pending.shift();
      this.#startedAtMs = this.#runtime.monotonicMs();
    });
    this.#last = result.catch(() => {});
    return result;
  }
}
