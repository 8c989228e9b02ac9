import type { ConsumeOptions, Consumer } from '@sendonce/client';
import { platformRuntime, within } from '@sendonce/foundation';
import { waitMs } from '../database.ts';
import { closingWith, following } from './stand-in.ts';

export interface Subscription {
  readonly options: ConsumeOptions;
  /** The place of the call that has started it first. */
  readonly site: string | null;
  /** Starts a real consumer in the current round. */
  start(): Promise<Consumer>;
  /** Whether the service has closed the client that it belongs to. */
  isOver(): boolean;
}

interface Entry extends Subscription {
  /** The same code gives the same identity each time that it starts this consumer. */
  readonly identity: string;
  /** The number of resets before its first start. */
  readonly resets: number;
  consumer: Consumer;
}

/** The consumers of a service under `environment()`. Each lasts until the service closes it, or a later test starts it again. */
export class Subscriptions {
  readonly #all = new Set<Entry>();
  #resets = 0;

  /** Starts a consumer, and returns its stand-in. */
  async add(subscription: Subscription): Promise<Consumer> {
    const own = { identity: identityOf(subscription), resets: this.#resets };
    for (const each of this.#all) if (replaces(own, each)) await each.consumer.close();
    const entry = { ...subscription, ...own, consumer: await subscription.start() };
    this.#all.add(entry);
    const close: Consumer['close'] = (options) => {
      this.#all.delete(entry);
      return entry.consumer.close(options);
    };
    return following(() => entry.consumer, closingWith(close));
  }

  async restart(): Promise<void> {
    this.#resets++;
    const readiness: Promise<unknown>[] = [];
    for (const each of this.#all) if (each.isOver()) this.#all.delete(each);
    for (const each of this.#all) {
      if (each.isOver() || [...this.#all].some((other) => replaces(other, each))) continue;
      try {
        each.consumer = await each.start();
      } catch (error) {
        if (!each.isOver()) throw error;
      }
      if (this.#all.has(each)) readiness.push(each.consumer.ready().catch(() => {}));
      else await each.consumer.close({ timeoutMs: 0 });
    }
    // A consumer with `from: 'latest'` would miss what a test publishes before this.
    await within(waitMs, Promise.all(readiness), platformRuntime);
  }
}

/** If a later test starts a consumer again, the earlier one must not take a share of its events. It returns if the later one is closed. */
const replaces = (later: Pick<Entry, 'identity' | 'resets'>, earlier: Entry): boolean =>
  later.identity === earlier.identity && later.resets > earlier.resets;

function identityOf({ options, site }: Subscription): string {
  const { groupId, topics, handle, handleBatch }: ConsumeOptions = Object(options);
  const names = [topics].flat().map((each) => String(Object(each).name ?? each));
  return JSON.stringify([groupId, names, site, String(handle ?? handleBatch)]);
}
