import type { Runtime } from '@sendonce/producer-core/transport';
import { messageOf } from '../model/thrown.ts';
import type { Observer } from './observer.ts';

/** Said again after so long, while it lasts. */
const repeatAfterMs = 60_000;

/** Something that fails, and has done so since its last success. */
export interface OngoingError {
  readonly place: string;
  readonly sinceMs: number;
  readonly reason: string;
  readonly error: unknown;
}

interface Known extends OngoingError {
  /** What ends before is nobody's concern. */
  readonly graceEndMs: number;
  reportedAtMs: number | null;
}

/** Something that went wrong, and was over when anybody could hear of it. */
export interface Incident {
  readonly place: string;
  readonly atMs: number;
  readonly reason: string;
}

/** Hears of each failure, and of the success that ends a series of them, and tells people at once and again while it lasts (rule H1). */
export class OngoingErrors {
  readonly #runtime: Runtime;
  readonly #observer: Observer;
  readonly #known = new Map<string, Known>();
  /** The last of each place, in their order. */
  readonly #incidents = new Map<string, Incident>();

  constructor(runtime: Runtime, observer: Observer) {
    this.#runtime = runtime;
    this.#observer = observer;
  }

  /** `patienceMs`: what ends sooner is nobody's concern, such as a leader that moves. */
  failed(place: string, error: unknown, graceMs = 0): void {
    const known = this.#known.get(place);
    const sinceMs = known?.sinceMs ?? this.#runtime.monotonicMs();
    const ongoing: Known = {
      place,
      sinceMs,
      reason: messageOf(error),
      error,
      graceEndMs: sinceMs + graceMs,
      reportedAtMs: known?.reportedAtMs ?? null,
    };
    this.#known.set(place, ongoing);
    if (this.isLasting(place)) this.#report(ongoing);
  }

  ended(place: string): void {
    const known = this.#known.get(place);
    if (known === undefined) return;
    this.#known.delete(place);
    if (known.reportedAtMs === null) return;
    const lastedMs = this.#runtime.monotonicMs() - known.sinceMs;
    this.#observer.event({ type: 'trouble-ended', place, lastedMs });
    this.#observer.info(`The trouble with ${place} is over, after ${inSeconds(lastedMs)}.`);
  }

  /** It can't be mended any more. Who looks only later should find it all the same. */
  happened(place: string, reason: string, code: string): void {
    this.#incidents.delete(place);
    this.#incidents.set(place, { place, atMs: this.#runtime.monotonicMs(), reason });
    this.#observer.warn(reason, code);
  }

  /** Nobody will hear of it again. */
  forget(place: string): void {
    this.#known.delete(place);
  }

  /** Says again what was said and lasts, also where nothing is tried meanwhile. */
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

  /** Whether it has lasted for longer than anybody need not know of it. */
  isLasting(place: string): boolean {
    const known = this.#known.get(place);
    return known !== undefined && this.#runtime.monotonicMs() >= known.graceEndMs;
  }

  #report(ongoing: Known): void {
    const { place, sinceMs, reason, error, reportedAtMs } = ongoing;
    const nowMs = this.#runtime.monotonicMs();
    if (reportedAtMs !== null && nowMs - reportedAtMs < repeatAfterMs) return;
    ongoing.reportedAtMs = nowMs;
    this.#observer.event({ type: 'trouble', place, reason, lastsMs: nowMs - sinceMs, error });
    const duration = nowMs > sinceMs ? ` for ${inSeconds(nowMs - sinceMs)}` : '';
    this.#observer.warn(`There is trouble with ${place}${duration}: ${reason}`, 'SENDONCE_CONSUMER_TROUBLE');
  }
}

function inSeconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}
