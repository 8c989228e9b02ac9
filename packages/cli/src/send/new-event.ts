import type { OutgoingEvent } from '@sendonce/client';
import { longNumbersIn, recordFormatIn } from '@sendonce/consumer/internal';
import type { Config } from '../model/config.ts';
import { droppedFieldOf } from './dropped-field.ts';
import type { Input } from './input.ts';
import { refuse } from './refusal.ts';

export interface NewEventFlags {
  readonly type?: string;
  readonly key?: string;
}

/**
 * Returns the event for a value, from the topic's definition if there is one.
 * @throws {ConfigError} if the definition rejects it, or would drop one of its fields.
 */
export async function newEventOf(
  topic: string,
  { text, value }: Input,
  { type, key }: NewEventFlags,
  config: Config | undefined,
): Promise<OutgoingEvent> {
  // Tools such as jq print null for a missing field, which must not delete a record key.
  if (value === null) refuse('The value is null. To send a tombstone, run "sendonce send" with --tombstone and --key.');
  const definition = config?.definitions?.get(topic);
  if (definition === undefined) {
    if (type !== undefined)
      refuse(`--type needs the definition of ${topic} in --config. Or put the type in the value.`);
    // The text is sent as it is, since parsing rounds long numbers.
    return { topic, key: key ?? null, value: text };
  }
  const [long] = longNumbersIn(text);
  if (long !== undefined)
    refuse(
      `The number in the field "${long.path.join('.')}" has too many digits, and would be rounded. Write it as text, in quotes.`,
    );
  const { path, types } = config!.typePlaces!.get(topic)!;
  const own = path?.reduce<unknown>((parent, name) => Object(parent)[name], value);
  if (type !== undefined && typeof own === 'string' && own !== type)
    refuse(`The field "${path!.join('.')}" of the value names another event type than ${JSON.stringify(type)}.`);
  const chosen = type ?? own ?? (types.length === 1 ? types[0] : undefined);
  if (chosen === undefined)
    refuse(`Set --type${path ? `, or the field "${path.join('.')}",` : ''} to one of ${types.join(', ')}.`);
  const event = definition.event(chosen as string, value, key === undefined ? {} : { key });
  // An asynchronous schema leaves a promise of the event's content in place of its value.
  const content: OutgoingEvent = event.value instanceof Promise ? await event.value : event;
  // A service may pass a whole row and rely on the schema to strip it, but a field that someone has typed is meant to arrive.
  const dropped = droppedFieldOf(value, content.value);
  if (dropped !== null)
    refuse(
      `The definition of ${topic} would drop the field ${JSON.stringify(dropped.join('.'))}. Correct its name, or leave it out.`,
    );
  return event;
}

/** @throws {ConfigError} if the tombstone would delete nothing, or be an invalid event for the topic's consumers. */
export function tombstoneOf(topic: string, { key }: NewEventFlags, config: Config | undefined): OutgoingEvent {
  if (key === undefined) refuse('A tombstone needs the record key that it deletes. Set --key.');
  const format = recordFormatIn(config?.definitions?.get(topic));
  if (format !== null && format.rules.tombstones === undefined)
    refuse(`A tombstone is an invalid event for the consumers of ${topic}. Set tombstones in defineTopic first.`);
  return { topic, key, value: null };
}
