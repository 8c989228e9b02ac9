import {
  type Consumer,
  type ConsumerEvent,
  type ConsumerLogger,
  type ConsumerMessage,
  createConsumer,
  type FailurePolicy,
  type MessageContext,
  UnprocessableError,
} from '@sendonce/consumer';
import {
  type ContextOf,
  createDeduplicator,
  type Deduplicator,
  type DedupStore,
  type MessageSource,
  type OutcomeEvent,
} from '@sendonce/consumer-dedup';
import type { Telemetry } from '@sendonce/otel';
import type { PaymentsCluster } from '../cluster/payments-cluster.ts';
import type { ConsumerName, Place, SystemEventEmitter } from '../events.ts';
import { paymentsTopic } from '../payment.ts';
import { type CommitGate, commitGate } from './commit-gate.ts';

/** What to tell others of an effect, once it is committed. */
export type Tell = () => void;

export type TelemetryHooks = Pick<Telemetry, 'consumerHooks' | 'dedupHooks'>;

export interface PaymentConsumerOptions<S extends DedupStore> {
  /** Also its group, and the namespace of its keys. */
  readonly name: ConsumerName;
  readonly cluster: PaymentsCluster;
  /** Where the keys are. With Postgres, `handle` writes in the transaction that holds the payment's key. */
  readonly store: S;
  readonly events: SystemEventEmitter;
  readonly telemetry: TelemetryHooks;
  readonly logger: ConsumerLogger;
  readonly handle: (message: ConsumerMessage, context: MessageContext & ContextOf<S>) => Promise<Tell>;
  /** Puts a message aside that can never be handled: no key, the key of another payment, or nothing that can be read. */
  readonly putAside: (message: ConsumerMessage, reason: string) => Promise<void>;
}

/**
 * The payment desk writes into each record whose key it is: one client's payment is never taken for another's. Records of format 1 have
 * no such header; their record key is the payer, who is the client.
 */
const tenant = ({ headers, key }: ConsumerMessage) => headers.get('client') ?? key;
/** What a store may take to answer. */
const storeTimeoutMs = 5_000;
/** A member that was killed is missed after this long; then others get its partitions. */
const sessionTimeoutMs = 10_000;
const heartbeatIntervalMs = 1_000;
/** What is read again after a crash. Short, so that the books show soon what was read. */
const commitIntervalMs = 100;

/**
 * - `stopped`: not in the group; `start` joins it.
 * - `running`.
 * - `doomed`: dies at the next record, between its effect and the commit of its offset.
 * - `crashed`: dead; `start` brings it back.
 */
export type ConsumerState = 'stopped' | 'running' | 'doomed' | 'crashed';

/** Has each payment handled once, and tells the system of it. It can be made to crash where that hurts most. */
export class PaymentConsumer<S extends DedupStore> {
  readonly #options: PaymentConsumerOptions<S>;
  readonly #dedup: Deduplicator<S>;
  /** What is told of a message when its effect is committed, by its place. */
  readonly #tells = new Map<string, Tell>();
  /** Partitions that wait for a message which failed. */
  readonly #waiting = new Set<number>();
  #state: ConsumerState = 'stopped';
  #consumer: Consumer | null = null;
  #commits: CommitGate | null = null;
  #crash = Promise.withResolvers<void>();

