/**
 * Decides which fields an event carries.
 *
 * The schema runs twice: in `event()`, and again in each consumer. So neither its output nor its input can be sent unchanged:
 *
 * - With the output, a transform would apply twice. An amount that the schema converts from euros to cents would be converted again.
 * - With the input, a field that the schema strips, such as a password, would reach Kafka. Each consumer would also compute its own value
 *   for a default, such as a random ID.
 *
 * The event therefore carries the input, without the stripped fields and with the defaults filled in. `field-probe.ts` finds those fields.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  type FieldPath,
  holderOf,
  issuesText,
  type Probing,
  pathId,
  visitParts,
} from '@sendonce/kafka-protocol/common';
import { isPlainObject } from '@sendonce/kafka-protocol/option-reader';
import { copyOf, type Fields, isFields, plainCopyOf } from './event-fields.ts';
import { byName, differences, FieldProbe, outputFor, type Parts, without } from './field-probe.ts';
import { type Original, withGetters } from './getters.ts';

export interface SentFields {
  /** The fields to send. */
  readonly fields: Fields;
  /**
   * The fields from which an idempotency key is derived when a handler publishes outside its transaction. They include no defaults, since a
   * default may differ when the handler runs again.
   */
  readonly keyed: Fields;
  /** The schema's output for the given value. */
  readonly output: object;
  /** The name of an output field that each consumer will compute differently, such as the current time, or `null` if there is none. */
  readonly varying: string | null;
}

interface Format {
  readonly isJson: boolean;
  /** Whether a field named `type` belongs to the payload, because the topic keeps the event type elsewhere. */
  readonly hasOwnType: boolean;
}

type Invalid = (problem: string) => Error;

/** Returns the fields to send for `copied`, which is the application's value as plain data. `original` supplies its getters. */
export function* sentFields(copied: Fields, original: Original, invalid: Invalid, format: Format): Probing<SentFields> {
  const sent = yield* declaredFields(copied, invalid, format);
  const given = yield* withGetters(copied, original, format.hasOwnType);
  // Earlier releases derived idempotency keys without the getters' values. `keyed` must omit them too, or an event that is published again
  // after an upgrade would get a new key, and would be handled twice.
  return given === copied ? sent : { ...(yield* declaredFields(given, invalid, format)), keyed: sent.keyed };
}

/** Validates `given`, removes the fields that the schema strips, and adds its defaults. */
function* declaredFields(given: Fields, invalid: Invalid, format: Format): Probing<SentFields> {
  const startMs = Date.now();
  const result = yield given;
  if (result.issues !== undefined) throw invalid(issuesText(result.issues));
  const output = result.value as object;
  if (isDeepStrictEqual(output, given)) return { fields: given, keyed: given, output, varying: null };
  let declared = given;
  const probe = new FieldProbe(given, output);
  // The fields are probed level by level from the top, since the fields inside a stripped object need no probe.
  for (let level = fieldsIn(given, []); level.length > 0; ) {
    const doubtful = level.filter((path) => !isInOutput(valueAt(given, path), path, probe.output));
    const { stripped, undecided, declared: noticed } = yield* new FieldProbe(declared, output).usesOf(doubtful);
    if (undecided.length > 0) {
      throw invalid(
        `its schema's output does not show whether the field "${undecided[0]!.join('.')}" is stripped. Leave the field out, or give it a type in the schema`,
      );
    }
    declared = without(declared, stripped);
    const late = noticed.length === 0 ? [] : yield* new FieldProbe(declared, output).strippedLate(noticed);
    if (late.length > 0) declared = without(declared, late);
    const gone = new Set(stripped.concat(late));
    level = level.filter((path) => !gone.has(path)).flatMap((path) => fieldsIn(valueAt(given, path), path));
  }
  const fields = yield* withDefaults(declared, output, format);
  // The fields for the idempotency key are chosen by name: an input field is kept if the output has a field of that name. If the schema
  // needs more than those, as when it renames one, all input fields are kept. `declared` would be more exact, but using it would change
  // keys that consumers have already stored.
  const kept = shared(given, output) as Fields;
  const keyed = isDeepStrictEqual(kept, declared) || (yield* probe.isUnchanged(yield* outputFor(kept))) ? kept : given;
  if (isDeepStrictEqual(output, fields)) return { fields, keyed, output, varying: null };
  const received = yield* outputFor(fields);
  if (received === null) throw invalid('its schema accepts it only at times, or only with fields that it strips');
  const varying = differences(probe.output, received)[0] ?? currentTimeField(received, fields, startMs);
  return { fields, keyed, output, varying: varying?.replaceAll('"', '').slice(0, -1) ?? null };
}

