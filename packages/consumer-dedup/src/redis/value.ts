import { StoreSetupError } from '../model/errors.ts';
import type { ClaimRequest, DoneAnswer, HeldAnswer, LeasedAnswer, StoredRecord } from '../model/store.ts';

/** The byte offsets of the fields in a key's stored value, whose layout key-scripts.ts describes. */
const fenceAt = 1;
const attemptAt = 9;
const claimedAt = 25;
const headerBytes = 33;
const takeoverMark = 'T'.charCodeAt(0);
const withResult = 'R'.charCodeAt(0);

/** The length of a claim's ID in characters. A shared lease has the ID of the claim that created it. */
export const idBytes = 22;

/**
 * Encodes what Redis stores about a claim's message: its position, its fingerprint and the optional note. The result is JSON followed by a
 * line feed, which can serve as a terminator because `JSON.stringify` never writes one.
 */
export function encodeMessage({ source, fingerprint, note }: ClaimRequest): string {
  const { topic, partition, offset } = source;
  const fields = [topic, partition, offset === null ? null : String(offset), fingerprint?.toString('base64') ?? null];
  if (note !== null) fields.push(note);
  return `${JSON.stringify(fields)}\n`;
}

/** Encodes a handler's result as a script argument: `-` followed by the result, or an empty string if there is none. */
export function encodeResult(result: string | null): string {
  return result === null ? '' : `-${result}`;
}

const yes = '1'.charCodeAt(0);

/** Decodes a script's reply that has one character for each key: `1` for true or `0` for false. */
export function decodeFlags(reply: unknown): boolean[] {
  const flags: boolean[] = [];
  for (const flag of reply as Buffer) flags.push(flag === yes);
  return flags;
}

/** The claim response for a key whose value only points to a shared lease. Whether the key is done or held must be read from that lease. */
export interface SharedResponse {
  readonly state: 'shared';
  readonly leaseId: string;
  /** The key's index among the keys of the shared lease. */
  readonly index: number;
  readonly value: Buffer;
}

/**
 * Decodes the fence, attempt number and claim time that a claim script returns for its new keys. They are laid out as in a key's stored
 * value (see key-scripts.ts), but without the leading state byte. `index` is added to the fence.
 */
export function decodeClaim(claim: Buffer, index = 0): LeasedAnswer {
  return {
    state: 'leased',
    fence: claim.readDoubleBE(fenceAt - 1) + index,
    attempt: claim.readDoubleBE(attemptAt - 1),
    claimedAtMs: claim.readDoubleBE(claimedAt - 1),
    takeover: false,
  };
}

/** Decodes the claim response for a key that already had a value. */
export function decodeResponse(response: Buffer): DoneAnswer | LeasedAnswer | HeldAnswer | SharedResponse {
  switch (String.fromCharCode(response[0]!)) {
    case 'L':
      return { ...decodeClaim(response.subarray(1)), takeover: response[headerBytes] === takeoverMark };
    case 'H':
      return { state: 'held', remainingMs: response.readDoubleBE(1) };
    case 'S':
      return {
        state: 'shared',
        leaseId: response.toString('latin1', 2),
        index: response[1]!,
        value: response,
      };
    case 'D':
    case 'R': {
      const [message, resultAt] = messageAt(response, headerBytes);
      const result = response[0] === withResult ? response.toString('utf8', resultAt) : null;
      return { state: 'done', record: recordOf(message, response.readDoubleBE(claimedAt), result) };
    }
    default:
      throw new StoreSetupError(
        'a Redis key holds a value that this package did not write; give the store its own prefix',
      );
  }
}

/** Decodes the concatenated lines of `encodeMessage` from a shared lease, giving the stored record of each key. */
export function* decodeMessages(messages: Buffer, claimedAtMs: number): Generator<StoredRecord> {
  for (let at = 0; at < messages.length;) {
    const [message, end] = messageAt(messages, at);
    yield recordOf(message, claimedAtMs, null);
    at = end;
  }
}

function messageAt(bytes: Buffer, at: number): [message: string, end: number] {
  const end = bytes.indexOf('\n', at) + 1;
  return [bytes.toString('utf8', at, end), end];
}

function recordOf(message: string, processedAtMs: number, result: string | null): StoredRecord {
  const [topic, partition, offset, fingerprint, note = null] = JSON.parse(message) as [
    string | null,
    number | null,
    string | null,
    string | null,
    string?,
  ];
  return {
    processedAtMs,
    source: { topic, partition, offset: offset === null ? null : BigInt(offset) },
    fingerprint: fingerprint === null ? null : Buffer.from(fingerprint, 'base64'),
    note,
    result,
  };
}
