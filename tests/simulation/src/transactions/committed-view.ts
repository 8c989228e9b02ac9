import { readLoggedBatch } from '../log-reader.ts';

/** A record as a reader of committed records gets it. */
export interface VisibleRecord {
  readonly value: string;
  readonly offset: number;
}

export interface CommittedView {
  readonly visible: readonly VisibleRecord[];
  /** Producer ids with records that no marker has ended. */
  readonly open: readonly string[];
}

const attributesAt = 21;
const transactionalBit = 0b1_0000;
const controlBit = 0b10_0000;
const headerBytes = 61;
/** Behind a control record's length, attributes, deltas and the length of its key: version, and then the kind. */
const commitKind = 1;

/**
 * What a partition's log shows to readers of committed records, by Kafka's rules and from the bytes alone: records of a transaction count from
 * its marker on, at their own offsets.
 */
export function committedView(batches: readonly Buffer[]): CommittedView {
  const visible: VisibleRecord[] = [];
  const pending = new Map<string, VisibleRecord[]>();
  for (const bytes of batches) {
    const attributes = bytes.readInt16BE(attributesAt);
    const producer = String(bytes.readBigInt64BE(43));
    if ((attributes & controlBit) !== 0) {
      if (kindOfMarker(bytes) === commitKind) visible.push(...(pending.get(producer) ?? []));
      pending.delete(producer);
      continue;
    }
    const { baseOffset, values } = readLoggedBatch(bytes);
    const records = values.map((value, index) => ({ value, offset: baseOffset + index }));
    if ((attributes & transactionalBit) === 0) visible.push(...records);
    else pending.set(producer, [...(pending.get(producer) ?? []), ...records]);
  }
  return { visible: visible.sort((one, other) => one.offset - other.offset), open: [...pending.keys()] };
}

function kindOfMarker(bytes: Buffer): number {
  let at = headerBytes;
  const skipVarint = (): void => {
    while (bytes.readUInt8(at++) >= 0x80);
  };
  skipVarint(); // length
  at++; // attributes
  skipVarint(); // timestamp delta
  skipVarint(); // offset delta
  skipVarint(); // length of the key
  return bytes.readInt16BE(at + 2);
}
