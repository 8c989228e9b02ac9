import { ownRecord } from '../accumulator/own-record.ts';
import type { ProducerHooks } from '../hooks/hooks.ts';
import { checkRecord, type ProducerRecord } from '../record/record.ts';

/** Reports the records that a pool fails itself, which no producer's hooks see. */
export class PoolObserver {
  hookFailures = 0;
  readonly #hooks: ProducerHooks;

  constructor(hooks: ProducerHooks) {
    this.#hooks = hooks;
  }

  /** Must be called in the async context of the record's caller. Never throws. */
  refused(record: ProducerRecord, error: Error, waitedMs: number): void {
    try {
      const returned: unknown = this.#hooks.onPoolRefused?.(validCopyOf(record), error, waitedMs);
      if (returned instanceof Promise) returned.catch(() => this.hookFailures++);
    } catch {
      this.hookFailures++;
    }
  }
}

/** The hook gets a copy, because the caller may send the record again. */
function validCopyOf(record: ProducerRecord): ProducerRecord | null {
  try {
    checkRecord(record);
    return ownRecord(record);
  } catch {
    return null;
  }
}
