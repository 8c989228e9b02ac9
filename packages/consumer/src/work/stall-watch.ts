import { type Runtime, SendonceError } from '@sendonce/producer-core/transport';
import { placeOf } from '../observe/error-sources.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import type { Partition } from '../partition/partition.ts';
import { Alarm } from '../time/alarm.ts';

const checkEveryMs = 10_000;
/** A handler that takes longer is reported as stalled. */
const stalledAfterMs = 60_000;
const stallCode = 'HANDLER_SILENT';

interface Seen {
  readonly handledTo: number;
  readonly sinceMs: number;
}

/**
 * Detects partitions that make no progress because a handler does not return. It samples positions
 * periodically, so it adds no cost per message. Also repeats the reports of other ongoing errors
 * (rule H1).
 */
export class StallWatch {
  readonly #runtime: Runtime;
  readonly #errors: OngoingErrors;
  readonly #partitions: ReadonlyMap<string, Partition>;
  readonly #closing: Alarm;
  #seen = new Map<Partition, Seen>();
  #isClosed = false;

  constructor(runtime: Runtime, errors: OngoingErrors, partitions: ReadonlyMap<string, Partition>) {
    this.#runtime = runtime;
    this.#errors = errors;
    this.#partitions = partitions;
    this.#closing = new Alarm(runtime);
  }

  async run(): Promise<void> {
    while (!this.#isClosed) {
      await this.#closing.wait(checkEveryMs);
      if (this.#isClosed) return;
      this.#check();
      this.#errors.remind();
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#closing.ring();
  }

  #check(): void {
    const nowMs = this.#runtime.monotonicMs();
    const before = this.#seen;
    this.#seen = new Map();
    for (const partition of this.#partitions.values()) {
      const { handledTo, hasWork, isPaused } = partition;
      const known = before.get(partition);
      const isStill = known?.handledTo === handledTo && hasWork && !isPaused;
      const seen = isStill ? known : { handledTo, sinceMs: nowMs };
      this.#seen.set(partition, seen);
      this.#evaluate(partition, nowMs - seen.sinceMs);
    }
  }

  #evaluate(partition: Partition, stillMs: number): void {
    const place = placeOf(partition);
    const known = this.#errors.find(place);
    // Another error of the partition is more specific, such as a retry or a failed dead-letter
    // write.
    if (known !== undefined && !isStall(known.error)) return;
    if (stillMs < stalledAfterMs) {
      if (known !== undefined) this.#errors.ended(place);
      return;
    }
    const what = `A handler has not returned for ${Math.round(stillMs / 1_000)} s, blocking the partition at offset ${partition.handledTo}.`;
    this.#errors.failed(place, new SendonceError(what, { code: stallCode }));
  }
}

function isStall(error: unknown): boolean {
  return (error as Partial<SendonceError> | null)?.code === stallCode;
}
