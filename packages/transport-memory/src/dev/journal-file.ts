/**
 * The bytes of the development broker's journal. Every later release must read them; see docs/internals/stored-formats.md.
 *
 *     file:  "sendonce journal VERSION\n" | frames
 *     frame: body's length u32 | CRC32C of the body u32 | CRC32C of those eight bytes u32 | body
 *     body:  JSON's length u32 | JSON array of changes | the record batches that the changes list, in their order
 *
 * Numbers are big-endian. A killed process can leave an incomplete last frame, which no client was told of, and which is ignored. The
 * length has a checksum of its own, because a damaged length would otherwise look like such a frame, and hide all later ones.
 */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { reasonOf, SendonceError } from '@sendonce/foundation';
import { crc32c } from '@sendonce/kafka-protocol/record-batch';

/** The first change of every journal. */
export interface ClusterChange {
  readonly kind: 'cluster';
  readonly clusterId: string;
  /** How often a broker has started with this journal. */
  readonly starts: number;
  /** How often the file had been replaced since that start. Release 0.12.0 does not count this. */
  readonly rewrites?: number | undefined;
}

/** A topic was created, or got other configs or more partitions. */
export interface TopicChange {
  readonly kind: 'topic';
  readonly topic: string;
  readonly topicId: string;
  readonly partitions: number;
  readonly configs: Readonly<Record<string, string>>;
}

export interface DeletedChange {
  readonly kind: 'deleted';
  readonly topic: string;
}

export interface StoredBatch {
  readonly bytes: Buffer;
  readonly appendedMs: number;
}

/** A partition got batches, or another log start offset. */
export interface LogChange<Batch = StoredBatch> {
  readonly kind: 'log';
  readonly topic: string;
  readonly partition: number;
  readonly start: number;
  readonly batches: readonly Batch[];
}

export type Change<Batch = StoredBatch> = ClusterChange | TopicChange | DeletedChange | LogChange<Batch>;

type ListedBatch = readonly [sizeBytes: number, appendedMs: number];

const version = 1;
export const firstLine: Buffer = Buffer.from(`sendonce journal ${version}\n`);
const firstLineBytesMax = 32;
const headBytes = 12;

export function encodeFrame(changes: readonly Change[]): Buffer {
  const listed = changes.map((change): Change<ListedBatch> => {
    if (change.kind !== 'log') return change;
    return { ...change, batches: change.batches.map(({ bytes, appendedMs }) => [bytes.length, appendedMs]) };
  });
  const json = Buffer.from(JSON.stringify(listed));
  const batches = changes.flatMap((change) => (change.kind === 'log' ? change.batches.map(({ bytes }) => bytes) : []));
  const frame = Buffer.concat([Buffer.alloc(headBytes + 4), json, ...batches]);
  frame.writeUInt32BE(json.length, headBytes);
  frame.writeUInt32BE(frame.length - headBytes, 0);
  frame.writeUInt32BE(crc32c(frame.subarray(headBytes)), 4);
  frame.writeUInt32BE(crc32c(frame.subarray(0, 8)), 8);
  return frame;
}

function decodeBody(body: Buffer): Change[] {
  let at = 4 + body.readUInt32BE(0);
  const listed: Change<ListedBatch>[] = JSON.parse(body.toString('utf8', 4, at));
  // Each batch is copied, so that it does not keep its whole frame in memory.
  const take = ([sizeBytes, appendedMs]: ListedBatch): StoredBatch => {
    at += sizeBytes;
    return { bytes: Buffer.from(body.subarray(at - sizeBytes, at)), appendedMs };
  };
  return listed.map((change) => (change.kind === 'log' ? { ...change, batches: change.batches.map(take) } : change));
}

/**
 * Passes the changes of a journal to `apply`, and holds only one frame in memory. Returns the position after its last whole frame.
 * @throws {SendonceError} `DEV_JOURNAL` if the file is damaged, is from a later release or cannot be read, or if `apply` throws.
 */
export function readJournal(path: string, apply: (change: Change) => void): number {
  let file: number | null = null;
  try {
    file = openSync(path, 'r');
    return readFrames(path, file, apply);
  } catch (cause) {
    throw cause instanceof SendonceError ? cause : accessError(path, 'read', cause);
  } finally {
    if (file !== null) closeSync(file);
  }
}

function readFrames(path: string, file: number, apply: (change: Change) => void): number {
  const { size } = fstatSync(file);
  const read = (position: number, length: number): Buffer => {
    const bytes = Buffer.allocUnsafe(length);
    return bytes.subarray(0, readSync(file, bytes, 0, length, position));
  };
  const [line, found] = /^sendonce journal ([1-9]\d*)\n/.exec(read(0, firstLineBytesMax).toString('latin1')) ?? [];
  if (line === undefined) throw damageError(path, 0);
  if (Number(found) > version) throw laterFormatError(path, Number(found));
  let at = line.length;
  while (at + headBytes <= size) {
    const head = read(at, headBytes);
    if (crc32c(head.subarray(0, 8)) !== head.readUInt32BE(8)) throw damageError(path, at);
    const length = head.readUInt32BE(0);
    if (at + headBytes + length > size) break;
    const body = read(at + headBytes, length);
    if (crc32c(body) !== head.readUInt32BE(4)) throw damageError(path, at);
    try {
      for (const change of decodeBody(body)) apply(change);
    } catch (cause) {
      throw damageError(path, at, { cause });
    }
    at += headBytes + length;
  }
  // A journal gets its name only once its first frames are on disk.
  if (at === line.length) throw damageError(path, at);
  return at;
}

const journalError = (message: string, options: ErrorOptions = {}): SendonceError =>
  new SendonceError(message, { code: 'DEV_JOURNAL', ...options });

const resetAdvice = 'run "sendonce dev --reset", which deletes the topics and the databases';

const damageError = (path: string, at: number, options?: ErrorOptions): SendonceError =>
  journalError(
    `The journal of the development broker, ${path}, is damaged at byte ${at}, as can happen in a power cut. It was left unchanged. To start afresh, ${resetAdvice}.`,
    options,
  );

export const lostEndError = (path: string, problem: string): SendonceError =>
  journalError(
    `The journal of the development broker, ${path}, ${problem}, so consumers would skip new events. The data was left unchanged. To start afresh, ${resetAdvice}.`,
  );

const laterFormatError = (path: string, found: number): SendonceError =>
  journalError(
    `The journal of the development broker, ${path}, has format ${found}, which a later release of sendonce wrote. It was left unchanged. Upgrade sendonce, or ${resetAdvice}.`,
  );

export const accessError = (path: string, action: 'read' | 'write', cause: unknown): SendonceError =>
  journalError(
    `The development broker cannot ${action} its journal, ${path}: ${reasonOf(cause)}. Check the disk's free space and the file's permissions, and start "sendonce dev" again.`,
    { cause },
  );
