import { hash } from 'node:crypto';
import { type ConsumedMessage, type HeaderValue, headerValues } from '../model/message.ts';
import { hasRegistryFrame } from './json-text.ts';

// Short digests of what tells records apart beside their values. They are stored in the claim's note as `rec:KEY.TYPE.SCHEMA`, before the
// JSON digest, which earlier releases expect last. An empty one is unknown.

export type Trait = 'key' | 'type' | 'schema';

const traitsTag = /(?:^| )rec:(?<key>[\w-]{0,8})\.(?<type>[\w-]{0,8})\.(?<schema>[\w-]{0,8})(?= json:[\w-]{22}$|$)/;

export function traitsOf({ key, value, headers }: ConsumedMessage, typeHeader: string | undefined): string | null {
  const header = (name: string): HeaderValue => headerValues(headers, name).findLast(Boolean);
  const schema = header('__value_schema_id') ?? (value && hasRegistryFrame(value) ? value.slice(1, 5) : null);
  const tag = `rec:${key === null ? '-' : digest(key)}.${digest(typeHeader && header(typeHeader))}.${digest(schema)}`;
  return tag === 'rec:..' ? null : tag;
}

export function traitIn(note: string | null, trait: Trait): string | null {
  return traitsTag.exec(note ?? '')?.groups?.[trait] || null;
}

/** Only if both are known. */
export function traitsDiffer(trait: Trait, note: string | null, other: string | null): boolean {
  if (note === other) return false;
  const [one, two] = [traitIn(note, trait), traitIn(other, trait)];
  return one !== null && two !== null && one !== two;
}

export function withoutTraits(note: string): string {
  return note.replace(traitsTag, '');
}

/** A client with deserializers may pass a key of any type. */
function digest(bytes: unknown): string {
  return typeof bytes === 'string' || bytes instanceof Uint8Array ? hash('sha256', bytes, 'base64url').slice(0, 8) : '';
}
