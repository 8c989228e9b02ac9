import { hash } from 'node:crypto';
import type { ConsumedMessage } from '../model/message.ts';
import { fail, notAsync } from '../model/option-values.ts';
import type { StoredRecord } from '../model/store.ts';
import { decodedAsJson, jsonDocument, normalizeJson } from './json-text.ts';
import { olderFormsOf } from './older-forms.ts';
import { traitIn, traitsDiffer, withoutTraits } from './record-traits.ts';

// A key without a digest of its normalized JSON matches only the same bytes, or a resend whose compact or sorted form
// equals them.

/**
 * What is compared to distinguish a duplicate from a different payload with the same key: the value
 * (for JSON, ignoring member order and whitespace; for another format, its `decodedValue`), nothing (`false`), or what a function returns,
 * for payloads with a varying field such as the send time.
 */
export type FingerprintSource<M extends ConsumedMessage = ConsumedMessage> =
  | 'value'
  | false
  | ((message: M) => Uint8Array | string);

/** The SHA-256 of what is compared; `null` when nothing is. */
export type FingerprintReader = (message: ConsumedMessage) => Buffer | null;

export function createFingerprintReader(source: FingerprintSource): FingerprintReader {
  if (source === false || String(source).toLowerCase() === 'false') return () => null;
  // A null value and an empty one count as the same payload.
  if (source === 'value') return ({ value }) => sha256(value ?? '');
  if (typeof source === 'function') return (message) => sha256(notAsync('fingerprint', source(message)));
  return fail('fingerprint', `must be 'value', false or a function, not ${JSON.stringify(source)}`);
}

/**
 * Goes through a string: a `Buffer` straight from `hash` takes three times as long (1,021 ns
 * against 320 for 100 bytes, Node 24).
 */
function sha256(bytes: Uint8Array | string): Buffer {
  return Buffer.from(hash('sha256', bytes, 'binary'), 'latin1');
}

/**
 * The fingerprint stays the hash of the bytes, which is what earlier releases compare. The hash of normalized JSON goes at
 * the end of the claim's note, which every store keeps and no release compares.
 */
const jsonTag = / ?json:([\w-]{22})$/;
const digestLength = 22;
const maxNoteLength = 256;

/** The parts of a message that are compared. */
export interface Payload {
  readonly message: ConsumedMessage;
  readonly fingerprint: Buffer | null;
  readonly note: string | null;
  /** The message as its key and fingerprint were read from it, if that is another object. */
  readonly compared?: ConsumedMessage | undefined;
}

function comparedText({ value, decodedValue }: ConsumedMessage): string | null {
  return value === null || value === undefined ? null : (jsonDocument(value) ?? decodedAsJson(decodedValue));
}

/**
 * Adds the digest of a JSON value to a note, unless the value is normalized already and its fingerprint is that digest. Another format has a
 * digest if it was decoded.
 */
export function withJsonDigest(note: string | null, message: ConsumedMessage, fingerprint: Buffer): string | null {
  const text = comparedText(message);
  if (text === null) return note;
  const digest = jsonDigest(normalizeJson(text));
  if (digest === digestOf(fingerprint)) return note;
  return note === null ? `json:${digest}` : joinNotes(note, `json:${digest}`);
}

/** A hook's note with the digests of its message, as far as they fit. */
export function joinNotes(note: string, digest: string | null): string {
  if (digest === null) return note;
  const fitting = [digest, withoutTraits(digest).trim()].find(({ length }) => note.length + length < maxNoteLength);
  return fitting ? `${note} ${fitting}` : note;
}

/** The note as its hook gave it. */
export function withoutDigests(note: string | null): string | null {
  return withoutTraits(note ?? '').replace(jsonTag, '') || null;
}

/** Whether a record may be of this payload: the same bytes, the same JSON but for a newer schema's empty fields, or nothing to compare. */
export function isSamePayload(
  { message, compared = message, fingerprint, note }: Payload,
  record: Pick<StoredRecord, 'fingerprint' | 'note'>,
): boolean {
  if (traitsDiffer('type', note, record.note)) return false;
  if (!fingerprintsDiffer(record.fingerprint, fingerprint)) return true;
  const own = jsonTag.exec(note ?? '')?.[1];
  const stored = jsonTag.exec(record.note ?? '')?.[1] ?? digestOf(record.fingerprint!);
  if (own === undefined) return stored === digestOf(fingerprint!);
  if (stored === own) return true;
  // Earlier releases stored no digest. Their payload was most likely compact, in the order of this one.
  const text = jsonDocument(message.value ?? '');
  if (text !== null && stored === jsonDigest(normalizeJson(text, 'as-written'))) return true;
  const schema = traitIn(note, 'schema');
  if (schema === null || schema === traitIn(record.note, 'schema')) return false;
  for (const form of olderFormsOf(comparedText(compared) ?? 'null')) if (stored === jsonDigest(form)) return true;
  return false;
}

function jsonDigest(text: string): string {
  return hash('sha256', text, 'base64url').slice(0, digestLength);
}

function digestOf({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString('base64url').slice(0, digestLength);
}

/** Fingerprints differ only if both are present. */
export function fingerprintsDiffer(stored: Uint8Array | null, given: Uint8Array | null): boolean {
  return stored !== null && given !== null && Buffer.compare(stored, given) !== 0;
}
