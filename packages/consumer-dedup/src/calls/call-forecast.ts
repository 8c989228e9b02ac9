import type { CallStore } from '../model/calls.ts';
import { StoreSetupError } from '../model/errors.ts';
import type { TopicPartition } from '../model/message.ts';

/** After this many events without a call, a consumer claims first again. */
const eventsPerCheck = 100;

/**
 * Decides whether a consumer looks up an event's call records before its handler: while its handlers make calls, and while its namespace has
 * records, which a handler may fail to reach. Other consumers pay only for a check whenever they may get another member's event.
 */
export class CallForecast {
  readonly namespace: string;
  /** `null` once the check is over. */
  #checks = new WeakMap<object, Promise<boolean> | null>();
  #eventsLeft = 0;

  constructor(namespace: string) {
    this.namespace = namespace;
  }

  noteCall(): void {
    this.#eventsLeft = eventsPerCheck;
  }

  expectsCalls(store: CallStore, { assignment, originalTopic }: TopicPartition): boolean | Promise<boolean> {
    if (this.#eventsLeft > 0) {
      if (--this.#eventsLeft === 0) this.#checks = new WeakMap();
      return true;
    }
    const isRetryTopic = originalTopic !== undefined;
    if (isRetryTopic || !this.#checks.has(assignment!)) this.#checks.set(assignment!, this.#check(store, assignment!));
    return this.#checks.get(assignment!) ?? false;
  }

  async #check(store: CallStore, assignment: object): Promise<boolean> {
    try {
      if (await store.hasRecords(this.namespace).catch(unlessNotSetUp)) this.noteCall();
    } catch (error) {
      this.#checks.delete(assignment);
      throw error;
    }
    this.#checks.set(assignment, null);
    return this.#eventsLeft > 0;
  }
}

/** Without the table or its privileges, only a handler that makes a call has to wait. */
export function unlessNotSetUp(error: unknown): null {
  if (error instanceof StoreSetupError) return null;
  throw error;
}
