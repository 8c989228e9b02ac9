import type { Runtime } from '@sendonce/foundation';
import type { Observer } from '../observe/observer.ts';

/** Closed sooner than this after its creation, a producer counts as short-lived. */
const shortLifeMs = 60_000;
const windowMs = 300_000;
const warnAt = 10;
/** Only the latest closings are kept, since a test suite can go through any number of clusters. */
const maxClosings = 1_000;

interface Closing {
  readonly atMs: number;
  /** `undefined` if the transport does not know it. All such producers count as those of one cluster. */
  readonly clusterId: string | undefined;
}

export interface ClosedProducer {
  readonly createdAtMs: number;
  readonly clusterId: string | undefined;
  readonly runtime: Pick<Runtime, 'monotonicMs'>;
}

// See rule C16 (producers should be long-lived).
/**
 * Each producer requests a producer ID and leaves producer state on every replica of every partition it wrote to, for a
 * day. A process that creates one per request silently fills broker memory. Producers are counted by cluster, because a test suite that gives
 * each test an in-memory cluster fills none.
 */
export class ChurnWatch {
  /** The closings by their clock. Each simulation has its own clock, and may repeat another's cluster ID. */
  readonly #closings = new WeakMap<object, readonly Closing[]>();
  #hasWarned = false;

  closed({ createdAtMs, clusterId, runtime }: ClosedProducer, observer: Observer): void {
    const nowMs = runtime.monotonicMs();
    if (nowMs - createdAtMs > shortLifeMs || this.#hasWarned) return;
    const recent = (this.#closings.get(runtime) ?? []).filter(({ atMs }) => nowMs - atMs <= windowMs);
    recent.push({ atMs: nowMs, clusterId });
    this.#closings.set(runtime, recent.slice(-maxClosings));
    const { length: producersCreated } = recent.filter((each) => each.clusterId === clusterId);
    if (producersCreated < warnAt) return;
    this.#hasWarned = true;
    observer.event({ type: 'producer-churn', producersCreated, withinMs: windowMs });
    observer.warn(
      `This process created and closed ${producersCreated} producers within ${windowMs / 60_000} minutes. Each leaves producer state in broker memory ` +
        'for a day and gets a new producer ID, so duplicates from the previous one are not detected. Share one producer: createProducerPool({ create: () => createProducer(…) }).',
      'SENDONCE_PRODUCER_CHURN',
    );
  }
}

/** All producers of a process share this watch, so that it counts them together and warns only once. */
export const processChurn = new ChurnWatch();
