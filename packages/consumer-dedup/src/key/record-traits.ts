import { hash } from 'node:crypto';
import { causeDigestIn, causeHeader, inputDigestIn, inputHeader } from '@sendonce/foundation';
import type { ConsumedMessage } from '../model/message.ts';
import { hasRegistryFrame } from './json-text.ts';
import { isBytes, lastValue, usualTypeIn } from './type-headers.ts';

// A record's "traits" are what distinguishes it from another record with the same value: its record key, its type headers and its schema
// registry ID. A short digest of each is stored in the claim's note, as `rec:KEY.TYPE.SCHEMA`. An empty digest means that the trait is
// unknown. The traits come before the JSON digest (see fingerprint.ts), which ends the note.
//
// Further traits precede them, in this order, if the record has them:
//
// - `given-up`, if the client's `onGiveUp` has finished the event, so that tools do not show it as a success;
// - `stamp:TIME`, the timestamp of a record that is identified by its position (see reused-positions.ts);
// - `cause:DIGEST`, from the header `sw8-sendonce-cause`;
// - `input:DIGEST`, from the header `sw8-sendonce-input`.

export type Trait = 'key' | 'type' | 'schema' | 'input' | 'cause' | 'stamp' | 'givenUp';

const traitsTag =
  /(?:^| )(?:(?<givenUp>given-up) )?(?:stamp:(?<stamp>\d{1,16}) )?(?:cause:(?<cause>[\w-]{8}) )?(?:input:(?<input>[\w-]{22}) )?rec:(?<key>[\w-]{0,8})\.(?<type>[\w-]{0,8})\.(?<schema>[\w-]{0,8})(?= json:[\w-]{22}$|$)/;

/** What {@link traitsOf} needs to know beside the message. */
export interface TraitSources {
  /** Returns the topic that the message was first sent to. It is `null` if values are not compared, and neither are types then. */
  readonly topicOf: (() => string) | null;
  /** The header in which the topic's definition has the type. Without one, the usual headers are read. */
  readonly typeHeader: string | undefined;
  readonly businessKey: Buffer;
  readonly stamp: number | null;
  readonly isGiveUp?: boolean | undefined;
}

/** Returns a message's traits for the note that is stored with its claim, or `null` if none is known. */
export function traitsOf(
  { key, value, headers }: ConsumedMessage,
  { topicOf, typeHeader, businessKey, stamp, isGiveUp }: TraitSources,
): string | null {
  const schema =
    lastValue(headers, '__value_schema_id') ?? (value && hasRegistryFrame(value) ? value.slice(1, 5) : null);
  const type = topicOf && (typeHeader === undefined ? usualTypeIn(headers) : lastValue(headers, typeHeader));
  let tag = `rec:${key === null ? '-' : digest(key)}.${digest(type)}.${digest(schema)}`;
  const textOf = (name: string): string | null => {
    const given = topicOf && lastValue(headers, name);
    return isBytes(given) ? Buffer.from(given).toString() : null;
  };
  const [inputText, causeText] = [textOf(inputHeader), textOf(causeHeader)];
  const input = inputText && inputDigestIn(inputText, topicOf!());
  const cause = causeText && causeDigestIn(causeText, String(businessKey));
  if (input) tag = `input:${input} ${tag}`;
  if (cause) tag = `cause:${cause} ${tag}`;
  if (stamp !== null) tag = `stamp:${stamp} ${tag}`;
  if (isGiveUp) tag = `given-up ${tag}`;
  return tag === 'rec:..' ? null : tag;
}

export function traitsIn(note: string | null): Partial<Record<Trait, string>> {
  return traitsTag.exec(note ?? '')?.groups ?? {};
}

export function traitIn(note: string | null, trait: Trait): string | null {
  return traitsIn(note)[trait] || null;
}

/** Whether the key with this note was stored by `onGiveUp`, and not by the handler. */
export const isNoteOfGiveUp = (note: string | null): boolean => traitIn(note, 'givenUp') !== null;

/** SQL for {@link isNoteOfGiveUp}, about the column `note`. */
export const hasNoteOfGiveUp = `coalesce(note, '') ~ '(^| )given-up '`;

/** Whether two claims' notes differ in `trait`. Returns false if either note lacks it. */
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
