/**
 * Without Postgres, a handler's events go directly to Kafka. If `publish` rejected in an outage, each retry would repeat the handler's
 * other effects, and the last would dead-letter a good event. So `publish` sends its records again until Kafka takes them. Each has an
 * idempotency key, so a second copy does no harm.
 *
 * The wait ends when the handler's signal aborts, at a close or a rebalance, or when the handler has ended without its `publish`.
 *
 * With `holdKeys` or retry topics, the application has asked that one event must not stop the others. So if only its topic is failing,
 * `publish` rejects, and the event waits aside. Its last retry waits in place again, since it would otherwise become a dead letter.
 */
import type { HandlerHost } from '@sendonce/consumer/internal';
import { type ErrorCode, reasonOf, SendonceError } from '@sendonce/foundation';
import { snapshotOf } from '@sendonce/outbox/internal';
import { type Producer, type ProducerRecord, SendBatchError } from '@sendonce/producer-core';
import type { HandledMessages } from '../model/client-attempt.ts';
import { pause } from '../model/time.ts';

/** The failures that say nothing against the record or its topic's name. */
const outageCodes: readonly ErrorCode[] = [
  'DELIVERY_TIMEOUT',
  'METADATA_TIMEOUT',
  'BUFFER_FULL',
  'UNCERTAIN',
  'OVERTAKEN',
];
/** A full buffer refuses at once, so a resend needs a pause. */
const pauseMs = 250;

export function sendAll(producer: Producer, records: readonly ProducerRecord[]): Promise<unknown> {
  return records.length === 1 ? producer.send(records[0]!) : producer.sendBatch(records);
}

/** The direct sends of one run of a handler. */
export class HandlerSends {
  readonly #producer: Producer;
  readonly #host: HandlerHost;
  readonly #mayStepAside: boolean;
  readonly #signal: AbortSignal;
  readonly #isRunning: () => boolean;
  /** For each topic, the latest call, until it has ended. */
  readonly #latest = new Map<string, Promise<void>>();
  /** For each topic and record key that was sent again, the number of its latest resend. */
  #resent: Map<string, number> | null = null;
  #resends = 0;

  constructor(
    producer: Producer,
    { host, mayStepAside }: Pick<HandledMessages, 'host' | 'mayStepAside'>,
    signal: AbortSignal,
    isRunning: () => boolean,
  ) {
    this.#producer = producer;
    this.#host = host;
    this.#mayStepAside = mayStepAside;
    this.#signal = signal;
    this.#isRunning = isRunning;
  }

  async send(records: readonly ProducerRecord[]): Promise<void> {
    const wait = new Wait(this.#producer, snapshotOf(records));
    const stopReporting = this.#host.running.add(wait);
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

  /** A resend can overtake the later records of its key. So a call resends only after the `earlier` ones, and resends what was overtaken. */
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
        if (this.#mayGoOn && this.#mayStepAside && !this.#isClusterDown) throw failure.thrown;
        if (before.length === 0 && this.#mayGoOn) await pause(pauseMs);
        if (!this.#mayGoOn) {
          this.#host.markAsOutage(failure.thrown as object, 0);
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

  /** Returns whether the record has failed, or its key has been resent since `resendsBefore`. If so, notes its own resend. */
  #takeResend({ topic, key }: ProducerRecord, error: unknown, resendsBefore: number): boolean {
    const name = key == null ? null : `${topic} ${Buffer.from(key).toString('latin1')}`;
    if (name === null) return Boolean(error);
    this.#resent ??= new Map();
    if (!error && (this.#resent.get(name) ?? 0) <= resendsBefore) return false;
    this.#resent.set(name, ++this.#resends);
    return true;
  }
}

/** One call's unconfirmed records, as the consumer's `health()` describes them. */
class Wait {
  records: readonly ProducerRecord[];
  lastError: unknown;
  readonly #producer: Producer;

  constructor(producer: Producer, records: readonly ProducerRecord[]) {
    this.#producer = producer;
    this.records = records;
  }

  get advice(): string {
    return 'Make that topic accept writes';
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
