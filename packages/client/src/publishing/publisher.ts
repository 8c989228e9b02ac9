import { randomUUID } from 'node:crypto';
import { ConfigError, SendonceError } from '@sendonce/kafka-protocol/common';
import { checkFields } from '@sendonce/kafka-protocol/option-reader';
import { headerPairs } from '@sendonce/kafka-protocol/record-batch';
import { deriveIdempotencyKey, type OutboxClient, type OutboxRecord } from '@sendonce/outbox';
import { Attempt, nestedTransaction, reportEscape, sessionOf } from '@sendonce/postgres';
import type { IdempotencyKeyReader, Producer } from '@sendonce/producer-core';
import { withIdempotencyKey } from '@sendonce/producer-core/transport';
import type { OpenPostgres } from '../database/open.ts';
import type { Cancel, CancelOptions, Publish, PublishOptions, TransactionContext } from '../model/context.ts';
import { type OutgoingEvents, recordsOf } from '../model/event.ts';
import type { Log } from '../model/log.ts';
import { isValidating, validated } from '../model/validating.ts';
import { encoded } from './encoding.ts';
import type { Findings } from './findings.ts';
import { rescheduledKeyWarning } from './rescheduled-keys.ts';
import { watched } from './watched.ts';

type Publishing = Pick<TransactionContext, 'publish' | 'cancel'>;

/** Sends events through the outbox or, without Postgres, directly. */
export class Publisher {
  readonly #producer: Producer;
  readonly #postgres: OpenPostgres | null;
  readonly #readKey: IdempotencyKeyReader | undefined;
  readonly #findings: Findings;
  /** The latest events of each attempt that wait for a schema or a codec. */
  readonly #waiting = new WeakMap<Attempt, Promise<unknown>>();
  readonly #codecOutages = new WeakMap<Attempt, unknown>();
  readonly #warnIfRescheduled: ReturnType<typeof rescheduledKeyWarning>;

  constructor(
    producer: Producer,
    postgres: OpenPostgres | null,
    readKey: IdempotencyKeyReader | undefined,
    findings: Findings,
    log: Log,
  ) {
    this.#findings = findings;
    this.#producer = producer;
    this.#postgres = postgres;
    this.#readKey = readKey;
    this.#warnIfRescheduled = rescheduledKeyWarning(log, readKey);
  }

  /** Whether the caller is a running handler or transaction. */
  get isInScope(): boolean {
    return this.#attempt?.isRunning === true;
  }

