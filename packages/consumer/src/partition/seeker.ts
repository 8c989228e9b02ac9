import { SendonceError } from '@sendonce/kafka-protocol/common';
import { fail } from '@sendonce/kafka-protocol/option-reader';
import { nameOf, type TopicPartition } from '../model/topic-partition.ts';
import type { AssignedPartitions } from './assigned-partitions.ts';
import type { StartFinder } from './start-finder.ts';
import type { StartPosition } from './start-offsets.ts';

/** Resolves a position to an offset; `undefined` if the leader returned none. */
type LookUp = (where: TopicPartition, position: StartPosition) => Promise<number | undefined>;

function isTarget(to: unknown): boolean {
  if (typeof to === 'bigint') return to >= 0n && to <= Number.MAX_SAFE_INTEGER;
  return to === 'earliest' || to === 'latest' || (to instanceof Date && !Number.isNaN(to.getTime()));
}

function unresolved(name: string, reason: string): SendonceError {
  const what = `Cannot resolve the seek position in ${name}: ${reason}. Try again.`;
  return new SendonceError(what, { code: 'OFFSETS_UNKNOWN', retriable: true });
}

/** Moves assigned partitions. Of two seeks the later call wins, whichever lookup returns first. */
export class Seeker {
  readonly #assigned: AssignedPartitions;
  readonly #starts: StartFinder;
  readonly #lookUp: LookUp;
  /** By partition name, the number of the last call that took effect. */
  readonly #applied = new Map<string, number>();
  #calls = 0;

  constructor(assigned: AssignedPartitions, starts: StartFinder, lookUp: LookUp) {
    this.#assigned = assigned;
    this.#starts = starts;
    this.#lookUp = lookUp;
  }

  /** A seek to an offset takes effect at once. */
  async seek(where: TopicPartition, to: bigint | StartPosition): Promise<void> {
    if (!isTarget(to))
      fail('to', 'an offset as a bigint from 0n to 2n ** 53n - 1n, "earliest", "latest" or a Date', to);
    const { incarnation } = this.#assigned.require(where);
    const call = ++this.#calls;
    const name = nameOf(where);
    const offset = typeof to === 'bigint' ? Number(to) : await this.#lookUp(where, to);
    if (call < (this.#applied.get(name) ?? 0)) return;
    if (offset === undefined) throw unresolved(name, 'its leader returned no offset');
    // It may have been revoked meanwhile.
    const partition = this.#assigned.require(where);
    if (incarnation !== undefined && incarnation !== partition.incarnation)
      throw unresolved(name, 'its topic was recreated');
    this.#applied.set(name, call);
    partition.restart();
    this.#starts.start(partition, offset);
  }
}
