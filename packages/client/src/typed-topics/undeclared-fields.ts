/**
 * Finds the undeclared fields that a schema library lets through by default, although the application has not asked for that.
 *
 * The probes of `field-probe.ts` cannot tell such a field from one that `z.looseObject` or `'unknown'` accepts on purpose. So ArkType and
 * Yup, which keep undeclared fields, are asked through their own API. Valibot's `tuple` hides extra items, which are found by probing.
 *
 * @limit Typed topics: `event()` knows that ArkType and Yup keep undeclared fields by default. With any other library, it takes a field
 * that the schema passes on for a declared one. A Standard Schema does not list its fields. Let such a schema strip or refuse unknown
 * fields.
 */
import type { FieldPath, ProbeResult, Probing } from '@sendonce/foundation';
import { addedFields } from './changed-fields.ts';
import { copyOf, type Fields, isFields } from './event-fields.ts';
import { byName, hasField, valueAt, withValues } from './field-paths.ts';
import { type FieldProbe, nonsense } from './field-probe.ts';
import { findValue, outputFor, snapshotOf } from './parts.ts';
import type { Invalid } from './sent-fields.ts';
import type { TypeLocation } from './type-location.ts';
import type { EventSchema, TopicDedup } from './types.ts';

/** One event type of a topic. */
export interface Declaration {
  readonly schema: EventSchema;
  readonly location: TypeLocation;
  readonly type: string;
  readonly dedup: TopicDedup;
}

interface ArkSchema extends EventSchema {
  readonly in: { onDeepUndeclaredKey(behaviour: 'delete' | 'reject'): EventSchema };
}

interface YupSchema extends EventSchema {
  cast(value: unknown, options: object): unknown;
  describe(options: object): YupDescription;
}

interface YupDescription {
  readonly fields?: Readonly<Record<string, YupDescription>>;
  readonly innerType?: YupDescription | readonly YupDescription[];
}

const vendorOf = (schema: EventSchema): unknown => Object(schema['~standard']).vendor;

/** Returns the paths of the undeclared fields in `fields`, which the schema has accepted. The event type's own field is not among them. */
export function undeclaredFields(fields: Fields, declaration: Declaration, invalid: Invalid): FieldPath[] {
  const { schema, location } = declaration;
  const vendor = vendorOf(schema);
  // A wrapper may have copied only the schema's `~standard`.
  const isArk = vendor === 'arktype' && 'in' in schema;
  if (!isArk && !(vendor === 'yup' && 'cast' in schema)) return [];
  const paths = isArk ? inArkType(fields, declaration, invalid) : inYup(fields, schema as YupSchema, invalid);
  const besideType = (path: FieldPath): FieldPath[] => {
    if (!path.every((name, index) => name === location.path?.[index])) return [path];
    if (path.length === location.path!.length) return [];
    return Object.keys(valueAt(fields, path) as Fields).flatMap((name) => besideType([...path, name]));
  };
  return paths.flatMap(besideType);
}

const arkCleaners = new WeakMap<EventSchema, EventSchema>();

function inArkType(fields: Fields, { schema, location, type }: Declaration, invalid: Invalid): FieldPath[] {
  if (!arkCleaners.has(schema)) arkCleaners.set(schema, arkCleanerOf(schema as ArkSchema));
  // ArkType has no asynchronous schemas.
  const { value, issues } = location.validate(arkCleaners.get(schema)!, type, fields) as ProbeResult;
  if (issues === undefined) return addedFields(value, fields);
  throw invalid(
    'it has undeclared fields, which ArkType cannot remove if the members of a union overlap. Leave them out',
  );
}

/** Returns a schema for the same input that has no transforms, and lets no undeclared field through. */
function arkCleanerOf(schema: ArkSchema): EventSchema {
  try {
    return schema.in.onDeepUndeclaredKey('delete');
  } catch {
    // ArkType 2 cannot delete fields in a union whose members overlap.
    return schema.in.onDeepUndeclaredKey('reject');
  }
}

function inYup(fields: Fields, schema: YupSchema, invalid: Invalid): FieldPath[] {
  const [known, all] = [true, false].map((stripUnknown) =>
    schema.cast(copyOf(fields), { stripUnknown, assert: false }),
  );
  const added = addedFields(known, all);
  if (added.length === 0) return added;
  const description = schema.describe({ value: all });
  // An `object()` without fields is Yup's way to accept any object.
  const paths = added.filter((path) => {
    const declared = path.slice(0, -1).reduce(yupPartOf, description)?.fields;
    return !isFields(declared) || Object.keys(declared).length > 0;
  });
  const renamed = paths.find((path) => !hasField(fields, path));
  if (renamed === undefined) return paths;
  throw invalid(
    `its schema does not declare the field "${renamed.join('.')}". Leave the field out, or add noUnknown()`,
  );
}

function yupPartOf(holder: YupDescription | undefined, name: string | number): YupDescription | undefined {
  const { fields, innerType } = holder ?? {};
  return fields?.[name] ?? (Array.isArray(innerType) ? innerType[Number(name)] : innerType);
}

/** Returns the lists that may have items beyond a tuple of Valibot's, since the output has no list of their length in their place. */
export function doubtfulLists({ schema }: Declaration, input: Fields, output: unknown): FieldPath[] {
  const paths: FieldPath[] = [];
  const visit = (given: unknown, part: unknown, path: FieldPath): void => {
    if (typeof given !== 'object' || given === null || ArrayBuffer.isView(given)) return;
    if (Array.isArray(given) && given.length > 0 && Object(part).length !== given.length) paths.push(path);
    for (const [name, each] of Array.isArray(given) ? given.entries() : Object.entries(given))
      if (typeof each === 'object') visit(each, Object(part)[name], [...path, name]);
  };
  if (vendorOf(schema) === 'valibot') visit(input, output, []);
  return paths;
}

/** Returns each of these lists that ends in items which the schema neither checks nor uses, with the length that it needs. */
export function* overlongLists(probe: FieldProbe, lists: readonly FieldPath[]): Probing<Map<FieldPath, number>> {
  const overlong = new Map<FieldPath, number>();
  for (const group of probe.mayHideFields() ? [] : byName(lists)) {
    const [part, local] = yield* probe.around(group);
    const items = local.map((path) => valueAt(part.fields, path) as readonly unknown[]);
    const longest = items.reduce((most, { length }) => Math.max(most, length), 0);
    // This is a binary search, which begins with the last item, since the schema needs all items of most lists.
    let [needed, enough] = [0, longest];
    for (let length = longest - 1; needed < enough; length = (needed + enough) >> 1) {
      const spoiled = items.map((list) => list.map((item, index) => (index < length ? item : nonsense())));
      const cut = items.map((list) => list.slice(0, length));
      const isEnough =
        (yield* part.isUnchanged(yield* outputFor(withValues(part.fields, local, spoiled)))) &&
        (yield* part.isUnchanged(yield* outputFor(withValues(part.fields, local, cut))));
      if (isEnough) enough = length;
      else needed = length + 1;
    }
    // Items whose fields have all been stripped give nothing away.
    for (const path of enough < longest ? group : []) {
      const extra = snapshotOf((valueAt(probe.fields, path) as readonly unknown[]).slice(enough));
      if (findValue(extra.root, (value) => typeof value !== 'object') !== null) overlong.set(path, enough);
    }
  }
  return overlong;
}
