import type { SchemaIssue, SchemaResult } from '@sendonce/consumer';
import { isPlainObject } from '@sendonce/kafka-protocol/option-reader';
import type { EventSchema } from './types.ts';

export type Fields = Readonly<Record<string, unknown>>;

export function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Stays synchronous if the schema is, so that an invalid event throws where it is created. */
export function andThen<Given extends object, Result>(
  given: Given | PromiseLike<Given>,
  next: (given: Given) => Result | Promise<Result>,
): Result | Promise<Result> {
  // The promise may be from another realm, as under Jest.
  const isPending = typeof (given as Partial<PromiseLike<Given>>).then === 'function';
  return isPending ? Promise.resolve(given).then((each) => next(each)) : next(given as Given);
}

/** A schema gets `type` only if it asks for it, since a strict one would refuse it. Its copy of the fields is its own to change. */
export function validateFields(
  { '~standard': schema }: EventSchema,
  type: string,
  fields: Fields,
): SchemaResult<object> | Promise<SchemaResult<object>> {
  return andThen(schema.validate(copyOf(fields)), (result) =>
    result.issues?.some(isAboutType) ? schema.validate(Object.assign(copyOf(fields), { type })) : result,
  );
}

/** A deep copy of parsed JSON, which keeps the bigints of long numbers, and the getters of a probe unread. */
export function copyOf<Value>(value: Value): Value {
  if (Array.isArray(value)) return value.map(copyOf) as Value;
  if (!isPlainObject(value)) return value;
  const copy: Record<string, unknown> = {};
  for (const name of Object.keys(value)) {
    const field = Object.getOwnPropertyDescriptor(value, name)!;
    if (field.get === undefined) field.value = copyOf(field.value);
    if (field.get === undefined && name !== '__proto__') copy[name] = field.value;
    else Object.defineProperty(copy, name, field);
  }
  return copy as Value;
}

/** Includes inherited fields, which is where protobufjs keeps defaults. */
export function fieldsOf(instance: Fields): Fields {
  const fields: [string, unknown][] = [];
  for (const name in instance) if (typeof instance[name] !== 'function') fields.push([name, instance[name]]);
  return Object.fromEntries(fields);
}

/** For a codec, whose format may hold more than JSON does. Entities become plain objects; dates, bytes and the like stay. */
export function plainCopyOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(plainCopyOf);
  if (Object.prototype.toString.call(value) !== '[object Object]') return value;
  const fields = Object.entries(fieldsOf(value as Fields)).filter(([, field]) => field !== undefined);
  return Object.fromEntries(fields.map(([name, field]) => [name, plainCopyOf(field)]));
}

function isAboutType({ path: [first] = [] }: SchemaIssue): boolean {
  return (typeof first === 'object' ? first.key : first) === 'type';
}

/** Keeps the prototype of an output that is an instance of a class. */
export function withType(type: string, output: object): object {
  return Object.isExtensible(output) ? Object.assign(output, { type }) : { ...output, type };
}
