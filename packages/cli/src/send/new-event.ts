import type { OutgoingEvent } from '@sendonce/client';
import { longNumbersIn } from '@sendonce/consumer/internal';
import type { Config } from '../model/config.ts';
import type { Input } from './input.ts';
import { refuse } from './refusal.ts';

export interface NewEventFlags {
  readonly type?: string;
  readonly key?: string;
}

/**
 * Returns the event for a value, from the topic's definition if there is one.
 * @throws {ConfigError} if the definition rejects it. An asynchronous schema does so only in `publish`.
 */
export function newEventOf(
  topic: string,
  { text, value }: Input,
  { type, key }: NewEventFlags,
  config: Config | undefined,
): OutgoingEvent {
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
  return definition.event(chosen as string, value, key === undefined ? {} : { key });
}
