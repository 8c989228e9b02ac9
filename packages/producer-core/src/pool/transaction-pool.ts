import { ConfigError, createCallerContext, outsideCallers, type Runtime } from '@sendonce/foundation';
import {
  callback,
  duration,
  type Resolved,
  readOptions,
  runtime as readRuntime,
  text,
  wholeNumber,
} from '@sendonce/foundation/option-reader';
import type { CloseOptions } from '../api/call-options.ts';
import { Closing } from '../api/closing.ts';
import { kindOf, ProducerClosedError, TransactionError } from '../errors.ts';
import type { ProducerHealth } from '../observe/health.ts';
import { CallbackDeadline } from '../time/deadline.ts';
import { DeadlineQueue } from '../time/deadline-queue.ts';
import type { Transaction, TransactionalProducer } from '../transaction/abstract-transactional-producer.ts';
import { isNewerProducer, stoppedError } from '../transaction/transaction-failures.ts';

/** Options of `createTransactionPool`. */
export interface TransactionPoolOptions {
  /**
   * The prefix of the producers' transactional IDs.
   *
   * The pool appends `-0`, `-1` and so on. Give each running process its own prefix, and reuse it after a restart.
   */
  readonly transactionalIdPrefix: string;
  /**
   * The number of producers, and so of concurrent transactions.
   *
   * If you lower it, the next start does not fence the IDs that are left over.
   * @defaultValue `5`
   */
  readonly size?: number | undefined;
  /** Creates the producer for one transactional ID, each time with a new transport. */
  readonly create: (transactionalId: string) => Promise<TransactionalProducer>;
  /**
   * How long `transaction` waits for an idle producer, in milliseconds.
   * @defaultValue `60000`
   */
  readonly maxBlockMs?: number | undefined;
  // See rule C17 (injected time and randomness, and async contexts).
  /**
   * The clock and timers.
   * @defaultValue `platformRuntime`
   */
  readonly runtime?: Runtime | undefined;
}

// See rule X6 (one producer for each concurrent transaction).
/** A pool of transactional producers, for concurrent transactions. */
export interface TransactionPool extends AsyncDisposable {
  /**
   * Like {@link TransactionalProducer.transaction}, on an idle producer. If all are busy, calls wait in order. Records of
   * concurrent transactions are not ordered relative to each other. A nested call rejects with `TRANSACTION_OPEN`, since it would
   * commit independently of the outer transaction or wait for its producer.
   */
  transaction<T>(work: (tx: Transaction) => Promise<T> | T): Promise<T>;
  /** The health of each producer, by transactional ID. Plain JSON. */
  health(): Readonly<Record<string, ProducerHealth>>;
  /** Closes all producers. Calls that are waiting for one reject. */
  close(options?: CloseOptions): Promise<void>;
}

/**
 * Creates a {@link TransactionPool} and all of its producers, which aborts any transaction that a previous process left open
 * under their IDs. Rejects with the error from `create` if one fails, or with a {@link ConfigError}.
 */
export async function createTransactionPool(options: TransactionPoolOptions): Promise<TransactionPool> {
  const read = readOptions<Resolved<TransactionPoolOptions>>('createTransactionPool', options, {
    transactionalIdPrefix: text,
    size: wholeNumber(5, { min: 1, max: 1_000 }),
    create: callback('that creates a producer: (transactionalId) => createProducer({ …, transactionalId })'),
    maxBlockMs: duration(60_000),
    runtime: readRuntime,
  });
  const ids = Array.from({ length: read.size }, (_, index) => `${read.transactionalIdPrefix}-${index}`);
  const made = await Promise.allSettled(ids.map((id) => outsideCallers(() => makeProducer(read.create, id))));
  const producers = made.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []));
  const failed = made.find((each) => each.status === 'rejected');
  if (failed === undefined) return new PooledProducers(ids, producers, read);
  await Promise.all(producers.map((producer) => producer.close({ timeoutMs: 0 })));
  throw failed.reason;
}

async function makeProducer(
  create: TransactionPoolOptions['create'],
  transactionalId: string,
): Promise<TransactionalProducer> {
  const producer: unknown = await create(transactionalId);
  // `instanceof` would reject a producer from another copy of this package.
  if (typeof (producer as TransactionalProducer | null | undefined)?.transaction === 'function') {
    return producer as TransactionalProducer;
  }
  throw new ConfigError(
    `Option create must resolve with a new producer from createProducer({ transactionalId }), not with ${kindOf(producer)}.`,
    ['create'],
  );
}

interface Slot {
  readonly transactionalId: string;
  producer: TransactionalProducer;
  /** The last replacement of its producer. */
  replaced: Promise<void>;
}

