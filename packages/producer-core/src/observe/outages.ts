import { ProtocolError } from '@sendonce/kafka-protocol/transport';
import type { DeferredCallbacks } from './deferred-callbacks.ts';
import type { Observer } from './observer.ts';
import { Throttles } from './throttles.ts';

// Silence is an outage, and one failure is not. A frozen broker fails nothing until the request timeout, so five
// seconds without a response count as an outage. An idle producer retries a failed check once before it reports one.

/** What can be unavailable: a partition, or the whole cluster. */
export interface ErrorSource {
  /** For messages: `partition payments-3`. */
  readonly name: string;
  /** Only sources with pending records are reported. */
  readonly isWaitedFor: boolean;
  /** Only a partition has these. */
  readonly topic?: { readonly name: string };
  readonly index?: number;
}

export const cluster: ErrorSource = { name: 'the cluster', isWaitedFor: true };

const locationOf = ({ topic, index }: ErrorSource) => ({ topic: topic?.name, partition: index });

/** A source that has failed since its last success. */
export interface Failing {
  readonly source: ErrorSource;
  readonly sinceMs: number;
  /** When it failed last. What happened only once, and was not tried again, is no outage. */
  readonly lastAtMs: number;
  readonly reason: string;
  /** None if a broker is merely silent. */
  readonly error?: Error;
}

/** A leader that moves takes less: only what lasts longer is an outage. */
export const outageAfterMs = 5_000;

/** How long after a failed request its broker may still be loading its topics. */
const restartMs = 10_000;

/**
 * Tracks failures and the successes that end them, and reports when an outage begins and ends. Nearly free while the producer is
 * healthy.
 */
export class Outages {
  /** When any broker last responded. */
  respondedAtMs = Number.NEGATIVE_INFINITY;
  /** When anything was last stored. */
  storedAtMs = Number.NEGATIVE_INFINITY;
  /** When a broker last dropped a request, or was unable to give metadata. */
  disruptedAtMs = Number.NEGATIVE_INFINITY;
  /** Whether the last metadata request failed. */
  isClusterFailing = false;
  readonly throttles: Throttles;
  readonly #observer: Observer;
  readonly #deferred: DeferredCallbacks;
  readonly #failing = new Map<ErrorSource, Failing>();
  /** When the reported outage began; `null` if none is ongoing. */
  #reportedSinceMs: number | null = null;

  constructor(observer: Observer, deferred: DeferredCallbacks) {
    this.#observer = observer;
    this.#deferred = deferred;
    this.throttles = new Throttles(observer, deferred);
  }

  /** Whether an unknown topic may be due to a restarting broker, rather than a deletion. */
  mayBeRestarting(nowMs: number): boolean {
    return nowMs - this.disruptedAtMs < restartMs;
  }

  /** Whether a metadata request has just failed, and nothing has been stored since. */
  isUnreachable(nowMs: number): boolean {
    const failedAtMs = this.#failing.get(cluster)?.lastAtMs ?? Number.NEGATIVE_INFINITY;
    return failedAtMs > Math.max(this.storedAtMs, nowMs - outageAfterMs);
  }

  clusterResponded(nowMs: number): void {
    this.respondedAtMs = nowMs;
    this.isClusterFailing = false;
    this.ended(cluster, nowMs);
  }

  clusterFailed(error: Error, nowMs: number, triedAtMs = nowMs): void {
    this.isClusterFailing = true;
    if (error instanceof ProtocolError) this.disruptedAtMs = nowMs;
    this.failed(cluster, error, nowMs, triedAtMs);
  }

  /** `triedAtMs`: when the request was sent, if it got no response. */
  failed(source: ErrorSource, error: Error, nowMs: number, triedAtMs = nowMs): void {
    const known = this.#failing.get(source);
    // What was stored meanwhile, anywhere, got through to the cluster.
    const isNew = known === undefined || (source === cluster && this.storedAtMs > known.sinceMs);
    const sinceMs = isNew ? Math.max(triedAtMs, this.storedAtMs) : known.sinceMs;
    this.#note({ source, sinceMs, lastAtMs: nowMs, reason: error.message, error });
  }

  /** A request is in flight, and there has been no response since `triedAtMs`. */
  silent(source: ErrorSource, reason: string, nowMs: number, triedAtMs: number): void {
    const sinceMs = Math.min(triedAtMs, this.#failing.get(source)?.sinceMs ?? triedAtMs);
    this.#note({ source, sinceMs, lastAtMs: nowMs, reason });
  }

  #note(failing: Failing): void {
    const { source, sinceMs, lastAtMs: nowMs, reason, error } = failing;
    // An outage without pending records ended unreported.
    if (this.#reportedSinceMs !== null && !this.#isAnyLasting) this.#reportedSinceMs = null;
    this.#failing.set(source, failing);
    if (this.#reportedSinceMs !== null || !isLasting(failing)) return;
    this.#reportedSinceMs = sinceMs;
    const problem = sentenceOf(reason);
    this.#deferred.add(() => {
      this.#observer.event({ type: 'outage-began', reason: `${source.name}: ${problem}` });
      this.#observer.warn(
        `Unable to write to ${source.name} for ${inSeconds(nowMs - sinceMs)}: ${problem} Pending records are retried for up to deliveryTimeoutMs.`,
        'SENDONCE_OUTAGE',
        { ...locationOf(source), err: error },
      );
    });
  }

  /** It works again. */
  ended(source: ErrorSource, nowMs: number): void {
    if (!this.#failing.delete(source) || this.#reportedSinceMs === null || this.#isAnyLasting) return;
    // It is over also where every record ran out of time, so that nothing could show it.
    for (const other of this.#failing.keys()) if (!other.isWaitedFor) this.#failing.delete(other);
    const durationMs = nowMs - this.#reportedSinceMs;
    this.#reportedSinceMs = null;
    this.#deferred.add(() => {
      this.#observer.event({ type: 'outage-ended', durationMs });
      this.#observer.info(`The outage ended after ${inSeconds(durationMs)}.`, locationOf(source));
    });
  }

  /** Stops tracking the source. */
  forget(source: ErrorSource): void {
    this.#failing.delete(source);
  }

  /** Returns the source's latest failure since its last success, if any. */
  reasonOf(source: ErrorSource): string | undefined {
    return this.#failing.get(source)?.reason;
  }

  isLasting(source: ErrorSource): boolean {
    const failing = this.#failing.get(source);
    return failing !== undefined && isLasting(failing);
  }

  /** What has failed for long enough to be called an outage, and is waited for. */
  get lasting(): readonly Failing[] {
    return [...this.#failing.values()].filter(isLasting);
  }

  get #isAnyLasting(): boolean {
    for (const failing of this.#failing.values()) if (isLasting(failing)) return true;
    return false;
  }
}

function isLasting({ source, sinceMs, lastAtMs }: Failing): boolean {
  return lastAtMs >= sinceMs + outageAfterMs && source.isWaitedFor;
}

/** What went wrong, as a sentence that others may follow. */
function sentenceOf(reason: string): string {
  return reason.replace(/[^.!?]$/, '$&.');
}

export function inSeconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}
