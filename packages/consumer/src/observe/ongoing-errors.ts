import type { LogDetails, Runtime } from '@sendonce/producer-core/transport';
import { messageOf } from '../model/thrown.ts';
import { nameOf } from '../model/topic-partition.ts';
import { locationOf } from './error-sources.ts';
import { withCauses } from './error-text.ts';
import type { ConsumerEvent } from './events.ts';
import type { Observer } from './observer.ts';

/** An ongoing error is reported again at this interval. */
const repeatAfterMs = 60_000;

/** Not enumerable, so that events still equal what released programs compare them with. */
const withSource = (event: ConsumerEvent & { readonly place: string }): ConsumerEvent =>
  Object.defineProperty(event, 'source', { value: event.place });

/** A source that has failed since its last success. */
export interface OngoingError {
  readonly place: string;
  readonly sinceMs: number;
  readonly reason: string;
  readonly error: unknown;
  /** An error that is resolved before then is not reported. */
  readonly graceEndMs: number;
}

interface Known extends OngoingError {
  readonly offset: bigint | undefined;
  reportedAtMs: number | null;
}

/** The assigned partitions by name. */
type Positions = ReadonlyMap<string, { readonly handling: { readonly handledTo: number } }>;

/** A one-off problem, already over when it is reported. */
export interface Incident {
  readonly place: string;
  readonly atMs: number;
  readonly reason: string;
}

/**
 * Tracks failures by source until a success resolves them, and reports them at the start and
 * periodically (rule H1).
 */
export class OngoingErrors {
  readonly #runtime: Runtime;
  readonly #observer: Observer;
  readonly #positions: Positions;
  readonly #known = new Map<string, Known>();
  /** The latest per source, oldest first. */
  readonly #incidents = new Map<string, Incident>();

  constructor(runtime: Runtime, observer: Observer, positions: Positions) {
    this.#runtime = runtime;
    this.#observer = observer;
    this.#positions = positions;
  }

  /**
   * An error that is resolved within `graceMs`, as in a leader change, is not reported. `offset` is
   * the failing message's; by default the partition's position is logged.
   */
  failed(place: string, error: unknown, graceMs = 0, offset?: bigint): void {
    this.#note(place, error, this.#known.get(place)?.sinceMs ?? this.#runtime.monotonicMs(), graceMs, offset);
  }

  /** As {@link failed}, for a problem that began before it was noticed. */
  stalled(place: string, error: unknown, sinceMs: number): void {
    this.#note(place, error, sinceMs, 0, undefined);
  }

  #note(place: string, error: unknown, sinceMs: number, graceMs: number, offset: bigint | undefined): void {
    const known = this.#known.get(place);
    const ongoing: Known = {
      place,
      sinceMs,
      // The error of a failed message quotes its causes already, after redaction.
      reason: offset === undefined ? withCauses(messageOf(error), error) : messageOf(error),
      error,
      offset,
      graceEndMs: sinceMs + graceMs,
      reportedAtMs: known?.reportedAtMs ?? null,
    };
    this.#known.set(place, ongoing);
    if (this.isLasting(place)) this.#report(ongoing);
  }

  /** `outcome` replaces the report of a recovery, where the work was given up. */
  ended(place: string, outcome?: string): void {
    const known = this.#known.get(place);
    if (known === undefined) return;
    this.#known.delete(place);
    if (known.reportedAtMs === null) return;
    const lastedMs = this.#runtime.monotonicMs() - known.sinceMs;
    this.#observer.event(withSource({ type: 'trouble-ended', place, lastedMs }));
    const when = `(${place}) after ${inSeconds(lastedMs)}`;
    const line =
      outcome === undefined ? `Consumer recovered ${when}.` : `Consumer stopped retrying ${when}: ${outcome}`;
    this.#observer.info(line, this.#detailsOf(place));
  }

  /** Logs an incident, and keeps it for `health()`. */
  happened(place: string, reason: string, code: string, error?: unknown): void {
    this.#incidents.delete(place);
    this.#incidents.set(place, { place, atMs: this.#runtime.monotonicMs(), reason });
    this.#observer.warn(reason, code, { ...this.#detailsOf(place), err: error });
  }

  /** Drops an error without reporting a recovery. */
  forget(place: string): void {
    this.#known.delete(place);
  }

  /** Repeats the reports of ongoing errors, even if nothing is being retried. */
  remind(): void {
    for (const ongoing of this.#known.values()) if (ongoing.reportedAtMs !== null) this.#report(ongoing);
  }

  /** The oldest first. */
  get all(): readonly OngoingError[] {
    return [...this.#known.values()].sort((one, other) => one.sinceMs - other.sinceMs);
  }

  /** The newest first. */
  get incidents(): readonly Incident[] {
    return [...this.#incidents.values()].reverse();
  }

  find(place: string): OngoingError | undefined {
    return this.#known.get(place);
  }

  /** Whether the error has outlasted its grace period. */
  isLasting(place: string): boolean {
    const known = this.#known.get(place);
    return known !== undefined && this.#runtime.monotonicMs() >= known.graceEndMs;
  }

  #report(ongoing: Known): void {
    const { place, sinceMs, reason, error, offset, reportedAtMs } = ongoing;
    const nowMs = this.#runtime.monotonicMs();
    if (reportedAtMs !== null && nowMs - reportedAtMs < repeatAfterMs) return;
    ongoing.reportedAtMs = nowMs;
    this.#observer.event(withSource({ type: 'trouble', place, reason, lastsMs: nowMs - sinceMs, error }));
    const duration = nowMs > sinceMs ? `, ongoing for ${inSeconds(nowMs - sinceMs)}` : '';
    const details = { ...this.#detailsOf(place), ...(offset !== undefined && { offset }), err: error };
    this.#observer.warn(`Consumer error (${place}${duration}): ${reason}`, 'SENDONCE_CONSUMER_TROUBLE', details);
  }

  #detailsOf(place: string): LogDetails {
    const { topic, partition } = locationOf(place);
    if (topic === undefined || partition === undefined) return { topic };
    const offset = this.#positions.get(nameOf({ topic, partition }))?.handling.handledTo ?? -1;
    return { topic, partition, offset: offset < 0 ? undefined : offset };
  }
}

function inSeconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}
