import type { Attributes } from '@opentelemetry/api';
import type { ErrorCode } from '@sendonce/foundation';
import { BoundedLabel, otherValues } from '../metrics/bounded-label.ts';
import type { GaugeReading } from '../metrics/metrics.ts';
import { conventional } from '../semconv.ts';
import type { ObservedWaitingKey } from './consumer-contract.ts';

/** A handler's errors may have any code. */
const codesMax = 20;

/** The waiting keys of a group in one topic. A code's series is kept at 0, since an SDK would repeat the last value of one that is left out. */
export class WaitingKeyGauges {
  readonly #attributes: Attributes;
  readonly #mayAddSeries: () => boolean;
  readonly #codes = new BoundedLabel(codesMax);
  readonly #counts = new Map<string, number>();
  #postponed = 0;
  #oldestAgeMs = 0;

  /** Once `mayAddSeries` returns false, further codes are counted together. */
  constructor(attributes: Attributes, mayAddSeries: () => boolean) {
    this.#attributes = attributes;
    this.#mayAddSeries = mayAddSeries;
  }

  reset(): void {
    for (const code of this.#counts.keys()) this.#counts.set(code, 0);
    this.#postponed = 0;
    this.#oldestAgeMs = 0;
  }

  add(keys: readonly ObservedWaitingKey[], nowMs: number): void {
    for (const { code, since } of keys) {
      if (code === ('NOT_YET' satisfies ErrorCode)) {
        this.#postponed++;
        continue;
      }
      const bounded = this.#codes.of(code);
      const label = this.#counts.has(bounded) || this.#mayAddSeries() ? bounded : otherValues;
      this.#counts.set(label, (this.#counts.get(label) ?? 0) + 1);
      this.#oldestAgeMs = Math.max(this.#oldestAgeMs, nowMs - Date.parse(since));
    }
  }

  read(observe: Parameters<GaugeReading>[0]): void {
    for (const [code, count] of this.#counts)
      observe('keysWaiting', count, { ...this.#attributes, [conventional.errorType]: code });
    observe('keysPostponed', this.#postponed, this.#attributes);
    observe('keysOldestAge', this.#oldestAgeMs / 1_000, this.#attributes);
  }
}
