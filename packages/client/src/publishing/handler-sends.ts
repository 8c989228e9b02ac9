/**
 * Without Postgres, a handler's events go directly to Kafka. If `publish` rejected in an outage, each retry would repeat the handler's
 * other effects, and the last would dead-letter a good event. So `publish` sends its records again until Kafka takes them. Each has an
 * idempotency key, so a second copy does no harm.
 *
 * The wait ends when the handler's signal aborts, at a close or a rebalance, or when the handler has ended without its `publish`.
 *
 * With `holdKeys` or retry topics, the application has asked that one event must not stop the others. So if only its topic is failing,
 * `publish` rejects, and the event is retried later. In its last attempt `publish` waits again, since the event would otherwise become a dead letter.
 */
import { type ErrorCode, reasonOf, SendonceError } from '@sendonce/foundation';
import { snapshotOf } from '@sendonce/outbox/internal';
import { type Producer, type ProducerRecord, SendBatchError } from '@sendonce/producer-core';
import type { HandledMessages } from '../model/client-run.ts';
import { pause } from '../model/time.ts';

/** The send errors that point to an outage, and not to a bad record or topic name. After one of them, the record is sent again. */
const outageCodes: readonly ErrorCode[] = [
  'DELIVERY_TIMEOUT',
  'METADATA_TIMEOUT',
  'BUFFER_FULL',
  'UNCERTAIN',
  'OVERTAKEN',
];
/** The pause before a resend. The producer rejects at once while its buffer is full, so resends would otherwise spin. */
const pauseMs = 250;

export function sendAll(producer: Producer, records: readonly ProducerRecord[]): Promise<unknown> {
  return records.length === 1 ? producer.send(records[0]!) : producer.sendBatch(records);
}

/** The direct sends of one run of a handler. */
export class HandlerSends {
  readonly #producer: Producer;
  readonly #handled: HandledMessages;
  readonly #signal: AbortSignal;
  readonly #isRunning: () => boolean;
  /** For each topic, the latest `send` that has not ended. A later one waits for it before resending. */
  readonly #latest = new Map<string, Promise<void>>();
  /** For each topic and record key that was sent again, the value of `#resends` at its latest resend. */
  #resent: Map<string, number> | null = null;
  #resends = 0;

  constructor(producer: Producer, handled: HandledMessages, signal: AbortSignal, isRunning: () => boolean) {
    this.#producer = producer;
    this.#handled = handled;
    this.#signal = signal;
    this.#isRunning = isRunning;
  }

  async send(records: readonly ProducerRecord[]): Promise<void> {
    const wait = new Wait(this.#producer, snapshotOf(records));
    const stopReporting = this.#handled.host.running.add(wait);
    const topics = [...new Set(records.map(({ topic }) => topic))];
    const sending = this.#deliver(
      wait,
      topics.flatMap((topic) => this.#latest.get(topic) ?? []),
    );
    for (const topic of topics) this.#latest.set(topic, sending);
    try {
      await sending;
    } finally {
      stopReporting();
      for (const topic of topics) if (this.#latest.get(topic) === sending) this.#latest.delete(topic);
    }
  }

  /**
   * Sends the records until Kafka has them. A resent record lands behind later records of its key, so those are sent again too, to restore
   * the order. For that, resends wait for the `earlier` sends to the same topics.
   */
  async #deliver(wait: Wait, earlier: readonly Promise<void>[]): Promise<void> {
    for (let before = earlier; ; before = []) {
      const resendsBefore = this.#resends;
      const failure = await sendAll(this.#producer, wait.records).then(
        () => null,
        (thrown: unknown) => ({ thrown }),
      );
      const errors = failure === null ? [] : errorsOf(failure.thrown);
      if (!errors.every((error) => error === null || isOutage(error))) throw failure!.thrown;
      if (before.length > 0) await Promise.allSettled(before);
      if (failure === null && this.#resends === resendsBefore) return;
      if (failure !== null) {
        wait.lastError = errors.find((error) => error !== null);
        if (this.#mayGoOn && this.#handled.mayStepAside && !this.#isClusterDown) throw failure.thrown;
        if (before.length === 0 && this.#mayGoOn) await pause(pauseMs);
        if (!this.#mayGoOn) {
          this.#handled.host.markAsOutage(failure.thrown as object, 0);
          throw failure.thrown;
        }
      }
      wait.records = wait.records.filter((record, index) => this.#takeResend(record, errors[index], resendsBefore));
      if (wait.records.length === 0) return;
    }
  }

  get #isClusterDown(): boolean {
    return this.#producer.health().blocked.some(({ topic }) => topic === undefined);
  }

  get #mayGoOn(): boolean {
    return !this.#signal.aborted && this.#isRunning();
  }

  /** Returns whether a record must be sent again, because it has failed or an earlier record of its key was resent. If so, counts the resend. */
  #takeResend({ topic, key }: ProducerRecord, error: unknown, resendsBefore: number): boolean {
    const name = key == null ? null : `${topic} ${Buffer.from(key).toString('latin1')}`;
    if (name === null) return Boolean(error);
    this.#resent ??= new Map();
    if (!error && (this.#resent.get(name) ?? 0) <= resendsBefore) return false;
    this.#resent.set(name, ++this.#resends);
    return true;
  }
}

/** The records of one `publish` that Kafka has not acknowledged yet. The consumer's `health()` shows its description and advice. */
class Wait {
  records: readonly ProducerRecord[];
  lastError: unknown;
  readonly advice = 'Make that topic accept writes';
  readonly #producer: Producer;

  constructor(producer: Producer, records: readonly ProducerRecord[]) {
    this.#producer = producer;
    this.records = records;
  }

  get description(): string {
    const topics = this.records.map(({ topic }) => topic);
    const { blocked, reason } = this.#producer.health();
    const source = blocked.find(({ topic }) => topic !== undefined && topics.includes(topic));
    const why = source?.reason ?? reason ?? (this.lastError === undefined ? null : reasonOf(this.lastError));
    return `A handler's publish waits for topic "${source?.topic ?? topics[0]}"${why === null ? '' : ` (${why})`}`;
  }
}

/** Returns each record's error, or `null` for one that was stored. */
function errorsOf(thrown: unknown): unknown[] {
  return thrown instanceof SendBatchError ? thrown.results.map(({ error }) => error) : [thrown];
}

function isOutage(error: unknown): boolean {
  if (!(error instanceof SendonceError)) return false;
  return error.code === 'NO_PRODUCER' ? error.retriable : outageCodes.includes(error.code as ErrorCode);
}