interface Waiting {
  readonly deadline: CallbackDeadline;
  readonly take: (slot: Slot) => void;
  readonly fail: (error: Error) => void;
}

class PooledProducers implements TransactionPool {
  readonly #slots: readonly Slot[];
  readonly #create: TransactionPoolOptions['create'];
  readonly #prefix: string;
  readonly #maxBlockMs: number;
  readonly #runtime: Runtime;
  readonly #deadlines: DeadlineQueue;
  /** The slots without a transaction, the longest idle first. */
  readonly #idle: Slot[];
  /** The calls that wait for an idle slot, in call order. */
  readonly #waiting = new Set<Waiting>();
  readonly #closing = new Closing();
  /** Detects nested calls. A timer inherits this context and may fire after the transaction, hence `isRunning`. */
  readonly #outerWork = createCallerContext<{ isRunning: boolean }>();

  constructor(
    ids: readonly string[],
    producers: readonly TransactionalProducer[],
    { create, maxBlockMs, runtime, transactionalIdPrefix }: Resolved<TransactionPoolOptions>,
  ) {
    this.#slots = ids.map((transactionalId, index) => ({
      transactionalId,
      producer: producers[index]!,
      replaced: Promise.resolve(),
    }));
    this.#idle = [...this.#slots];
    this.#create = create;
    this.#prefix = transactionalIdPrefix;
    this.#maxBlockMs = maxBlockMs;
    this.#runtime = runtime;
    this.#deadlines = new DeadlineQueue(runtime);
  }

  async transaction<T>(work: (tx: Transaction) => Promise<T> | T): Promise<T> {
    if (this.#outerWork.getStore()?.isRunning) throw this.#nestedError();
    const slot = await this.#free();
    try {
      if (slot.producer.state === 'fenced') {
        slot.replaced = this.#replace(slot);
        await slot.replaced;
      }
      // The producer says what is wrong with work that is no function.
      return await slot.producer.transaction(typeof work === 'function' ? (tx) => this.#run(work, tx) : work);
    } finally {
      this.#release(slot);
    }
  }

  health(): Readonly<Record<string, ProducerHealth>> {
    return Object.fromEntries(this.#slots.map(({ transactionalId, producer }) => [transactionalId, producer.health()]));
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
    const replaced = Promise.allSettled(this.#slots.map((slot) => slot.replaced));
    await Promise.all([
      ...this.#slots.map(({ producer }) => producer.close({ timeoutMs })),
      this.#deadlines.within(timeoutMs ?? this.#maxBlockMs, replaced),
    ]);
    this.#deadlines.close();
  }

  /**
   * Replaces a stopped producer, e.g. after a transaction timeout. One fenced by a newer process must not take the ID back, so
   * that throws. If creation fails, the old producer stays and the next call retries.
   */
  async #replace(slot: Slot): Promise<void> {
    const reason: unknown = await slot.producer.begin().then(
      (tx) => tx.abort(),
      (error: unknown) => error,
    );
    if (isNewerProducer(reason)) throw reason;
    this.#checkOpen();
    const stopped = slot.producer;
    slot.producer = await outsideCallers(() => makeProducer(this.#create, slot.transactionalId));
    // Since the pool was closed, the old one is, too.
    await (this.#closing.hasStarted ? slot.producer : stopped).close({ timeoutMs: 0 });
    this.#checkOpen();
  }

  #checkOpen(): void {
    if (this.#closing.hasStarted) throw this.#closedError();
  }

  async #free(): Promise<Slot> {
    this.#checkOpen();
    const slot = this.#idle.shift();
    if (slot !== undefined) return slot;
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

  #release(slot: Slot): void {
    const [next] = this.#waiting;
    if (next === undefined) {
      this.#idle.push(slot);
      return;
    }
    this.#waiting.delete(next);
    this.#deadlines.remove(next.deadline);
    next.take(slot);
  }

  #closedError(): TransactionError {
    return stoppedError(this.#prefix, new ProducerClosedError('The pool was closed.'));
  }

  #nestedError(): TransactionError {
    return new TransactionError(
      `A transaction of ${this.#prefix} cannot be nested in another, so the inner one was not started. The outer one is unaffected. Send through the outer one’s tx, or wait until it has ended.`,
      { code: 'TRANSACTION_OPEN', outcome: 'aborted', transactionalId: this.#prefix },
    );
  }

  #busyError(): TransactionError {
    return new TransactionError(
      `No producer of ${this.#prefix} was free within maxBlockMs (${this.#maxBlockMs} ms), so the transaction was not started. Do less in one transaction, or raise size.`,
      { code: 'POOL_BUSY', outcome: 'aborted', retriable: true, transactionalId: this.#prefix },
    );
  }
}
