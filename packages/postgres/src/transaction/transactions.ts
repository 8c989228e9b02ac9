import { setTimeout as delay } from 'node:timers/promises';
import { RunningItems } from '@sendonce/kafka-protocol/common';
import { explain } from '../model/classification.ts';
import { wantsRetry } from '../model/sql-state.ts';
import { Attempt } from '../session/attempt.ts';
import type { SqlDatabase } from '../session/connection.ts';
import { IsolationLevelRequired } from '../session/inner-transactions.ts';
import { type IsolationLevel, isStricter } from '../session/transaction-control.ts';
import { Handovers } from './handovers.ts';
import { type Activity, type Timeouts, Transaction } from './transaction.ts';

export interface TransactionRules {
  /** `null`: the database's default. */
  readonly isolationLevel: IsolationLevel | null;
  readonly maxAttempts: number;
  readonly maxTransactionMs: number | null;
}

interface RunOptions extends Timeouts {
  /** For a handler. A request's transaction must not wait behind those, which has no timeout. */
  readonly takesPoolSlot: boolean;
  onRetry(attempt: number, error: unknown): void;
}

const withClientOptions: RunOptions = {
  timeoutMs: 30_000,
  waitMs: 30_000,
  leaseMs: 30_000,
  takesPoolSlot: false,
  onRetry: () => {},
};
const retryBackoffMs = 5;
const retryBackoffMaxMs = 500;

/** Has a transaction rolled back and run again, without counting as a failure. */
export class RerunRequested extends Error {
  override readonly message = 'rerunHandlers has rolled back this run';
}

/** Whether the error calls for a new transaction. */
export function wantsRestart(error: unknown): boolean {
  return error instanceof RerunRequested || error instanceof IsolationLevelRequired || wantsRetry(error);
}

/** Runs the application's code in transactions, and again after a deadlock or serialization failure. */
export class Transactions<Client> {
  readonly database: SqlDatabase<Client>;
  /** Whether handlers run one at a time, so that none commits between two runs of another. */
  handlersTakeTurns = false;
  #lastTurn: Promise<unknown> = Promise.resolve();
  readonly #rules: TransactionRules;
  readonly #handovers = new Handovers<Client>();
  readonly #open = new RunningItems<Transaction<Client>>();

  constructor(database: SqlDatabase<Client>, rules: TransactionRules) {
    this.database = database;
    this.#rules = rules;
  }

  /** One entry for each transaction that the application is using. */
  activities(): Activity[] {
    return Array.from(this.#open).flatMap(({ activity }) => activity ?? []);
  }

  /** A transaction that sends nothing with its BEGIN. */
  withClient<T>(work: (client: Client) => T | Promise<T>): Promise<T> {
    return this.run(withClientOptions, async (transaction) => {
      await transaction.begin(null).catch((error: unknown) => Promise.reject(explain(error)));
      const working = work(transaction.client);
      return transaction.expiry === null ? working : Promise.race([working, transaction.expiry]);
    });
  }

  /** `work` must begin the transaction. */
  run<T>(timeouts: RunOptions, work: (transaction: Transaction<Client>) => Promise<T>): Promise<T> {
    if (!this.handlersTakeTurns || !timeouts.takesPoolSlot) return this.#run(timeouts, work);
    const running = this.#lastTurn.then(() => this.#run(timeouts, work));
    this.#lastTurn = running.catch(() => {});
    return running;
  }

  async #run<T>(timeouts: RunOptions, work: (transaction: Transaction<Client>) => Promise<T>): Promise<T> {
    const { database } = this;
    const { maxAttempts, maxTransactionMs } = this.#rules;
    let { isolationLevel } = this.#rules;
    // A handler that starts another would wait for its own slot. That one uses a reserved connection, like the handler's other queries.
    const takesSlot = timeouts.takesPoolSlot && !Attempt.find(({ session }) => session?.holdsSlotOf(database));
    const slots = takesSlot ? database.limiter : undefined;
    for (let attempt = 1; ; attempt++) {
      const plan = { database, slots, handovers: this.#handovers, timeouts, attempt, isolationLevel, maxTransactionMs };
      const transaction = new Transaction(plan);
      const forget = this.#open.add(transaction);
      try {
        return await transaction.run(work);
      } catch (error) {
        if (error instanceof RerunRequested) {
          attempt--;
          continue;
        }
        const isRaised =
          error instanceof IsolationLevelRequired && isStricter(error.level, isolationLevel ?? 'read committed');
        if (!isRaised && (!wantsRetry(error) || attempt >= maxAttempts)) throw error;
        timeouts.onRetry(attempt, error);
        if (isRaised) isolationLevel = error.level;
        // Jitter, so that two transactions that conflicted do not collide again.
        else await delay(Math.min(retryBackoffMs * 2 ** attempt, retryBackoffMaxMs) * (0.5 + Math.random()));
      } finally {
        forget();
      }
    }
  }
}
