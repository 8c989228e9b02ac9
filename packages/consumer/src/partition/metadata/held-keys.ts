/**
 * With `concurrency` or `holdKeys`, the committed offset stays at the oldest unfinished message while those of other record keys finish. The
 * commit's metadata therefore also says how far the partition was read, and where the unfinished messages of each key begin. The next
 * owner, whatever its options, reads from the committed offset, and skips the finished messages without decoding them. It does not ask the
 * deduplicator about them, since there may be none, or their idempotency keys may have expired.
 *
 * The section's numbers are the distance to `readTo`, the leader epoch, the commit count, a table of error codes, and two numbers for each
 * key. It has two optional parts:
 *
 * - The number of queued messages (`backlog`) is stored as an extra entry in the table of error codes. It begins with 0, as no code does.
 * - A key with one unfinished message is stored without its hash if `holdKeys` is off, or if a broker allows too little metadata. To tell
 *   the reader so, `omittedHashesMark` is added to the stored size of the table of error codes.
 */
import { hash } from 'node:crypto';
import type { CommitCount } from '@sendonce/foundation';
import type { ConsumerMessage } from '../../model/message.ts';
import { extensionIn, packNumbers } from './sections.ts';

export interface HeldKey {
  /** The record key's {@link keyHashOf}. An entry with 0 (no record key) or {@link anyKey} stands only for the one message at `offset`. */
  readonly hash: number;
  /** The offset of the key's first unfinished message. If `code` is `null`, it may be a lower offset, where an owner stopped reading. */
  readonly offset: number;
  /** The code or class name of the error for which `holdKeys` holds the key (`NOT_YET` for a `NotYetError`), or `null` if none holds it. */
  readonly code: string | null;
  /** Whether the key is known to have only one unfinished message, so that a commit may omit its hash to save space. This is not stored. */
  readonly isSingle?: boolean;
}

export interface HeldKeys {
  /** Every message before this offset has finished, except the one at each entry's offset in `keys`, and later ones of that entry's key. */
  readonly readTo: number;
  /**
   * The leader epoch of the record before `readTo`, or -1 if it is unknown. If a record before `readTo` turns out to have a later epoch,
   * the log was truncated and that record is new.
   */
  readonly leaderEpoch: number;
  /**
   * How many database transactions had committed for this partition. If the store's database later counts fewer, a failover has lost the
   * effects of finished messages.
   */
  readonly commitCount: CommitCount | null;
  /** The keys that have unfinished messages, sorted by offset. */
  readonly keys: readonly HeldKey[];
  /** How many unfinished messages before `readTo` count as lag: all but those of keys that await a retry or due time. May be unknown. */
  readonly backlog?: number | undefined;
}

/** A held key's stored code if its error has no code or class name, or if the commit metadata has no room for another distinct code. */
export const otherCode = 'Error';
/** Replaces the record key's hash in an entry that marks only the message at its offset as unfinished, whatever that message's key is. */
export const anyKey = -1;
/** The default limit on the held keys' characters. It leaves room for the rest of the metadata in the 4,096 that brokers usually accept. */
const defaultMaxLength = 3_500;
const maxCodes = 6;
const codeSlots = 8;
/** Added to the stored size of the table of error codes, to say that a stored hash of 0 means {@link anyKey}, and not "no record key". */
const omittedHashesMark = 8;
const charactersPerNumber = 6;

/** Returns a 36-bit hash of a record key, or 0 for no key. A collision only causes a finished message to be delivered again. */
export function keyHashOf(key: Buffer | null): number {
  return key === null ? 0 : Number.parseInt(hash('sha256', key, 'hex').slice(0, 9), 16) || 1;
}

/**
 * Creates a function that looks up a message in a commit's list of unfinished keys. That returns the entry that covers the message if it is
 * unfinished, and `undefined` if it has finished. It applies only to messages before `readTo`, since the list says nothing of later ones.
 */
export function heldKeyFinder({
  keys,
}: HeldKeys): (message: Pick<ConsumerMessage, 'key' | 'offset'>) => HeldKey | undefined {
  const byHash = Map.groupBy(keys, (each) => each.hash);
  const byOffset = new Map(byHash.get(anyKey)?.map((each) => [each.offset, each]));
  return ({ key, offset }) =>
    byHash
      .get(keyHashOf(key))
      ?.findLast((each) => (key === null ? each.offset === Number(offset) : each.offset <= offset)) ??
    byOffset.get(Number(offset));
}

