/** The producers and consumers that a service under `environment()` creates without a client. */
import type { Client, ConsumeOptions, Consumer } from '@sendonce/client';
import { Failures, type IdleParts } from '@sendonce/client/internal';
import { outsideCallers } from '@sendonce/foundation';
import { closeMs, type Round } from '../round.ts';
import type { RedirectedTransport } from './redirected-transport.ts';
import type { Resident, Residents } from './residents.ts';
import { closingWith, following, withOptions } from './stand-in.ts';

/** A transactional producer has no `flush`. */
export type BareProducer = Pick<Client['producer'], 'close' | 'health'> & { flush?(): Promise<void> } & AsyncDisposable;

/** The consumer compares this property of a wrapper, to refuse a second handler for a group's topic. */
const handlerIdentity = Symbol.for('sendonce.handler-identity');

const nothing: IdleParts = {
  producer: { async flush() {} },
  outbox: null,
  relay: null,
  consumers: () => [],
  reasons: () => [],
  failures: {
    latest: null,
    get first() {
      return new Promise<never>(() => {});
    },
    forget() {},
  },
  findings: { checkAfter: (idle) => idle() },
  untraced: outsideCallers,
};

/** It stays open on the last test's Kafka until its successor is ready. A pool would otherwise see it closed, and create another. */
export class ResidentProducer implements Resident {
  isOver = false;
  readonly #residents: Residents;
  readonly #create: (round: Round) => Promise<BareProducer>;
  readonly #producers = new Map<Round, BareProducer>();
  #latest!: BareProducer;

  constructor(residents: Residents, create: (round: Round) => Promise<BareProducer>) {
    this.#residents = residents;
    this.#create = create;
  }

  async start(round: Round): Promise<void> {
    const earlier: BareProducer | undefined = this.#latest;
    this.#latest = await this.#create(round);
    this.#producers.set(round, this.#latest);
    await earlier?.close({ timeoutMs: closeMs });
    if (this.isOver) await this.#latest.close({ timeoutMs: 0 });
  }

  async stop(isLast: boolean): Promise<void> {
    if (isLast) await this.#latest.close({ timeoutMs: closeMs });
  }

  idleParts(): IdleParts {
    const producer = this.#latest;
    const reasons = (): string[] => [producer.health().reason ?? []].flat();
    return { ...nothing, producer: { flush: async () => producer.flush?.() }, reasons };
  }

  standIn(): BareProducer {
    const close: BareProducer['close'] = (options) => {
      this.isOver = true;
      return this.#latest.close(options);
    };
    return following(() => this.#residents.partOf(this.#producers, this.#latest), closingWith(close));
  }
}

/** The consumers without a client, which are one resident. `Subscriptions` restarts each. */
export class BareConsumers implements Resident {
  readonly isOver = false;
  readonly #residents: Residents;
  #round: Round | null = null;
  #running: Consumer[] = [];
  #failures = new Failures();

  constructor(residents: Residents) {
    this.#residents = residents;
  }

  add(
    round: Round,
    options: ConsumeOptions,
    site: string | null,
    create: (options: object) => Promise<Consumer>,
  ): Promise<Consumer> {
    this.#round = round;
    const start = async (): Promise<Consumer> => {
      const transport = (Reflect.get(options, 'transport') as RedirectedTransport).on(this.#round!.kafka);
      const consumer = await create(withOptions(options, { ...this.#watchedHandler(options), transport }));
      this.#running.push(consumer);
      return consumer;
    };
    return this.#residents.subscriptions.add({ options, site, start, isOver: () => false });
  }

  async start(round: Round): Promise<void> {
    this.#round = round;
    this.#failures = new Failures();
  }

  async stop(): Promise<void> {
    await Promise.all(this.#running.splice(0).map((each) => each.close({ timeoutMs: closeMs })));
  }

  idleParts(): IdleParts {
    const consumers = (): Consumer[] => this.#running.filter((each) => !each.health().state.startsWith('clos'));
    return { ...nothing, consumers, failures: this.#failures };
  }

  /** Returns the handler in a form that stays in this round, and reports its errors for `failFast`. */
  #watchedHandler(options: ConsumeOptions): object {
    const [round, failures] = [this.#round!, this.#failures];
    const name = options.handle === undefined ? 'handleBatch' : 'handle';
    const handler = options[name] as (...args: unknown[]) => unknown;
    const watched = async (...args: unknown[]): Promise<unknown> => {
      try {
        return await this.#residents.inHandlerOf(round, async () => handler(...args));
      } catch (error) {
        failures.note(error);
        throw error;
      }
    };
    Reflect.set(watched, handlerIdentity, Reflect.get(handler, handlerIdentity) ?? handler);
    return { [name]: watched };
  }
}
