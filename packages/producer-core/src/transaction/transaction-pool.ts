import { createCallerContext, outsideCallers } from '#platform';
import type { CloseOptions } from '../call-options.ts';
import { Closing } from '../closing.ts';
import { ConfigError, ProducerClosedError, TransactionError } from '../errors.ts';
import type { ProducerHealth } from '../health.ts';
import {
  callback,
  duration,
  type Resolved,
  readOptions,
  runtime as readRuntime,
  text,
  wholeNumber,
} from '../option-reader.ts';
import { kindOf } from '../record.ts';
import type { Runtime } from '../runtime.ts';
import { CallbackDeadline } from '../time/deadline.ts';
import { DeadlineQueue } from '../time/deadline-queue.ts';
import { within } from '../time/within.ts';
import type { Transaction, TransactionalProducer } from './abstract-transactional-producer.ts';
import { isNewerProducer, stoppedError } from './transaction-failures.ts';

export interface TransactionPoolOptions {
  /**
   * What the transactional ids begin with; `-0`, `-1` and so on follow. Each process that runs at the same time needs a prefix of its own, and a
   * restarted one the same again.
   */
  readonly transactionalIdPrefix: string;
  /** How many transactions may be open at a time. Default 5. A smaller number at the next start leaves ids behind that nobody takes over. */
  readonly size?: number | undefined;
  /** Makes one producer with that id: `(transactionalId) => createProducer({ transport: …, transactionalId })`, each with its own transport. */
  readonly create: (transactionalId: string) => Promise<TransactionalProducer>;
  /** The longest `transaction` waits for a producer that has nothing to do, in milliseconds. Default 60,000. */
  readonly maxBlockMs?: number | undefined;
  /** Clock and timers; the platform's by default (rule C17). */
  readonly runtime?: Runtime | undefined;
}

/** Several transactions at a time (rule X6). */
export interface TransactionPool extends AsyncDisposable {
  /**
   * As {@link TransactionalProducer.transaction}, on a producer of its own. Those that come up when all are busy wait in the order of the calls.
   * What two transactions write that are open at the same time is in no order. A call from inside the work of another rejects with
   * `TRANSACTION_OPEN`: it would be committed whatever becomes of the outer one, or wait for that one's producer.
   */
  transaction<T>(work: (tx: Transaction) => Promise<T> | T): Promise<T>;
  /** How each of its producers is, by transactional id. Plain JSON. */
  health(): Readonly<Record<string, ProducerHealth>>;
  /** Closes all of its producers. What waits for one rejects. */
  close(options?: CloseOptions): Promise<void>;
}

/**
 * Makes a {@link TransactionPool}, and all of its producers: so whatever a former process left open under any of the ids is aborted.
 * Rejects as `create` does when one of them can't be made, or with a {@link ConfigError}.
 */
export async function createTransactionPool(options: TransactionPoolOptions): Promise<TransactionPool> {
  const read = readOptions<Resolved<TransactionPoolOptions>>('createTransactionPool', options, {
    transactionalIdPrefix: text,
    size: wholeNumber(5, { min: 1, max: 1_000 }),
    create: callback('that makes a producer: (transactionalId) => createProducer({ …, transactionalId })'),
    maxBlockMs: duration(60_000),
    runtime: readRuntime,
  });
  const ids = Array.from({ length: read.size }, (_, index) => `${read.transactionalIdPrefix}-${index}`);
  const made = await Promise.allSettled(ids.map((id) => outsideCallers(() => makeProducer(read.create, id))));
  const producers = made.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []));
  const failed = made.find((each) => each.status === 'rejected');
  if (failed === undefined) return new ProducersInTurn(ids, producers, read);
  await Promise.all(producers.map((producer) => producer.close({ timeoutMs: 0 })));
  throw failed.reason;
}

async function makeProducer(
  create: TransactionPoolOptions['create'],
  transactionalId: string,
): Promise<TransactionalProducer> {
  const producer: unknown = await create(transactionalId);
  // By what it can do, and not by its class: the application's copy of this package may be another one.
  if (typeof (producer as TransactionalProducer | null | undefined)?.transaction === 'function') {
    return producer as TransactionalProducer;
  }
  throw new ConfigError(
    `Option create must resolve with a new producer of createProducer({ transactionalId }), not with ${kindOf(producer)}.`,
    ['create'],
  );
}

interface Place {
  readonly transactionalId: string;
  producer: TransactionalProducer;
  /** The last replacement of its producer. */
  replaced: Promise<void>;
}

interface Waiting {
  readonly deadline: CallbackDeadline;
  readonly take: (place: Place) => void;
  readonly fail: (error: Error) => void;
}

class ProducersInTurn implements TransactionPool {
  readonly #places: readonly Place[];
  readonly #create: TransactionPoolOptions['create'];
  readonly #prefix: string;
  readonly #maxBlockMs: number;
  readonly #runtime: Runtime;
  readonly #deadlines: DeadlineQueue;
  /** Those that have nothing to do, the longest idle first. */
  readonly #idle: Place[];
  /** In the order of the calls. */
  readonly #waiting = new Set<Waiting>();
  readonly #closing = new Closing();
  /** The work that a caller is part of. What it has left to a timer inherits this, and may come after its end. */
  readonly #outerWork = createCallerContext<{ isRunning: boolean }>();

