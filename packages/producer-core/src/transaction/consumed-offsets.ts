import { ConfigError, checkProtocolStrings, fitsProtocol } from '@sendonce/foundation';
import { describe } from '@sendonce/foundation/option-reader';

/**
 * Identifies a consumer to its group coordinator, so that a member that has lost its partitions cannot commit offsets for them
 * (KIP-447).
 */
export interface ConsumerGroupMetadata {
  readonly groupId: string;
  /** The member ID, or `''` for a consumer with manually assigned partitions. */
  readonly memberId: string;
  /** The group's generation when the records were read, or the member epoch (KIP-848). -1 without a member ID. */
  readonly generationId: number;
  readonly groupInstanceId?: string | null | undefined;
  /**
   * Commit metadata for the offsets of the records that are passed with it.
   * @defaultValue `''`
   */
  readonly offsetMetadata?: string | undefined;
}

/** A consumed record: a message from the consumer, or any `{ topic, partition, offset }`. */
export interface ConsumedRecord {
  readonly topic: string;
  readonly partition: number;
  /** The record's own offset. The group resumes after it. */
  readonly offset: bigint | string;
  /** Committed instead of `offset + 1`: for a position that follows no record, such as offset 0. */
  readonly nextOffset?: bigint | undefined;
  /**
   * The record's leader epoch, with which the group's next consumer detects log truncation (KIP-320).
   * @defaultValue `-1` (unknown)
   */
  readonly leaderEpoch?: number | null | undefined;
}

/** What one group's offsets become when the transaction commits. */
export interface ConsumedOffsets {
  readonly group: ConsumerGroupMetadata;
  readonly offsets: readonly Position[];
}

interface Position {
  readonly topic: string;
  readonly partition: number;
  readonly nextOffset: bigint;
  readonly leaderEpoch: number;
  readonly metadata: string;
}

/** Collects the offsets to commit in one transaction: for each partition, the one after its last consumed record. */
export class ConsumedPositions {
  /**
   * Keyed by member and generation: records read before a rejoin are committed under the old identity, and rejected if that is
   * stale.
   */
  readonly #groups = new Map<string, { group: ConsumerGroupMetadata; positions: Map<string, Position> }>();

  /** @throws {ConfigError} when the arguments are wrong; nothing of them is kept then. */
  add(group: ConsumerGroupMetadata, records: readonly ConsumedRecord[]): void {
    const read = readGroup(group);
    if (!Array.isArray(records)) {
      throw new ConfigError(
        `tx.consumed needs an array of records, each with topic, partition and offset, not ${describe(records)}.`,
        ['records'],
      );
    }
    const { offsetMetadata = '' } = group;
    if (typeof offsetMetadata !== 'string')
      throw new ConfigError(`offsetMetadata must be a string, not ${describe(offsetMetadata)}.`, ['offsetMetadata']);
    checkProtocolStrings({ ...read, offsetMetadata });
    const behind = Array.from(records, (record, index) => readPosition(record, index, offsetMetadata));
    if (behind.length === 0) return;
    const id = JSON.stringify([read.groupId, read.memberId, read.generationId, read.groupInstanceId]);
    const known = this.#groups.get(id) ?? { group: read, positions: new Map<string, Position>() };
    this.#groups.set(id, known);
    for (const position of behind) {
      const location = `${position.topic} ${position.partition}`;
      const before = known.positions.get(location);
      if (before === undefined || before.nextOffset < position.nextOffset) known.positions.set(location, position);
    }
  }

  /** All of it; nothing is left. */
  take(): readonly ConsumedOffsets[] {
    const taken = Array.from(this.#groups.values(), ({ group, positions }) => ({
      group,
      offsets: [...positions.values()],
    }));
    this.#groups.clear();
    return taken;
  }
}

/** What the wire has room for. */
const offsetMax = 2n ** 63n - 1n;
const fitsInt32 = (given: number): boolean => Number.isInteger(given) && given >= 0 && given < 2 ** 31;

function readGroup(given: ConsumerGroupMetadata): ConsumerGroupMetadata {
  const { groupId, memberId, generationId, groupInstanceId = null } = given ?? {};
  const isWhole = typeof groupId === 'string' && groupId !== '' && typeof memberId === 'string';
  // With one and not the other, a member that has lost its partitions would not be refused.
  const isMember = memberId !== '' && fitsInt32(generationId);
  const isAlone = memberId === '' && generationId === -1;
  if (isWhole && (isMember || isAlone)) return { groupId, memberId, generationId, groupInstanceId };
  throw new ConfigError(
    `tx.consumed needs the group's groupId, memberId and generationId, not ${describe(groupId)}, ${describe(memberId)} and ${describe(generationId)}. ` +
      'Take all three from the consumer, after it has joined. Without them, records could be processed twice after a rebalance.',
    ['groupId', 'memberId', 'generationId'],
  );
}

function readPosition(given: ConsumedRecord, index: number, metadata: string): Position {
  const { topic, partition, nextOffset, leaderEpoch: epoch } = given ?? {};
  const isGiven = typeof nextOffset === 'bigint';
  const offset = isGiven ? nextOffset : given?.offset;
  const isOffset = typeof offset === 'bigint' ? offset >= 0n : typeof offset === 'string' && /^\d+$/.test(offset);
  if (typeof topic === 'string' && topic !== '' && fitsInt32(partition) && isOffset && BigInt(offset) < offsetMax) {
    if (!fitsProtocol(topic)) checkProtocolStrings({ [`records[${index}].topic`]: topic });
    const leaderEpoch = typeof epoch === 'number' && fitsInt32(epoch) ? epoch : -1;
    return { topic, partition, nextOffset: isGiven ? nextOffset : BigInt(offset) + 1n, leaderEpoch, metadata };
  }
  throw new ConfigError(
    `records[${index}] must have the topic, partition and offset of a consumed record, with the offset as a bigint or a decimal string.`,
    [`records[${index}]`],
  );
}
