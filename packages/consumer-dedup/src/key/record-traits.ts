import { hash } from 'node:crypto';
import { inputDigestIn, inputHeader } from '@sendonce/foundation';
import { type ConsumedMessage, type HeaderValue, headerValues } from '../model/message.ts';
import { hasRegistryFrame } from './json-text.ts';

// A record's "traits" are what distinguishes it from another record with the same value: its record key, its type header and its schema
// registry ID. A short digest of each is stored in the claim's note, as `rec:KEY.TYPE.SCHEMA`. An empty digest means that the trait is
// unknown. The traits come before the JSON digest (see fingerprint.ts), which ends the note.
//
// If the record has the header `sw8-sendonce-input`, its digest precedes them, as `input:DIGEST`.

export type Trait = 'key' | 'type' | 'schema' | 'input';

const traitsTag =
  /(?:^| )(?:input:(?<input>[\w-]{22}) )?rec:(?<key>[\w-]{0,8})\.(?<type>[\w-]{0,8})\.(?<schema>[\w-]{0,8})(?= json:[\w-]{22}$|$)/;

/**
 * Returns `rec:KEY.TYPE.SCHEMA`, the digests of a message's record key, type header and schema ID, for the note that is stored with its
 * claim. Returns `null` if none of the three is known. `topicOf` gives the topic that the message was first sent to.
 */
export function traitsOf(
  { key, value, headers }: ConsumedMessage,
  typeHeader: string | undefined,
  topicOf?: () => string,
): string | null {
  const header = (name: string): HeaderValue => headerValues(headers, name).findLast(Boolean);
  const schema = header('__value_schema_id') ?? (value && hasRegistryFrame(value) ? value.slice(1, 5) : null);
  const tag = `rec:${key === null ? '-' : digest(key)}.${digest(typeHeader && header(typeHeader))}.${digest(schema)}`;
  const named = topicOf && headerValues(headers, inputHeader).at(-1);
  const input = isBytes(named) ? inputDigestIn(Buffer.from(named).toString(), topicOf!()) : null;
  if (input !== null) return `input:${input} ${tag}`;
  return tag === 'rec:..' ? null : tag;
}

export function traitIn(note: string | null, trait: Trait): string | null {
  return traitsTag.exec(note ?? '')?.groups?.[trait] || null;
}

/**
 * Whether two claims' notes have different digests for `trait`: the record key, the type header or the schema ID. Returns false if either
 * note lacks that digest.
 */
export function traitsDiffer(trait: Trait, note: string | null, other: string | null): boolean {
  if (note === other) return false;
  const [one, two] = [traitIn(note, trait), traitIn(other, trait)];
  return one !== null && two !== null && one !== two;
}

export function withoutTraits(note: string): string {
  return note.replace(traitsTag, '');
}

/**
 * Returns a short hash of text or bytes. Any other value, such as a key from a Kafka client's deserializer, gives `''`, which means
 * unknown.
 */
function digest(bytes: unknown): string {
  return isBytes(bytes) ? hash('sha256', bytes, 'base64url').slice(0, 8) : '';
}

function isBytes(value: unknown): value is string | Uint8Array {
  return typeof value === 'string' || value instanceof Uint8Array;
}
