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

// Decides which fields an event carries. Consumers validate what they receive, so sending the schema's output would apply its transforms
// twice. Sending the given value unchanged would publish the fields that the schema strips, and let each consumer compute its own defaults,
// such as a random ID. So the event carries the given value without the stripped fields and with the defaults filled in. field-probe.ts
// explains how those fields are found.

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

/** Returns the fields to send: the given ones and the getters that the schema declares, without what it strips, and with its defaults. */
export function* sentFields(copied: Fields, original: Original, invalid: Invalid, format: Format): Probing<SentFields> {
  const sent = yield* declaredFields(copied, invalid, format);
  const given = yield* withGetters(copied, original, format.hasOwnType);
  // `keyed`, the basis of a derived idempotency key, leaves the getters out, because the keys that consumers have already stored were
  // derived without them.
  return given === copied ? sent : { ...(yield* declaredFields(given, invalid, format)), keyed: sent.keyed };
}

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
  // `keyed`, the basis of a derived idempotency key, has the given fields whose names are also in the output, or all given fields if that
  // selection would change the output. This coarse rule must not change, since stored idempotency keys depend on it.
  const kept = shared(given, output) as Fields;
  const keyed = isDeepStrictEqual(kept, declared) || (yield* probe.isUnchanged(yield* outputFor(kept))) ? kept : given;
  if (isDeepStrictEqual(output, fields)) return { fields, keyed, output, varying: null };
  const received = yield* outputFor(fields);
  if (received === null) throw invalid('its schema accepts it only at times, or only with fields that it strips');
  const varying = differences(probe.output, received)[0] ?? currentTimeField(received, fields, startMs);
  return { fields, keyed, output, varying: varying?.replaceAll('"', '').slice(0, -1) ?? null };
}

/**
 * Adds the schema's defaults to `given`. A default is a field that only the output has, that the schema declares, and that the schema
 * returns unchanged when it is passed as input.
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
 * Returns the `pathId` of an output field that holds the current time although no sent field does, so that each consumer will compute
 * another time. Comparing two outputs misses such a field, since two validations within a millisecond agree on the time.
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

/** The part of `input` that has a counterpart in `output`. */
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

function isInOutput(value: unknown, path: FieldPath, output: Parts): boolean {
  if (typeof value !== 'object' || value === null) return output.get(pathId(path)) === value;
  return Object.entries(value).some(([name, each]) => isInOutput(each, [...path, name], output));
}

function valueAt(root: object, path: FieldPath): unknown {
  return holderOf(root, path)[path.at(-1)!];
}
