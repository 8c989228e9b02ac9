import { backoffMs, isKafkaOutage, type Runtime, SendonceError, TransportError } from '@sendonce/foundation';
import type { ProducerIdentity } from '@sendonce/kafka-protocol/transport';
import { ProtocolError } from '@sendonce/kafka-protocol/transport';
import { asError } from '../errors.ts';
import type { ProducerIdRequest } from '../hooks/hooks.ts';
import type { Observer } from '../observe/observer.ts';
import type { ResolvedOptions } from '../options.ts';
import { lastEpoch } from '../partition/partition.ts';
import { isRetriableForIdentity } from '../protocol/reply-table.ts';
import { CallbackDeadline } from '../time/deadline.ts';
import type { DeadlineQueue } from '../time/deadline-queue.ts';
import type { IdentitySource } from './sender-ports.ts';

/** Without idempotence, batches carry these. */
const noIdentity: ProducerIdentity = { producerId: -1n, epoch: -1 };

// Rule C10: partitions bump their epochs locally, so a new producer ID is needed only after epoch 32,767 (but see `epoch-fence.ts`).
/** The producer ID: requested at start-up, and again when a partition has no next epoch or the cluster is replaced. */
export class Identity implements IdentitySource {
  current: ProducerIdentity = noIdentity;
  readonly #options: ResolvedOptions;
  readonly #runtime: Runtime;
  readonly #deadlines: DeadlineQueue;
  readonly #observer: Observer;
  #requesting: Promise<ProducerIdentity> | null = null;

  constructor(options: ResolvedOptions, deadlines: DeadlineQueue, observer: Observer) {
    this.#options = options;
    this.#runtime = options.runtime;
    this.#deadlines = deadlines;
    this.#observer = observer;
  }

  /** Returns the current identity if its producer ID is not `used`, and otherwise requests a new one. */
  async after(used: bigint, signal: AbortSignal): Promise<ProducerIdentity> {
    if (this.current.producerId !== used) return this.current;
    return await this.#renew('epochs-used-up', signal);
  }

  async replace(signal: AbortSignal): Promise<void> {
    if (this.current === noIdentity) return;
    // The response to an earlier request may be the former cluster's.
    await this.#requesting;
    await this.#renew('cluster-changed', signal);
  }

  forRelay(): Promise<ProducerIdentity> {
    return this.#requestOnce('relay');
  }

  #renew(reason: ProducerIdRequest['reason'], signal: AbortSignal): Promise<ProducerIdentity> {
    this.#requesting ??= this.#request(reason, Number.POSITIVE_INFINITY, signal).finally(() => {
      this.#requesting = null;
    });
    return this.#requesting;
  }

  retire({ producerId, epoch }: ProducerIdentity, fencesByEpoch: boolean): boolean {
    const { current } = this;
    if (producerId !== current.producerId || epoch < current.epoch || producerId < 0n) return true;
    if (epoch >= lastEpoch || !fencesByEpoch) return false;
    this.current = { producerId, epoch: epoch + 1 };
    return true;
  }

  /** Obtains the first producer ID, retrying for up to `maxBlockMs`. The first `minAttempts` attempts are made however long they take. */
  async first(maxBlockMs: number, signal: AbortSignal, minAttempts = 0): Promise<void> {
    await this.#request('start', maxBlockMs, signal, minAttempts);
  }

  async #request(
    reason: ProducerIdRequest['reason'],
    timeoutMs: number,
    signal: AbortSignal,
    minAttempts = 0,
  ): Promise<ProducerIdentity> {
    const untilMs = this.#runtime.monotonicMs() + timeoutMs;
    for (let failures = 1; ; failures++) {
      signal.throwIfAborted();
      try {
        const endMs = failures <= minAttempts ? Number.POSITIVE_INFINITY : untilMs;
        this.current = await this.#within(endMs, timeoutMs, signal, this.#requestOnce(reason));
        return this.current;
      } catch (error) {
        signal.throwIfAborted();
        const pauseMs = backoffMs(this.#options, failures, this.#runtime.random());
        const isLate = failures >= minAttempts && this.#runtime.monotonicMs() + pauseMs > untilMs;
        if (!isTransient(error) || isLate) throw this.#failed(error, isLate);
        await this.#deadlines.pause(pauseMs, signal);
      }
    }
  }

  async #requestOnce(reason: ProducerIdRequest['reason']): Promise<ProducerIdentity> {
    const request = this.#observer.producerIdRequested(reason, this.#runtime.monotonicMs());
    const responded = (identity: ProducerIdentity | null, error: Error | null): void =>
      this.#observer.producerIdResponded(request, { endedAtMs: this.#runtime.monotonicMs(), identity, error });
    try {
      const identity = checked(await this.#options.transport.initProducerId());
      responded(identity, null);
      return identity;
    } catch (error) {
      responded(null, asError(error));
      throw error;
    }
  }

  #failed(error: unknown, isLate: boolean): Error {
    if (!isLate && error instanceof SendonceError) return error;
    const problem = asError(error).message;
    return new SendonceError(
      `Could not obtain a producer ID${isLate ? ' within maxBlockMs' : ''}: ${problem} Check that the cluster is up and allows idempotent writes.`,
      { code: 'NO_PRODUCER_ID', retriable: isLate, cause: error },
    );
  }

  /** The response, unless the deadline passes or the signal aborts first. After a pause of the process, the wait starts again. */
  #within<T>(untilMs: number, timeoutMs: number, signal: AbortSignal, response: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const onAbort = (): void => reject(signal.reason);
      const deadline: CallbackDeadline = new CallbackDeadline((nowMs) => {
        if (deadline.wasMissed(nowMs)) this.#deadlines.set(deadline, nowMs + timeoutMs);
        else
          reject(
            new TransportError('The InitProducerId request timed out.', { sent: 'maybe', code: 'REQUEST_TIMEOUT' }),
          );
      });
      if (untilMs < Number.POSITIVE_INFINITY) this.#deadlines.set(deadline, untilMs);
      signal.addEventListener('abort', onAbort, { once: true });
      response.then(resolve, reject).finally(() => {
        this.#deadlines.remove(deadline);
        signal.removeEventListener('abort', onAbort);
      });
    });
  }
}

/** A broker treats a batch with a negative producer ID as non-idempotent, and writes every retry. */
function checked(identity: ProducerIdentity): ProducerIdentity {
  if (identity.producerId >= 0n && identity.epoch >= 0) return identity;
  throw new TransportError(
    `The cluster returned an invalid producer ID (${identity.producerId}) or epoch (${identity.epoch}).`,
    { sent: 'maybe', code: 'MALFORMED_REPLY' },
  );
}

function isTransient(error: unknown): boolean {
  if (error instanceof ProtocolError) return isRetriableForIdentity(error.errorCode);
  return isKafkaOutage(error);
}