/** Cuts the list of unfinished keys off at `readTo`, so that it marks no message from there on as finished. Those are delivered again. */
export function limitedTo(held: HeldKeys, readTo: number): HeldKeys {
  return readTo >= held.readTo ? held : { ...held, readTo, keys: held.keys.filter(({ offset }) => offset < readTo) };
}

/** Shortens the held keys by dropping the hash of each key with one unfinished message, since its offset identifies that message. */
export function withFewerHashes(held: HeldKeys): HeldKeys {
  return { ...held, keys: held.keys.map((key) => (key.isSingle ? { ...key, hash: anyKey } : key)) };
}

/**
 * Encodes held keys for the commit of offset `committed`. If they do not all fit in `maxLength` characters, `readTo` is lowered to leave
 * out the last ones, so the next owner delivers every message from there on again. The result is too long only if it has no key left.
 */
export function encodeHeldKeys(held: HeldKeys, committed: number, maxLength: number = defaultMaxLength): number[] {
  const { readTo, leaderEpoch, commitCount, keys, backlog } = held;
  const extras = backlog === undefined || keys.every(({ code }) => code !== null) ? [] : [[2, 0, backlog]];
  const allCodes = new Set(keys.flatMap(({ code }) => (code === null || code === otherCode ? [] : code)));
  const codes = [...allCodes].slice(0, maxCodes - extras.length);
  const table = [...codes.map(encodeText), ...extras];
  const numbers = [
    readTo - committed,
    leaderEpoch + 1,
    commitCount?.series ?? 0,
    commitCount?.count ?? 0,
    table.length + (keys.some((key) => key.hash === anyKey) ? omittedHashesMark : 0),
    ...table.flat(),
    ...keys.flatMap(({ hash: keyHash, offset, code }, index) => [
      offset - (keys[index - 1]?.offset ?? committed),
      Math.max(0, keyHash) * codeSlots + (code === null ? 0 : codes.indexOf(code) + 2),
    ]),
  ];
  const { length } = packNumbers(numbers);
  if (length <= maxLength || keys.length === 0) return numbers;
  const firstLeftOut = keys[Math.floor((keys.length * Math.max(0, maxLength)) / length)]!;
  return encodeHeldKeys(limitedTo(held, firstLeftOut.offset), committed, maxLength);
}

/** Parses the held keys from the metadata of the commit at offset `committed`. Returns `null` if it has none. */
export function heldKeysIn(metadata: string | null | undefined, committed: number): HeldKeys | null {
  const [ahead, epoch, series, count, marked, ...rest] = extensionIn(metadata, committed).heldKeys ?? [];
  if (marked === undefined) return null;
  const omitsHashes = marked >= omittedHashesMark;
  const size = omitsHashes ? marked - omittedHashesMark : marked;
  if (size > maxCodes) return null;
  const table = Array.from({ length: size }, () => rest.splice(0, rest[0]! + 1));
  const codes = [null, otherCode, ...table.map(decodeText)];
  if (rest.length % 2 !== 0) return null;
  const keys: HeldKey[] = [];
  for (let at = 0, offset = committed; at < rest.length; at += 2) {
    offset += rest[at]!;
    const keyHash = Math.floor(rest[at + 1]! / codeSlots);
    keys.push({
      hash: omitsHashes ? keyHash || anyKey : keyHash,
      offset,
      code: codes[rest[at + 1]! % codeSlots] ?? null,
    });
  }
  const commitCount = series === 0 ? null : { series: series!, count: count! };
  const backlog = table.find(([, first]) => first === 0)?.[2];
  return { readTo: committed + ahead!, leaderEpoch: epoch! - 1, commitCount, keys, backlog };
}

function encodeText(text: string): number[] {
  const chunks = text.match(new RegExp(`.{1,${charactersPerNumber}}`, 'g')) ?? [];
  return [chunks.length, ...chunks.map((chunk) => Buffer.from(chunk, 'latin1').readUIntBE(0, chunk.length))];
}

/** Decodes an error code. Any client can write commit metadata, so characters that no code contains are removed. */
function decodeText([, ...chunks]: readonly number[]): string {
  const text = chunks.map((chunk) => Buffer.from(chunk.toString(16), 'hex').toString('latin1')).join('');
  return text.replace(/[^\w.-]/g, '');
}