/**
 * Adds the schema's defaults to `given`. A field that only the output has may be a default, or the result of a transform. To tell them
 * apart, we pass its value back as input. It is a default if the schema declares the field and gives the same output as before.
 */
function* withDefaults(given: Fields, output: object, { isJson, hasOwnType }: Format): Probing<Fields> {
  const added = addedFields(given, output, []).filter((path) => hasOwnType || path[0] !== 'type');
  if (added.length === 0) return given;
  const probe = new FieldProbe(given, output);
  let fields = given;
  for (const paths of byName((yield* probe.usesOf(added)).declared)) {
    const candidate = copyOf(fields);
    const ids = new Set<string>();
    for (const path of paths) {
      holderOf(candidate, path)[path.at(-1)!] = (isJson ? asJson : plainCopyOf)(valueAt(output, path));
      visitParts(valueAt(output, path), (_, below) => ids.add(pathId([...path, ...below])));
    }
    const received = yield* outputFor(candidate);
    if (received === null || differences(probe.output, received).some((id) => ids.has(id))) continue;
    if (yield* probe.isUnchanged(received)) fields = candidate;
  }
  return fields;
}

/** Returns the paths of the fields that the schema's output has and its input lacks. */
function addedFields(input: unknown, output: unknown, path: FieldPath): FieldPath[] {
  if (Array.isArray(input) && Array.isArray(output))
    return input.flatMap((each, index) => addedFields(each, output[index], [...path, index]));
  if (!isPlainObject(input) || !isFields(output)) return [];
  // A schema that renames user_id to userId may accept both names, so userId would look like a default. An output field is therefore
  // skipped if its name differs from that of a vanished input field only in case, `_` or `-`.
  const folded = (name: string): string => name.replace(/[_-]/g, '').toLowerCase();
  const renamed = new Set(
    Object.keys(input)
      .filter((name) => !(name in output))
      .map(folded),
  );
  return Object.entries(output).flatMap(([name, value]) => {
    if (Object.hasOwn(input, name)) return addedFields(input[name], value, [...path, name]);
    return value === undefined || renamed.has(folded(name)) ? [] : [[...path, name]];
  });
}

function asJson(value: unknown): unknown {
  try {
    return JSON.parse(JSON.stringify(value, (_, each: unknown) => (typeof each === 'bigint' ? String(each) : each)));
  } catch {
    return undefined;
  }
}

/**
 * Finds an output field that the schema fills from the clock, for which each consumer would get another value. Comparing two outputs can
 * miss it, since both may be from the same millisecond. So this returns the `pathId` of a time between `startMs` and now, unless the event
 * itself carries such a time.
 */
function currentTimeField(output: Parts, fields: Fields, startMs: number): string | undefined {
  const endMs = Date.now();
  const isNow = (part: unknown): boolean => {
    const time = typeof part === 'string' && part.endsWith('Z') ? Date.parse(part) : part;
    return typeof time === 'number' && time >= startMs && time <= endMs;
  };
  let isSent = false;
  visitParts(fields, (part) => (isSent ||= isNow(part)));
  return isSent ? undefined : [...output].find(([, part]) => isNow(part))?.[0];
}

/** Returns `input` with only the fields whose names also occur at the same place in `output`. */
function shared(input: unknown, output: unknown): unknown {
  if (Array.isArray(input) && Array.isArray(output)) return input.map((each, index) => shared(each, output[index]));
  if (!isPlainObject(input) || !isPlainObject(output)) return input;
  const names = Object.keys(input).filter((name) => Object.hasOwn(output, name));
  return Object.fromEntries(names.map((name) => [name, shared(input[name], output[name])]));
}

function fieldsIn(value: unknown, path: FieldPath): FieldPath[] {
  if (Array.isArray(value)) return value.flatMap((each, index) => fieldsIn(each, [...path, index]));
  return isPlainObject(value) ? Object.keys(value).map((name) => [...path, name]) : [];
}

/** Whether the output has this value, or a part of it, at the same path. Such a field is not stripped, and needs no probe. */
function isInOutput(value: unknown, path: FieldPath, output: Parts): boolean {
  if (typeof value !== 'object' || value === null) return output.get(pathId(path)) === value;
  return Object.entries(value).some(([name, each]) => isInOutput(each, [...path, name], output));
}

function valueAt(root: object, path: FieldPath): unknown {
  return holderOf(root, path)[path.at(-1)!];
}
