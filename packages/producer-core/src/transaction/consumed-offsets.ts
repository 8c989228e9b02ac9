import { ConfigError } from '../errors.ts';
import { describe } from '../option-reader.ts';

/** Who consumed, as its group's coordinator knows it: a member that has lost its partitions can't commit for them (KIP-447). */
export interface ConsumerGroupMetadata {
  readonly groupId: string;
  /** What the coordinator calls the member. `''` for a consumer that chose its partitions itself, without a group's members. */
  readonly memberId: string;
  /** The group's generation when the records were read, or the member's epoch (KIP-848). -1 without a member. */
  readonly generationId: number;
  readonly groupInstanceId?: string | null | undefined;
  /** Commit metadata for the offsets of the records that are passed with it. Default `''`. */
  readonly offsetMetadata?: string | undefined;
}

/** A record that was consumed: what a consumer hands out fits, and so does `{ topic, partition, offset }`. */
export interface ConsumedRecord {
  readonly topic: string;
  readonly partition: number;
  /** Of the record itself: the group goes on behind it. */
  readonly offset: bigint | string;
  /** Committed instead of `offset + 1`: for a position that follows no record, such as offset 0. */
  readonly nextOffset?: bigint | undefined;
  /** The record's leader epoch, with which the group's next consumer detects log truncation (KIP-320). Default -1: unknown. */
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

/** Gathers what was consumed in one transaction: for each partition the position behind the last of its records. */
export class ConsumedPositions {
  /** A member that joined again meanwhile is another one: what it read before is committed as such, and refused if that is due. */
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
    const behind = Array.from(records, (record, index) => readPosition(record, index, offsetMetadata));
    if (behind.length === 0) return;
    const id = JSON.stringify([read.groupId, read.memberId, read.generationId, read.groupInstanceId]);
    const known = this.#groups.get(id) ?? { group: read, positions: new Map<string, Position>() };
    this.#groups.set(id, known);
    for (const position of behind) {
      const place = `${position.topic} ${position.partition}`;
      const before = known.positions.get(place);
      if (before === undefined || before.nextOffset < position.nextOffset) known.positions.set(place, position);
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
      'Take all three from the consumer, after it has joined: without them, records would be handled twice when partitions move.',
    ['groupId', 'memberId', 'generationId'],
  );
}

function readPosition(given: ConsumedRecord, index: number, metadata: string): Position {
  const { topic, partition, nextOffset, leaderEpoch: epoch } = given ?? {};
  const isGiven = typeof nextOffset === 'bigint';
  const offset = isGiven ? nextOffset : given?.offset;
  const isOffset = typeof offset === 'bigint' ? offset >= 0n : typeof offset === 'string' && /^\d+$/.test(offset);
  if (typeof topic === 'string' && topic !== '' && fitsInt32(partition) && isOffset && BigInt(offset) < offsetMax) {
    const leaderEpoch = typeof epoch === 'number' && fitsInt32(epoch) ? epoch : -1;
    return { topic, partition, nextOffset: isGiven ? nextOffset : BigInt(offset) + 1n, leaderEpoch, metadata };
  }
  throw new ConfigError(
    `records[${index}] must have the topic, partition and offset of a record that was consumed, the offset as a bigint or in digits.`,
    [`records[${index}]`],
  );
}