  /** The caller's, of this client. */
  get #attempt(): Attempt | null {
    return Attempt.find(({ owner }) => owner === this);
  }

  async transaction<T>(work: (context: TransactionContext<never>) => T | Promise<T>): Promise<T> {
    if (this.#postgres === null) throw needsPostgres('transaction');
    // What is left of a failed attempt stays in it and is refused, since a retry does that work again.
    const outer = this.#joinable((attempt) => attempt.isRunning || attempt.hasFailed);
    if (outer === null) return this.#ownTransaction(this.#postgres, work);
    return nestedTransaction(outer, (nested) =>
      this.#withPublishing({ client: nested.client as never }, (own) => {
        nested.context = own;
        return work(own);
      }),
    );
  }

  #ownTransaction<T>(postgres: OpenPostgres, work: (context: TransactionContext<never>) => T | Promise<T>): Promise<T> {
    if (this.#attempt !== null) reportEscape('sendonce.transaction, publish or cancel in a row listener');
    // A hook or timer that publishes may not handle a rejection, which would end the process.
    const failed = this.#joinable(({ hasFailed }) => hasFailed);
    failed?.report?.({ kind: 'escaped', what: 'sendonce.publish or cancel after it had failed', site: () => null });
    return postgres.transaction((client) => {
      const attempt = new Attempt(client);
      return attempt.run(() => this.scoped(attempt, { client: client as never }, work));
    });
  }

  /** The attempt of this client in whose transaction the caller is, if it matches; otherwise `null`. */
  #joinable(matches: (attempt: Attempt) => boolean): Attempt | null {
    const attempt = this.#attempt;
    if (!attempt?.session || Attempt.scope().side !== 'inside' || !matches(attempt)) return null;
    if (attempt === Attempt.current()) return attempt;
    throw new SendonceError(
      "This client's handler or transaction has started another client's, so this call cannot join it, and would commit even if it rolls back. Use the client and publish that the outer function was given.",
      { code: 'NESTED_TRANSACTION' },
    );
  }

  /** The transaction that the options name, or else the context's, or else the one that the caller is in. */
  #transactionOf(options: CancelOptions, client: OutboxClient | undefined): OutboxClient | undefined {
    // An undefined variable must not silently turn into a transaction of its own.
    if ('transaction' in options) return options.transaction ?? ({} as OutboxClient);
    if (client !== undefined || this.#joinable(({ isRunning }) => isRunning) === null) return client;
    return Attempt.joinableClient() as OutboxClient;
  }

  async publish(events: OutgoingEvents, options: PublishOptions = {}, client?: OutboxClient): Promise<void> {
    checkFields('publish', options, ['transaction', 'message']);
    const transaction = this.#transactionOf(options, client);
    const { message } = options;
    const records = recordsOf(isValidating(events) ? await this.#validated(events, transaction) : events);
    if (this.#postgres === null) {
      if (transaction !== undefined) throw needsPostgres('publish with a transaction');
      if (records.some(({ delayMs, at }) => delayMs !== undefined || at !== undefined))
        throw needsPostgres('An event with delayMs or at');
      const keyed = records.map((record, index) => {
        const source = { message: Array.isArray(message) ? message[index] : message };
        return withIdempotencyKey(
          record,
          (each) => this.#readKey?.(each) ?? deriveIdempotencyKey(each, source) ?? randomUUID(),
        );
      });
      await (keyed.length === 1 ? this.#producer.send(keyed[0]!) : this.#producer.sendBatch(keyed));
      return;
    }
    const { outbox } = this.#postgres;
    Attempt.joinable()?.actions?.push(...records.map(describe));
    if (transaction !== undefined) await outbox.add(transaction, records, { message });
    else await this.#ownTransaction(this.#postgres, ({ client: own }) => outbox.add(own, records, { message }));
    records.forEach(this.#warnIfRescheduled);
  }

  /** Until then the events have no place among the transaction's statements, so a rollback would not undo them. */
  async #validated(events: OutgoingEvents, transaction: OutboxClient | undefined): Promise<OutgoingEvents> {
    const sender = sessionOf(transaction)?.sender;
    const session = this.#attempt?.session;
    // An ORM hides its connection, so a rollback on any of them counts.
    const counter = sender ?? session;
    const before = counter?.rollbacks;
    const valid = await this.#encodedInOrder(events);
    if (counter?.rollbacks === before) return valid;
    const message =
      'A savepoint was rolled back while the events were validated, so they were not published. Await publish first, and run transactions that may fail one after the other.';
    const error = new SendonceError(message, { code: 'TRANSACTION_MISUSED' });
    // If the rollback was another transaction's, the code would commit without events that it publishes elsewhere.
    throw sender === undefined && session?.hasOverlapped ? session.fail(error) : error;
  }

  /** A codec that has to fetch one event's schema must not let the next event overtake it. */
  #encodedInOrder(events: OutgoingEvents): Promise<OutgoingEvents> {
    const attempt = this.#attempt;
    const encode = async () => Promise.all((await validated(events)).map(encoded));
    if (attempt === null) return encode();
    const encoding = Promise.resolve(this.#waiting.get(attempt)).then(encode);
    const noteOutage = (error: unknown): void => {
      if (Object(error).code === 'ENCODER_UNAVAILABLE') this.#codecOutages.set(attempt, error);
    };
    this.#waiting.set(attempt, encoding.catch(noteOutage));
    return encoding;
  }

  /** What a handler has failed for. Its service layer may have replaced a codec's outage with an error of its own. */
  failureOf(attempt: Attempt, thrown: unknown): unknown {
    return this.#codecOutages.get(attempt) ?? thrown;
  }

  async cancel(idempotencyKey: string, options: CancelOptions = {}, client?: OutboxClient): Promise<boolean> {
    checkFields('cancel', options, ['transaction']);
    if (this.#postgres === null) throw needsPostgres('cancel');
    const { outbox } = this.#postgres;
    const transaction = this.#transactionOf(options, client);
    if (transaction !== undefined) return outbox.cancel(transaction, idempotencyKey);
    return this.#ownTransaction(this.#postgres, ({ client: own }) => outbox.cancel(own, idempotencyKey));
  }

  /** Runs a handler or a transaction's function as this client's attempt, with `publish` and `cancel` added to its context. */
  async scoped<Context extends object, T>(
    attempt: Attempt,
    context: Context,
    work: (context: Context & Publishing) => T | Promise<T>,
  ): Promise<T> {
    attempt.owner = this;
    attempt.report = this.#findings.report;
    try {
      return await this.#withPublishing(context, (own) => {
        attempt.context = own;
        return work(own);
      });
    } finally {
      const { publish, cancel } = attempt.context as Publishing;
      // Work that outlives a transaction must be refused, and not find `null` and publish by itself. This retains no message.
      attempt.context = attempt.session && { publish, cancel };
    }
  }

  /** Ends only after the events of `work` are written, and fails for one whose error nobody awaited, so a forgotten `await` loses none. */
  async #withPublishing<Context extends object, T>(
    context: Context,
    work: (context: Context & Publishing) => T | Promise<T>,
  ): Promise<T> {
    const { client } = context as { readonly client?: OutboxClient };
    let isOpen = true;
    const checks: (() => Promise<unknown>)[] = [];
    const watch = <Result>(writing: Promise<Result>): Promise<Result> => {
      if (!isOpen) return writing;
      const { promise, check } = watched(writing);
      checks.push(check);
      return promise;
    };
    const publish: Publish = (events, options) => watch(this.publish(events, options, client));
    const cancel: Cancel = (idempotencyKey, options) => watch(this.cancel(idempotencyKey, options, client));
    try {
      const result = await work({ ...context, publish, cancel });
      for (const check of checks) await check();
      return result;
    } finally {
      isOpen = false;
    }
  }
}

/** What must be the same when a handler runs again. The value may have a new timestamp. */
function describe({ topic, key, headers }: OutboxRecord): string {
  const idempotencyKey = headerPairs(headers).find(([name]) => name === 'idempotency-key')?.[1];
  const keys = Object.entries({ key, 'idempotency key': idempotencyKey }).flatMap(([name, bytes]) =>
    bytes
      ? ` with ${name} ${JSON.stringify(typeof bytes === 'string' ? bytes : Buffer.from(bytes).toString('latin1'))}`
      : [],
  );
  return `published to "${topic}"${keys.join(' and')}`;
}

function needsPostgres(what: string): ConfigError {
  return new ConfigError(`${what} needs the option postgres: pass a pg pool or a PGlite database to createClient.`, [
    'postgres',
  ]);
}
