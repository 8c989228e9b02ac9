import type { SchemaIssue, SchemaResult } from '@sendonce/consumer';
import { isPlainObject } from '@sendonce/kafka-protocol/option-reader';
import type { EventSchema } from './types.ts';

export type Fields = Readonly<Record<string, unknown>>;

export function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/**
 * Like `then`, but calls `next` at once if `given` is no promise, so that with a synchronous schema an invalid event throws where it is
 * created.
 */
export function andThen<Given extends object, Result>(
  given: Given | PromiseLike<Given>,
  next: (given: Given) => Result | Promise<Result>,
): Result | Promise<Result> {
  // `instanceof Promise` would miss a promise from another realm, as under Jest.
  const isPending = typeof (given as Partial<PromiseLike<Given>>).then === 'function';
  return isPending ? Promise.resolve(given).then((each) => next(each)) : next(given as Given);
}

/**
 * Validates an event's fields without `type`, which a strict schema would refuse, and again with it if the schema reports an issue about
 * `type`. The schema gets a copy of the fields, since it may change its input.
 */
export function validateFields(
  { '~standard': schema }: EventSchema,
  type: string,
  fields: Fields,
): SchemaResult<object> | Promise<SchemaResult<object>> {
  return andThen(schema.validate(copyOf(fields)), (result) =>
    result.issues?.some(isAboutType) ? schema.validate(Object.assign(copyOf(fields), { type })) : result,
  );
}

/** Returns a deep copy of parsed JSON. Bigints are kept, and getters are copied without being read, since `FieldProbe` watches for reads. */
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

/** Returns an instance's data fields as a plain object. Inherited fields are included, since protobufjs keeps defaults on the prototype. */
export function fieldsOf(instance: Fields): Fields {
  const fields: [string, unknown][] = [];
  for (const name in instance) if (typeof instance[name] !== 'function') fields.push([name, instance[name]]);
  return Object.fromEntries(fields);
}

/**
 * Copies a value for a topic with a codec, whose format may hold more than JSON does. Class instances become plain objects; dates, bytes
 * and the like stay as they are.
 */
export function plainCopyOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(plainCopyOf);
  if (Object.prototype.toString.call(value) !== '[object Object]') return value;
  const fields = Object.entries(fieldsOf(value as Fields)).filter(([, field]) => field !== undefined);
  return Object.fromEntries(fields.map(([name, field]) => [name, plainCopyOf(field)]));
}

function isAboutType({ path: [first] = [] }: SchemaIssue): boolean {
  return (typeof first === 'object' ? first.key : first) === 'type';
}

/** Adds `type` to a schema's output, in place if possible, so that an instance of a class keeps its prototype. */
export function withType(type: string, output: object): object {
  return Object.isExtensible(output) ? Object.assign(output, { type }) : { ...output, type };
}
