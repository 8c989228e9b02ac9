import { once } from 'node:events';
import type { Call, Client, ConsumeOptions, Consumer, SqlClient } from '@sendonce/client';
import type { ConsumerEvent } from '@sendonce/consumer';
import type { OutcomeEvent } from '@sendonce/consumer-dedup';
import type { CommitGate, RestartableClient } from '../crashes.ts';
import type { Database } from '../database/database.ts';
import { positionOf, type RecordPosition, type SystemEventEmitter } from '../events.ts';
import { type Guards, unguardedCall } from '../guards.ts';
import { type Announce, keyOf, type PaymentConsumer } from './payment-consumer.ts';

/** A `crash-pending` consumer crashes at the next record. */
export type ConsumerState = 'stopped' | 'running' | 'crash-pending' | 'crashed';

/**
 * - `after-call`: the provider has acted, and its response is not recorded yet.
 * - `after-commit`: the transaction is committed, and the offset is not.
 */
export type CrashPoint = 'after-call' | 'after-commit';

interface Watch {
  readonly sendonce: RestartableClient;
  readonly commits: CommitGate;
  readonly events: SystemEventEmitter;
  readonly guards: Guards;
  readonly database: Database;
}

const nameOf = ({ partition, offset }: RecordPosition): string => `${partition}:${offset}`;

/** Runs a consumer for the page, which shows its events, can crash it and can take its guards away. A real service just calls `consume`. */
export class WatchedConsumer<Store extends 'postgres' | 'redis'> {
  state: ConsumerState = 'stopped';
  readonly #options: PaymentConsumer<Store>;
  readonly #watch: Watch;
  /** Of handled messages that are not committed yet, by partition and offset. */
  readonly #announcements = new Map<string, Announce | null>();
  /** Partitions that wait for a message which failed. */
  readonly #blocked = new Set<number>();
  #member: { readonly of: Client; readonly consumer: Promise<Consumer> } | null = null;
  #crashPoint: CrashPoint = 'after-commit';
  #crash = Promise.withResolvers<void>();

  constructor(options: PaymentConsumer<Store>, watch: Watch) {
    this.#options = options;
    this.#watch = watch;
  }

  get isRunning(): boolean {
    return this.state === 'running' || this.state === 'crash-pending';
  }

  /** Joins the group, unless it is a member on the current client. */
  async start(): Promise<void> {
    const { groupId } = this.#options;
    const { sendonce, commits, events, guards } = this.#watch;
    const client = await sendonce.running();
    if (this.isRunning && this.#member?.of === client) return;
    if (!this.isRunning) this.state = 'running';
    commits.blockedGroups.delete(groupId);
    this.#member = { of: client, consumer: guards.areOn ? this.#consume(client) : this.#consumeUnguarded(client) };
    try {
      await this.#member.consumer;
    } catch (error) {
      this.state = 'stopped';
      throw error;
    }
    events.emit('consumer-started', { consumer: groupId });
  }

  /** Finishes its records, commits their offsets and joins again, so that a change of the guards repeats nothing by itself. */
  async rejoin(): Promise<void> {
    if (!this.isRunning) return;
    await (await this.#member?.consumer)?.close();
    this.#member = null;
    await this.start();
  }

  /** Resolves when it has crashed, at the next record. */
  async crash(point: CrashPoint = 'after-commit'): Promise<void> {
    if (this.state === 'running')
      [this.state, this.#crashPoint, this.#crash] = ['crash-pending', point, Promise.withResolvers()];
    if (this.state === 'crash-pending') await this.#crash.promise;
  }

  #consume(client: Client): Promise<Consumer> {
    const { dedup, handle } = this.#options;
    const options: ConsumeOptions = {
      ...(this.#options as PaymentConsumer<'postgres'>),
      handle: async (message, context) => {
        const watched = Object.assign(context, { call: this.#crashing(context.call, positionOf(message)) });
        this.#announcements.set(nameOf(message), await handle(message, watched as never));
      },
      dedup: { ...(dedup as object), hooks: { onOutcome: (event) => this.#onOutcome(event) } },
      hooks: { onEvent: (event) => this.#onEvent(event) },
    };
    return client.consume(options);
  }

  /** The same handler as an at-least-once consumer: no idempotency keys, no call keys, and the pool in place of a transaction. */
  #consumeUnguarded(client: Client): Promise<Consumer> {
    const { groupId, handle } = this.#options;
    const { database, events } = this.#watch;
    return client.consume({
      ...(this.#options as Omit<ConsumeOptions<Buffer | null, SqlClient, 'none'>, 'handle' | 'dedup'>),
      dedup: false,
      handle: async (message, { signal }) => {
        const position = positionOf(message);
        const call = this.#crashing(unguardedCall(signal), position);
        const announce = await handle(message, { call, client: database } as never);
        const outcome = { key: keyOf(message), status: 'unchecked', firstOffset: null } as const;
        events.emit('message-outcome', { consumer: groupId, ...position, ...outcome });
        announce?.();
        this.#passed(position);
      },
      hooks: { onEvent: (event) => this.#onEvent(event) },
    });
  }

  /** A `call` whose response dies with the consumer, if that crash is pending. */
  #crashing(call: Call, position: RecordPosition): Call {
    return (name, work, options) =>
      call(
        name,
        async (request) => {
          const result = await work(request);
          if (!this.#crashesAt('after-call', position)) return result;
          if (!request.signal.aborted) await once(request.signal, 'abort');
          throw request.signal.reason;
        },
        options,
      );
  }

  /** The message's effect, if any, is committed, and its offset not yet. */
  #onOutcome({ source, status, key, first }: OutcomeEvent): void {
    const position = positionOf(source);
    this.#watch.events.emit('message-outcome', {
      consumer: this.#options.groupId,
      ...position,
      key: key === null ? null : key.toString('utf8'),
      status,
      firstOffset: first?.source.offset ?? null,
    });
    if (status === 'processed') this.#announcements.get(nameOf(position))?.();
    this.#announcements.delete(nameOf(position));
    if (status === 'processed' || status === 'duplicate') this.#passed(position);
  }

  #onEvent(event: ConsumerEvent): void {
    if (event.type === 'message-parked') this.#passed(positionOf(event));
    if (event.type !== 'message-failed') return;
    const { partition, error, retryInMs } = event;
    const reason = error instanceof Error ? error.message : String(error);
    this.#blocked.add(partition);
    this.#watch.events.emit('consumer-paused', {
      consumer: this.#options.groupId,
      ...positionOf(event),
      reason,
      retryInMs,
    });
  }

  #passed(position: RecordPosition): void {
    if (this.#blocked.delete(position.partition))
      this.#watch.events.emit('consumer-resumed', { consumer: this.#options.groupId, ...position });
    this.#crashesAt('after-commit', position);
  }

  /** Crashes, if that is pending for this point. */
  #crashesAt(point: CrashPoint, position: RecordPosition): boolean {
    if (this.state !== 'crash-pending' || this.#crashPoint !== point) return false;
    const { commits, events } = this.#watch;
    const { groupId } = this.#options;
    this.state = 'crashed';
    commits.blockedGroups.add(groupId);
    events.emit('consumer-crashed', { consumer: groupId, ...position });
    const { resolve, reject } = this.#crash;
    this.#member!.consumer.then((consumer) => consumer.close({ timeoutMs: 0 })).then(resolve, reject);
    return true;
  }
}
