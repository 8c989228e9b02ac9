import type { Observer } from './observer.ts';
import type { Tellings } from './tellings.ts';

/** What can fail for a while: a partition, or the cluster as a whole. */
export interface Place {
  /** For people: `partition payments-3`. */
  readonly name: string;
  /** Nobody hears of what nobody waits for. */
  readonly isWaitedFor: boolean;
}

export const cluster: Place = { name: 'the cluster', isWaitedFor: true };

/** A place that fails, and has done so since its last success. */
export interface Failing {
  readonly place: Place;
  readonly sinceMs: number;
  /** When it failed last. What happened only once, and was not tried again, is no outage. */
  readonly lastAtMs: number;
  readonly reason: string;
}

/** A leader that moves takes less: only what lasts longer is an outage. */
export const outageAfterMs = 5_000;

/**
 * Hears of each failure, and of the success that ends a series of them. Tells people when an outage begins, and when it is over. A producer
 * that works pays next to nothing for it.
 */
export class Outages {
  /** When a broker last answered anything. */
  heardAtMs = Number.NEGATIVE_INFINITY;
  /** When anything was last stored. */
  storedAtMs = Number.NEGATIVE_INFINITY;
  /** Whether the last question to the cluster failed. */
  isClusterFailing = false;
  readonly #observer: Observer;
  readonly #tellings: Tellings;
  readonly #failing = new Map<Place, Failing>();
  /** The outage that people know of. */
  #toldSinceMs: number | null = null;

  constructor(observer: Observer, tellings: Tellings) {
    this.#observer = observer;
    this.#tellings = tellings;
  }

  clusterAnswered(nowMs: number): void {
    this.heardAtMs = nowMs;
    this.isClusterFailing = false;
    this.ended(cluster, nowMs);
  }

  clusterFailed(error: Error, nowMs: number, triedAtMs = nowMs): void {
    this.isClusterFailing = true;
    this.failed(cluster, error, nowMs, triedAtMs);
  }

  /** `triedAtMs`: since when there was no answer, where none came. */
  failed(place: Place, error: Error, nowMs: number, triedAtMs = nowMs): void {
    const known = this.#failing.get(place);
    // What was stored meanwhile, anywhere, got through to the cluster.
    const isNew = known === undefined || (place === cluster && this.storedAtMs > known.sinceMs);
    const sinceMs = isNew ? Math.max(triedAtMs, this.storedAtMs) : known.sinceMs;
    this.#note({ place, sinceMs, lastAtMs: nowMs, reason: error.message });
  }

  /** A request is out, and since `triedAtMs` nothing was answered there. */
  silent(place: Place, reason: string, nowMs: number, triedAtMs: number): void {
    const sinceMs = Math.min(triedAtMs, this.#failing.get(place)?.sinceMs ?? triedAtMs);
    this.#note({ place, sinceMs, lastAtMs: nowMs, reason });
  }

  #note(failing: Failing): void {
    const { place, sinceMs, lastAtMs: nowMs, reason } = failing;
    // One that nobody waits for any more ended without a word.
    if (this.#toldSinceMs !== null && !this.#isAnyLasting) this.#toldSinceMs = null;
    this.#failing.set(place, failing);
    if (this.#toldSinceMs !== null || !isLasting(failing)) return;
    this.#toldSinceMs = sinceMs;
    const problem = sentenceOf(reason);
    this.#tellings.add(() => {
      this.#observer.event({ type: 'outage-began', reason: `${place.name}: ${problem}` });
      this.#observer.warn(
        `Nothing gets through to ${place.name} for ${inSeconds(nowMs - sinceMs)}: ${problem} What is sent there waits meanwhile, for deliveryTimeoutMs at the longest.`,
        'SENDONCE_OUTAGE',
      );
    });
  }

  /** It works again. */
  ended(place: Place, nowMs: number): void {
    if (!this.#failing.delete(place) || this.#toldSinceMs === null || this.#isAnyLasting) return;
    // It is over also where every record ran out of time, so that nothing could show it.
    for (const other of this.#failing.keys()) if (!other.isWaitedFor) this.#failing.delete(other);
    const durationMs = nowMs - this.#toldSinceMs;
    this.#toldSinceMs = null;
    this.#tellings.add(() => {
      this.#observer.event({ type: 'outage-ended', durationMs });
      this.#observer.info(`Everything gets through again, after ${inSeconds(durationMs)}.`);
    });
  }

  /** Nobody will hear of the place again. */
  forget(place: Place): void {
    this.#failing.delete(place);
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

function isLasting({ place, sinceMs, lastAtMs }: Failing): boolean {
  return lastAtMs >= sinceMs + outageAfterMs && place.isWaitedFor;
}

/** What went wrong, as a sentence that others may follow. */
function sentenceOf(reason: string): string {
  return reason.replace(/[^.!?]$/, '$&.');
}

export function inSeconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}
