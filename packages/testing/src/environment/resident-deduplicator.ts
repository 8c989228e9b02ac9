import { namespaceIn } from '../own-keys.ts';
import type { Round } from '../round.ts';
import type { Resident } from './residents.ts';
import { closingWith, following } from './stand-in.ts';

type Adapter = (payload: unknown) => Promise<void>;

export interface BareDeduplicator {
  readonly namespace: string;
  eachMessage(...args: unknown[]): Adapter;
  eachBatch(...args: unknown[]): Adapter;
  close(): Promise<void>;
}

/** A deduplicator that a service under `environment()` has created on Redis or in memory. Each test gets one with a namespace of its own. */
export class ResidentDeduplicator implements Resident {
  isOver = false;
  readonly #create: (round: Round) => BareDeduplicator;
  #latest: BareDeduplicator;

  constructor(namespace: string, create: (namespace: string) => BareDeduplicator, round: Round) {
    this.#create = (round) => create(namespaceIn(round, namespace));
    this.#latest = this.#create(round);
  }

  /** The earlier one stays open for the handlers that outlive their test. It has no connection of its own. */
  async start(round: Round): Promise<void> {
    this.#latest = this.#create(round);
  }

  async stop(): Promise<void> {}

  idleParts(): null {
    return null;
  }

  standIn(): BareDeduplicator {
    return following(() => this.#latest, {
      eachMessage: (...args) => this.#adapter((real) => real.eachMessage(...args)),
      eachBatch: (...args) => this.#adapter((real) => real.eachBatch(...args)),
      ...closingWith(() => {
        this.isOver = true;
        return this.#latest.close();
      }),
    });
  }

  /** A service creates its KafkaJS adapter once, so that must follow the resets too. */
  #adapter(create: (real: BareDeduplicator) => Adapter): Adapter {
    let current = { real: this.#latest, adapter: create(this.#latest) };
    return (payload) => {
      if (current.real !== this.#latest) current = { real: this.#latest, adapter: create(this.#latest) };
      return current.adapter(payload);
    };
  }
}
