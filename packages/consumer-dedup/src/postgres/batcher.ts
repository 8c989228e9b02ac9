import { afterMicrotasks } from '@sendonce/foundation';
import type { SharedRequests } from '../model/shared-requests.ts';

const maxItems = 128;

interface Waiting<Item, Result> {
  readonly item: Item;
  resolve(result: Result): void;
  reject(error: unknown): void;
}

/**
 * Sends one request at a time, each for the items that have arrived since the previous one. A lone item does not wait for a batch to fill.
 */
export class Batcher<Item, Result> {
  readonly #send: (items: readonly Item[]) => Promise<readonly Result[]>;
  readonly #mayBeOfOneItem: (error: unknown) => boolean;
  readonly #shared: SharedRequests;
  readonly #waiting: Waiting<Item, Result>[] = [];
  #isSending = false;

  /**
   * If a batch fails with an error for which `mayBeOfOneItem` is true, its items are sent again one by one, so that only the culprit fails.
   */
  constructor(
    send: (items: readonly Item[]) => Promise<readonly Result[]>,
    mayBeOfOneItem: (error: unknown) => boolean,
    shared: SharedRequests,
  ) {
    this.#send = send;
    this.#mayBeOfOneItem = mayBeOfOneItem;
    this.#shared = shared;
  }

  add(item: Item): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ item, resolve, reject });
      if (!this.#isSending) void this.#shared.run(() => this.#drain());
    });
  }

  async #drain(): Promise<void> {
    this.#isSending = true;
    while (this.#waiting.length > 0) {
      await new Promise<void>(afterMicrotasks);
      await this.#settle(this.#waiting.splice(0, maxItems));
    }
    this.#isSending = false;
  }

  async #settle(batch: readonly Waiting<Item, Result>[]): Promise<void> {
    try {
      const results = await this.#send(batch.map(({ item }) => item));
      for (const [index, { resolve }] of batch.entries()) resolve(results[index]!);
    } catch (error) {
      if (batch.length > 1 && this.#mayBeOfOneItem(error)) for (const each of batch) await this.#settle([each]);
      else for (const { reject } of batch) reject(error);
    }
  }
}
