import type { SendOptions } from '../api/call-options.ts';
import type { Partition } from '../partition/partition.ts';
import type { ProducerRecord } from '../record/record.ts';

const runKey = Symbol('sendonce.run');

/** Where a run's first record was appended. */
export interface RunStart {
  readonly partition: Partition;
  /** Whether the partition's open batch still ends with the run. */
  isOpen(): boolean;
  hasRoomFor(record: ProducerRecord): boolean;
}

// See rule C20 (a run's records share one batch).
/**
 * Records that are written all together or not at all, because they stay in one batch. Send the first with {@link options},
 * and in the same turn each further one that the run {@link accepts}. A further record that cannot join is rejected, and never sent.
 *
 * A producer that does not know runs, or a first record that must wait, accepts no further record.
 */
export class RecordRun {
  /** For `producer.send`. */
  readonly options: SendOptions;
  /** The records that have joined a batch. */
  length = 0;
  /** @internal */
  start: RunStart | null = null;

  constructor(signal?: AbortSignal) {
    this.options = { signal, [runKey]: this } as SendOptions;
  }

  /** @throws {ConfigError} if the producer's partitioner fails for the record. */
  accepts(record: ProducerRecord): boolean {
    return this.start?.hasRoomFor(record) ?? false;
  }
}

export function runOf(options: SendOptions | undefined): RecordRun | undefined {
  return (options as { readonly [runKey]?: RecordRun } | undefined)?.[runKey];
}