  constructor(
    ids: readonly string[],
    producers: readonly TransactionalProducer[],
    { create, maxBlockMs, runtime, transactionalIdPrefix }: Resolved<TransactionPoolOptions>,
  ) {
    this.#places = ids.map((transactionalId, index) => ({
      transactionalId,
      producer: producers[index]!,
      replaced: Promise.resolve(),
    }));
    this.#idle = [...this.#places];
    this.#create = create;
    this.#prefix = transactionalIdPrefix;
    this.#maxBlockMs = maxBlockMs;
    this.#runtime = runtime;
    this.#deadlines = new DeadlineQueue(runtime, outsideCallers);
  }

  async transaction<T>(work: (tx: Transaction) => Promise<T> | T): Promise<T> {
    if (this.#outerWork.getStore()?.isRunning) throw this.#nestedError();
    const place = await this.#free();
    try {
      if (place.producer.state === 'fenced') {
        place.replaced = this.#replace(place);
        await place.replaced;
      }
      // The producer says what is wrong with work that is no function.
      return await place.producer.transaction(typeof work === 'function' ? (tx) => this.#run(work, tx) : work);
    } finally {
      this.#release(place);
    }
  }

  health(): Readonly<Record<string, ProducerHealth>> {
    return Object.fromEntries(
      this.#places.map(({ transactionalId, producer }) => [transactionalId, producer.health()]),
    );
  }

  close(options?: CloseOptions): Promise<void> {
    return this.#closing.begin(options, (timeoutMs) => this.#close(timeoutMs));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #run<T>(work: (tx: Transaction) => Promise<T> | T, tx: Transaction): Promise<T> {
    const outer = { isRunning: true };
    try {
      return await this.#outerWork.run(outer, () => work(tx));
    } finally {
      outer.isRunning = false;
    }
  }

  async #close(timeoutMs: number | undefined): Promise<void> {
    for (const { fail } of this.#waiting) fail(this.#closedError());
    this.#waiting.clear();
    const replaced = Promise.allSettled(this.#places.map((place) => place.replaced));
    await Promise.all([
      ...this.#places.map(({ producer }) => producer.close({ timeoutMs })),
      within(timeoutMs ?? this.#maxBlockMs, replaced, this.#runtime, this.#deadlines),
    ]);
    this.#deadlines.close();
    this.#outerWork.disable();
  }

  /**
   * One that stopped for the age of its transaction, say. One that a newer process has fenced must not take the id back: it says so instead.
   * While no new one can be made the old one stays in its place, and the next call tries again.
   */
  async #replace(place: Place): Promise<void> {
    const reason: unknown = await place.producer.begin().then(
      (tx) => tx.abort(),
      (error: unknown) => error,
    );
    if (isNewerProducer(reason)) throw reason;
    this.#checkOpen();
    const stopped = place.producer;
    place.producer = await outsideCallers(() => makeProducer(this.#create, place.transactionalId));
    // Since the pool was closed, the old one is, too.
    await (this.#closing.hasBegun ? place.producer : stopped).close({ timeoutMs: 0 });
    this.#checkOpen();
  }

  #checkOpen(): void {
    if (this.#closing.hasBegun) throw this.#closedError();
  }

  async #free(): Promise<Place> {
    this.#checkOpen();
    const place = this.#idle.shift();
    if (place !== undefined) return place;
    return await new Promise((resolve, reject) => {
      const waiting: Waiting = {
        take: resolve,
        fail: reject,
        deadline: new CallbackDeadline(() => {
          this.#waiting.delete(waiting);
          reject(this.#busyError());
        }),
      };
      this.#waiting.add(waiting);
      this.#deadlines.set(waiting.deadline, this.#runtime.monotonicMs() + this.#maxBlockMs);
    });
  }

  #release(place: Place): void {
    const [next] = this.#waiting;
    if (next === undefined) {
      this.#idle.push(place);
      return;
    }
    this.#waiting.delete(next);
    this.#deadlines.remove(next.deadline);
    next.take(place);
  }

  #closedError(): TransactionError {
    return stoppedError(this.#prefix, new ProducerClosedError('The pool was closed.'));
  }

  #nestedError(): TransactionError {
    return new TransactionError(
      `A transaction of ${this.#prefix} was asked for inside another, which goes on; the inner one was not begun. Send through the outer one’s tx, or ask when that has ended.`,
      { code: 'TRANSACTION_OPEN', outcome: 'aborted', transactionalId: this.#prefix },
    );
  }

  #busyError(): TransactionError {
    return new TransactionError(
      `No producer of ${this.#prefix} was free within maxBlockMs (${this.#maxBlockMs} ms), and nothing was begun. Do less in one transaction, or raise size.`,
      { code: 'POOL_BUSY', outcome: 'aborted', retriable: true, transactionalId: this.#prefix },
    );
  }
}
