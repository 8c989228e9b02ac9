import type { Runtime } from '@sendonce/foundation';
import { nameOf } from '../model/topic-partition.ts';
import { listed } from './error-text.ts';
import type { ConsumerEvent } from './events.ts';

const repeatAfterMs = 60_000;

/** Chooses the events that get an informational log line: rebalances, and the start of reading handled messages again. */
export class LifecycleLog {
  /** The last redelivered offset of each partition, so that a rewind is logged once and not for each message. */
  readonly #redelivered = new Map<string, bigint>();
  readonly #loggedAtMs = new Map<string, number>();
  readonly #runtime: Runtime;

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  lineOf(event: ConsumerEvent): string | null {
    if (event.type === 'partitions-revoked') return `Partitions revoked: ${listed(event.partitions.map(nameOf))}.`;
    if (event.type === 'partitions-assigned') {
      for (const partition of event.partitions) this.#redelivered.delete(nameOf(partition));
      return `Partitions assigned in generation ${event.generation}: ${listed(event.partitions.map(nameOf))}.`;
    }
    if (event.type !== 'message-duplicate') return null;
    const { topic, partition, offset, first } = event;
    if (first.offset !== offset || first.partition !== partition || first.topic !== topic) return null;
    const name = nameOf(event);
    const last = this.#redelivered.get(name);
    this.#redelivered.set(name, offset);
    if (last !== undefined && offset > last) return null;
    const nowMs = this.#runtime.monotonicMs();
    // A partition gets at most one such line a minute, because with `concurrency` offsets also go back without a rewind.
    if (nowMs - (this.#loggedAtMs.get(name) ?? Number.NEGATIVE_INFINITY) < repeatAfterMs) return null;
    this.#loggedAtMs.set(name, nowMs);
    return `Skipping messages of ${name} from offset ${offset} that were already handled, as after a crash or a rewind. To handle them again, use "sendonce rewind --again"; see "Handle events again" in the runbook.`;
  }
}
