import type { Observer } from '../observe/observer.ts';

/** Closed sooner than this after its creation, a producer counts as short-lived. */
const shortLifeMs = 60_000;
const windowMs = 300_000;
const warnAt = 10;

// See rule C16.
/**
 * Each producer requests a producer ID and leaves producer state on every replica of every partition it wrote to, for a
 * day. A process that creates one per request silently fills broker memory.
 */
export class ChurnWatch {
  #closedAtMs: number[] = [];
  #hasWarned = false;

  closed(createdAtMs: number, nowMs: number, observer: Observer): void {
    if (nowMs - createdAtMs > shortLifeMs || this.#hasWarned) return;
    this.#closedAtMs = this.#closedAtMs.filter((atMs) => nowMs - atMs <= windowMs);
    this.#closedAtMs.push(nowMs);
    const { length: producersCreated } = this.#closedAtMs;
    if (producersCreated < warnAt) return;
    this.#hasWarned = true;
    this.#closedAtMs = [];
    observer.event({ type: 'producer-churn', producersCreated, withinMs: windowMs });
    observer.warn(
      `This process created and closed ${producersCreated} producers within ${windowMs / 60_000} minutes. Each leaves producer state in broker memory ` +
        'for a day and gets a new producer ID, so duplicates from the previous one are not detected. Share one producer: createProducerPool({ create: () => createProducer(…) }).',
      'SENDONCE_PRODUCER_CHURN',
    );
  }
}

/** One per process: that is what a warning "once" means. */
export const processChurn = new ChurnWatch();
