/**
 * Residents are the clients, producers and consumers of a service under `environment()`, which creates them only once. Emptying the tables
 * under a live client would be faster, but would leak running handlers, failures and unsent records. So a reset closes the real parts, and
 * starts new ones with the same options, topics and consumers. The service holds stand-ins, which follow the current parts.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { IdleParts, WatchedClient } from '@sendonce/client/internal';
import { platformRuntime, within } from '@sendonce/foundation';
import { waitMs } from '../database.ts';
import type { Round } from '../round.ts';
import { Subscriptions } from './subscriptions.ts';

export interface Resident {
  /** Whether the service has closed it, so that no reset starts it again. */
  readonly isOver: boolean;
  /** Ends the work of the last test. With `isLast`, no start follows. */
  stop(isLast: boolean): Promise<void>;
  /** Starts it on this round's Kafka, without its consumers. */
  start(round: Round): Promise<void>;
  /** Returns `null` if there is nothing to wait for. */
  idleParts(): IdleParts | null;
}

export class Residents {
  readonly subscriptions = new Subscriptions();
  readonly #all = new Set<Resident>();
  /** The running starts of consumers and topics. */
  readonly #starts = new Set<Promise<unknown>>();
  /** Every real client so far, since a handler may outlive its own. */
  readonly #clients = new Map<WatchedClient, Round>();
  /** The round of a bare consumer's handler, for as long as that is running. */
  readonly #handlers = new AsyncLocalStorage<{ round: Round | null }>();
  #restart: PromiseWithResolvers<void> | null = null;

  add(resident: Resident): void {
    this.#all.add(resident);
  }

  noteClient(client: WatchedClient, round: Round): void {
    this.#clients.set(client, round);
  }

  /** Runs the handler of a consumer that has no client to tell its round. */
  inHandlerOf<T>(round: Round, handler: () => Promise<T>): Promise<T> {
    const scope: { round: Round | null } = { round };
    return this.#handlers.run(scope, handler).finally(() => {
      scope.round = null;
    });
  }

  /**
   * Returns the part of the round in which the calling handler has begun, or else the latest. A handler that has outlived its test so keeps
   * closed parts. On the new ones, its events would reach another test.
   */
  partOf<Part>(parts: ReadonlyMap<Round, Part>, latest: Part): Part {
    const round = this.#callersRound;
    return (round && parts.get(round)) ?? latest;
  }

  /** Makes a call wait for the running reset, unless it comes from a handler, for which the reset is waiting. */
  afterReset<T>(call: () => Promise<T>): Promise<T> {
    if (this.#restart === null || this.#callersRound !== null) return call();
    return this.#restart.promise.then(() => this.afterReset(call));
  }

  starting<T>(start: Promise<T>): Promise<T> {
    this.#starts.add(start);
    return start.finally(() => this.#starts.delete(start));
  }

  /** Waits for starts that nobody has awaited, including those that follow each other directly. */
  async started(): Promise<void> {
    const all = async (): Promise<void> => {
      do await Promise.allSettled(this.#starts).then(nextTurn);
      while (this.#starts.size > 0);
    };
    await within(waitMs, all(), platformRuntime);
  }

  idleParts(): IdleParts[] {
    return [...this.#all].flatMap((each) => (each.isOver ? [] : (each.idleParts() ?? [])));
  }

  /** Stops the residents and runs `work`. Then it starts them in `next`, unless that is `null`. */
  async restart(work: () => Promise<void>, next: Round | null): Promise<void> {
    await this.started();
    const restart = Promise.withResolvers<void>();
    this.#restart = restart;
    try {
      await Promise.all(Array.from(this.#all, (each) => each.stop(next === null)));
      await work();
      if (next === null) return;
      // All topics come before any consumer, since one service may read what another creates.
      for (const each of this.#all) {
        if (each.isOver) this.#all.delete(each);
        else await each.start(next);
      }
      await this.subscriptions.restart();
    } finally {
      this.#restart = null;
      restart.resolve();
    }
  }

  get #callersRound(): Round | null {
    for (const [client, round] of this.#clients) if (client.isInScope()) return round;
    return this.#handlers.getStore()?.round ?? null;
  }
}

const nextTurn = (): Promise<void> => new Promise((resolve) => platformRuntime.schedule(0, resolve));
