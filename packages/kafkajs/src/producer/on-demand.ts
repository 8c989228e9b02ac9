import type { ProducerRecord, RecordMetadata } from '@sendonce/producer-core';

/** A producer or a transaction. */
export interface Sink {
  sendBatch(records: readonly ProducerRecord[]): Promise<RecordMetadata[]>;
  /** Cheaper than a batch of one, where it is available. */
  send?(record: ProducerRecord): Promise<RecordMetadata> | undefined;
}

/** Something that is created on first use, and again after its creation failed or it was taken. */
export class OnDemand<T> {
  readonly #create: () => Promise<T>;
  #creation: Promise<T> | null = null;
  #created: T | null = null;
  /** Calls that wait for the creation. Later ones must not overtake them. */
  #deferredCalls = 0;

  constructor(create: () => Promise<T>) {
    this.#create = create;
  }

  get(): Promise<T> {
    if (this.#creation !== null) return this.#creation;
    const creation = this.#create();
    this.#creation = creation;
    creation.then(
      (created) => {
        if (this.#creation === creation) this.#created = created;
      },
      () => {
        if (this.#creation === creation) this.#creation = null;
      },
    );
    return creation;
  }

  /** Resolves with `null` if none was created. */
  async take(): Promise<T | null> {
    const creation = this.#creation;
    this.#creation = null;
    this.#created = null;
    return (await creation?.catch(() => null)) ?? null;
  }

  sendBatch(this: OnDemand<Sink>, records: readonly ProducerRecord[]): Promise<RecordMetadata[]> {
    if (this.#created !== null && this.#deferredCalls === 0) return this.#created.sendBatch(records);
    return this.#sendWhenCreated(records);
  }

  send(this: OnDemand<Sink>, record: ProducerRecord): Promise<RecordMetadata> | undefined {
    return this.#deferredCalls === 0 ? this.#created?.send?.(record) : undefined;
  }

  async #sendWhenCreated(this: OnDemand<Sink>, records: readonly ProducerRecord[]): Promise<RecordMetadata[]> {
    this.#deferredCalls++;
    try {
      return (await this.get()).sendBatch(records);
    } finally {
      this.#deferredCalls--;
    }
  }
}
