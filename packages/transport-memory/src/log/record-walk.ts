/** A shared cursor avoids allocation per record. Walks are synchronous, so they never overlap. */
let position = 0;

/** A varint may take five bytes, a varlong ten. */
const varlongBytesMax = 10;

export interface RecordWalkOptions {
  /** Whether each offset delta must equal the record's index. Kafka checks this only for compressed batches. */
  readonly checkOffsetDeltas: boolean;
}

// See rule M3.
/**
 * Checks that the bytes from `start` hold exactly `count` well-formed records (KIP-98's record format), as a broker does
 * before it stores a batch. Returns what is wrong, or null. Allocates nothing.
 */
export function findRecordFault(
  bytes: Uint8Array,
  start: number,
  count: number,
  { checkOffsetDeltas }: RecordWalkOptions,
): string | null {
  position = start;
  const end = bytes.length;
  for (let index = 0; index < count; index++) {
    const bodyLength = readVarint(bytes, end);
    const recordEnd = position + bodyLength;
    if (!(bodyLength >= 0 && recordEnd <= end)) return `record ${index} does not fit into the batch`;
    position++; // attributes
    skipVarlong(bytes, recordEnd); // timestamp delta
    const offsetDelta = readVarint(bytes, recordEnd);
    if (checkOffsetDeltas && offsetDelta !== index) return `record ${index} has offset delta ${offsetDelta}`;
    skipBytes(bytes, recordEnd); // key
    skipBytes(bytes, recordEnd); // value
    const headers = readVarint(bytes, recordEnd);
    // An unreadable varint in any earlier field propagates to here as NaN.
    if (Number.isNaN(headers)) return `record ${index} has a truncated field or an overlong varint`;
    if (headers < 0) return `record ${index} has ${headers} headers`;
    for (let header = 0; header < headers; header++) {
      const keyLength = readVarint(bytes, recordEnd);
      if (!(keyLength >= 0)) return `record ${index} has a header without a key`;
      position += keyLength;
      skipBytes(bytes, recordEnd);
    }
    if (position !== recordEnd) return `record ${index} does not match its declared length`;
  }
  return position === end ? null : 'bytes remain after the last record';
}

/** A record's encoded bytes, with the fields that a broker looks at. */
export interface RawRecord {
  readonly bytes: Buffer;
  readonly timestampDeltaMs: number;
  readonly key: Buffer | null;
  readonly isTombstone: boolean;
}

/** Splits a records section in which {@link findRecordFault} found nothing wrong. */
export function splitRecords(section: Buffer): RawRecord[] {
  const records: RawRecord[] = [];
  for (position = 0; position < section.length;) {
    const start = position;
    const end = readVarint(section, section.length) + position;
    position++; // attributes
    const timestampDeltaMs = readVarlong(section);
    readVarint(section, end); // offset delta
    const keyLength = readVarint(section, end);
    const key = keyLength < 0 ? null : section.subarray(position, position + keyLength);
    position += key?.length ?? 0;
    records.push({
      bytes: section.subarray(start, end),
      timestampDeltaMs,
      key,
      isTombstone: readVarint(section, end) < 0,
    });
    position = end;
  }
  return records;
}

/** A well-formed zigzag varlong; exact up to 2^52. */
function readVarlong(bytes: Uint8Array): number {
  let raw = 0;
  for (let scale = 1; ; scale *= 0x80) {
    const byte = bytes[position++]!;
    raw += (byte & 0x7f) * scale;
    if (byte < 0x80) return raw % 2 === 0 ? raw / 2 : -(raw + 1) / 2;
  }
}

/** A zigzag varint; NaN when it runs past `end` or is too long, and so is the position: no field after it can be read. */
function readVarint(bytes: Uint8Array, end: number): number {
  let raw = 0;
  for (let shift = 0; shift < 35 && position < end; shift += 7) {
    const byte = bytes[position++]!;
    raw |= (byte & 0x7f) << shift;
    if (byte < 0x80) return (raw >>> 1) ^ -(raw & 1);
  }
  position = Number.NaN;
  return Number.NaN;
}

function skipVarlong(bytes: Uint8Array, end: number): void {
  const last = Math.min(end, position + varlongBytesMax);
  while (position < last) {
    if (bytes[position++]! < 0x80) return;
  }
  position = Number.NaN;
}

/** A length and that many bytes; -1 stands for null. */
function skipBytes(bytes: Uint8Array, end: number): void {
  const length = readVarint(bytes, end);
  if (length > 0) position += length;
}
