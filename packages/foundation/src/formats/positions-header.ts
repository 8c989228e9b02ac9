/**
 * Where a moved message has been, oldest first and without retry topics: `topic:partition:offset:topicId`, separated by commas. After `;`
 * comes a digest of the value if the message was written back to the last entry's topic. The consumer writes the header, and the
 * deduplicator takes position keys from it.
 */
export const positionsHeader = 'sendonce-positions';

const entryPattern = /^([\w.-]{1,249}):(\d{1,10}):(\d{1,19}):([^,;:]{0,64})$/;

interface Position {
  readonly topic: string;
  readonly partition: number;
  readonly offset: bigint;
  readonly topicId: string | undefined;
}

/** Skips malformed entries. */
export function parsePositions(value: string): { entries: readonly Position[]; digest: string | undefined } {
  const [list = '', digest] = value.split(';');
  const entries = list.split(',').flatMap((text) => {
    const [, topic, partition, offset, topicId] = entryPattern.exec(text) ?? [];
    if (topic === undefined) return [];
    return [{ topic, partition: Number(partition), offset: BigInt(offset!), topicId: topicId || undefined }];
  });
  return { entries, digest };
}

/** For two positions under one topic name: whether `entry` is earlier in the same partition, or in a topic that was since recreated. */
export function isEarlierPosition(entry: Position, own: Omit<Position, 'topicId'> & Partial<Position>): boolean {
  const isRecreated = entry.topicId !== undefined && own.topicId !== undefined && entry.topicId !== own.topicId;
  return isRecreated || (entry.partition === own.partition && entry.offset < own.offset);
}