  constructor(options: PaymentConsumerOptions<S>) {
    this.#options = options;
    const { store, name: namespace } = options;
    const hooks = options.telemetry.dedupHooks;
    this.#dedup = createDeduplicator({
      store,
      namespace,
      tenant,
      storeTimeoutMs,
      hooks: {
        ...hooks,
        onOutcome: (event) => {
          hooks.onOutcome?.(event);
          this.#settled(event);
        },
      },
    });
  }

  get state(): ConsumerState {
    return this.#state;
  }

  /** Joins the group, for the first time or again. Nothing happens while it is in it. */
  async start(): Promise<void> {
    if (this.#state === 'running' || this.#state === 'doomed') return;
    const { cluster, name, events, logger, handle, telemetry } = this.#options;
    this.#state = 'running';
    this.#crash = Promise.withResolvers();
    this.#commits = commitGate(cluster.transport(name));
    try {
      this.#consumer = await createConsumer({
        transport: this.#commits.transport,
        groupId: name,
        topics: [paymentsTopic],
        dedup: this.#dedup,
        handle: async (message, context) => void this.#tells.set(nameOf(message), await handle(message, context)),
        onFailure: this.#onFailure,
        sessionTimeoutMs,
        heartbeatIntervalMs,
        commitIntervalMs,
        hooks: { ...telemetry.consumerHooks, onEvent: (event) => this.#heard(event) },
        logger,
      });
    } catch (error) {
      this.#state = 'stopped';
      throw error;
    }
    events.emit('consumer-started', { consumer: name });
  }

  /** Dies at the next record. Resolves when it is dead, or closed before. */
  async crash(): Promise<void> {
    if (this.#state === 'running') this.#state = 'doomed';
    if (this.#state === 'doomed') await this.#crash.promise;
  }

  /** Finishes the records in hand, commits, leaves the group; for good. */
  async close(): Promise<void> {
    await this.#consumer?.close();
    await this.#dedup.close();
    this.#consumer = null;
    this.#state = 'stopped';
    this.#crash.resolve();
  }

  /** No retry changes an unprocessable message: it is put aside. All others are tried until they pass. */
  readonly #onFailure: FailurePolicy = async ({ message, error }) => {
    if (!(error instanceof UnprocessableError)) return { outcome: 'retry' };
    await this.#options.putAside(message, reasonOf(error));
    return { outcome: 'parked' };
  };

  /** What the de-duplication made of a message. Its effect, if any, is committed, and its offset not yet. */
  #settled({ source, status, key, first }: OutcomeEvent): void {
    const { name, events } = this.#options;
    const place = placeOf(source);
    events.emit('message-outcome', {
      consumer: name,
      ...place,
      key: key === null ? null : key.toString('utf8'),
      status,
      firstOffset: first?.source.offset ?? null,
    });
    const tell = this.#tells.get(nameOf(place));
    this.#tells.delete(nameOf(place));
    if (status === 'processed') tell?.();
    if (status === 'processed' || status === 'duplicate') this.#passed(place);
  }

  #heard(event: ConsumerEvent): void {
    const { name, events } = this.#options;
    if (event.type === 'message-parked') this.#passed(placeOf(event));
    if (event.type !== 'message-failed') return;
    const { partition, error, retryInMs } = event;
    this.#waiting.add(partition);
    events.emit('consumer-paused', { consumer: name, ...placeOf(event), reason: reasonOf(error), retryInMs });
  }

  /** The message is dealt with, and its offset not committed yet. */
  #passed(place: Place): void {
    const { name, events } = this.#options;
    if (this.#waiting.delete(place.partition)) events.emit('consumer-resumed', { consumer: name, ...place });
    if (this.#state === 'doomed') this.#die(place);
  }

  #die(place: Place): void {
    const { name, events } = this.#options;
    this.#state = 'crashed';
    this.#commits!.close();
    events.emit('consumer-crashed', { consumer: name, ...place });
    void this.#consumer!.close({ timeoutMs: 0 }).then(this.#crash.resolve);
  }
}

function reasonOf(error: unknown): string {
  if (error instanceof UnprocessableError && error.code === 'CONFLICT') return 'its key belongs to another payment';
  return error instanceof Error ? error.message : String(error);
}

export function placeOf({ topic, partition, offset }: MessageSource | Place): Place {
  return { topic: topic!, partition: partition!, offset: offset! };
}

const nameOf = ({ partition, offset }: Place): string => `${partition}:${offset}`;
