/**
 * Lets the client ask whether one topic definition declares the event type that another did not know. The symbols are global, since a topic
 * may be defined with another copy of this package.
 */
import type { Topic } from './topic-options.ts';

export interface EventType {
  readonly name: string;
  /** The header or field that holds the type. Equal names in different places are different types. */
  readonly place: string;
  /** The schemas, by type, of the definition that did not know this type. */
  readonly known: ReadonlyMap<string, unknown>;
}

const declaresMark = Symbol.for('sendonce.declares-type');
const unknownMark = Symbol.for('sendonce.unknown-type');

/** Returns the property that a topic's definition needs for {@link declaresInstead}. */
export function declarationsOf(topic: Topic): object {
  return {
    [declaresMark]: ({ name, place, known }: EventType) =>
      topic.schemas.has(name) && place === placeOf(topic) && ![...known.keys()].some((each) => topic.schemas.has(each)),
  };
}

/** Whether the decoder declares the unknown type, and none of the known ones. */
export function declaresInstead(decoder: unknown, type: EventType): boolean {
  return Object(decoder)[declaresMark]?.(type) === true;
}

/** Notes the type on the error. The property is not enumerable, so that loggers do not print a name of any length from a record. */
export function withUnknownType(error: Error, topic: Topic, name: string): Error {
  return Object.defineProperty(error, unknownMark, { value: { name, place: placeOf(topic), known: topic.schemas } });
}

export function unknownTypeOf(error: unknown): EventType | null {
  return Object(error)[unknownMark] ?? null;
}

function placeOf({ location: { header, path } }: Topic): string {
  return JSON.stringify([header, path]);
}
