/**
 * Finds out which fields a schema uses, so that `sent-fields.ts` can leave the others out of an event.
 *
 * A Standard Schema has only a `validate` function, and no list of its fields. Comparing its input with its output is not enough. Suppose
 * that `{ user_id, password }` becomes `{ userId }`: both input fields are gone, but consumers need `user_id`, and must not get `password`.
 * So we probe the schema, which means that we validate altered copies of the input:
 *
 * 1. A field's value is replaced with nonsense: a unique symbol, which is neither a string, a number nor an object.
 * 2. If the schema rejects the nonsense or returns another output, it uses the field. We say that it declares the field.
 * 3. If the output stays the same, also when the field is removed, the schema strips the field.
 *
 * The functions here are generators, in which `yield input` means "validate this input". `runProbes` calls the schema and passes its result
 * back, so the same code serves synchronous and asynchronous schemas.
 */
import { type FieldPath, groupBy, holderOf, type Probing, pathId, visitParts } from '@sendonce/kafka-protocol/common';
import { isPlainObject } from '@sendonce/kafka-protocol/option-reader';
import { copyOf, type Fields } from './event-fields.ts';

/** A schema's output, flattened for comparison. It maps the `pathId` of each nested value to that value. */
export type Parts = ReadonlyMap<string, unknown>;

/** The result of probing. A field is `undecided` if the probes cannot tell whether the schema declares or strips it. */
export interface FieldUses {
  readonly declared: FieldPath[];
  readonly stripped: FieldPath[];
  readonly undecided: FieldPath[];
}

/** A field name that no schema declares. */
const unknownName = 'sendonce probe';

/** Probes a schema with variations of one input, `fields`, and compares each result with the output for that input. */
export class FieldProbe {
  readonly #fields: Fields;
  readonly output: Parts;

  constructor(fields: Fields, output: unknown) {
    this.#fields = fields;
    this.output = partsOf(output);
  }

  /**
   * Sorts these fields into declared, stripped and undecided ones. To save validations, all fields are probed together first. If the result
   * changes and does not show which field has caused that, the group is split and probed again.
   */
  *usesOf(paths: readonly FieldPath[]): Probing<FieldUses> {
    const uses: FieldUses = { declared: [], stripped: [], undecided: [] };
    const groups = [paths];
    for (const group of groups) {
      if (group.length === 0) continue;
      const { output, noticed, read } = yield* this.#withNonsense(group);
      if (noticed.size > 0) {
        for (const path of noticed) uses.declared.push(path);
        groups.push(group.filter((path) => !noticed.has(path)));
      } else if ((yield* this.isUnchanged(output)) && (yield* this.#canOmit(group))) {
        const mayBeHidden = read.size > 0 && [...this.output.values()].some(hasHiddenState);
        for (const path of group) uses[mayBeHidden && read.has(path) ? 'undecided' : 'stripped'].push(path);
      } else if (group.length > 1) {
        const named = byName(group);
        const half = group.length >> 1;
        groups.push(...(named.length > 1 ? named : [group.slice(0, half), group.slice(half)]));
      } else uses[read.size > 0 ? 'declared' : 'undecided'].push(group[0]!);
    }
    return uses;
  }

  /**
   * Returns the fields among `paths` that `usesOf` has wrongly taken for declared.
   *
   * A schema such as `z.json().pipe(z.object(…))` first checks every field, and only then strips the unknown ones. It therefore rejects
   * nonsense even in a field that it strips. We recognise such a schema by adding a field with an invented name: it ignores a real value
   * there, but rejects nonsense. A field then counts as stripped if removing it leaves the output unchanged.
   */
  *strippedLate(paths: readonly FieldPath[]): Probing<FieldPath[]> {
    let stripped: FieldPath[] = [];
    if (paths.length === 0 || !(yield* this.rejectsNonsense(paths.map(unknownSiblingOf)))) return stripped;
    for (const group of byName(paths)) {
      const withSiblings = copyOf(this.#fields);
      for (const path of group) holderOf(withSiblings, path)[unknownName] = holderOf(withSiblings, path)[path.at(-1)!];
      const isStripped =
        (yield* this.isUnchanged(yield* outputFor(withSiblings))) &&
        (yield* this.rejectsNonsense(group.map(unknownSiblingOf))) &&
        (yield* this.#canOmit(stripped.concat(group)));
      if (isStripped) stripped = stripped.concat(group);
    }
    return stripped;
  }

  *rejectsNonsense(paths: readonly FieldPath[]): Probing<boolean> {
    return (yield* this.#withNonsense(paths)).output === null;
  }

  /**
   * Whether a probe's output equals the output for the original input. If they differ, the original input is validated again, so that
   * values which change in every validation, such as a random default, can be ignored.
   */
  *isUnchanged(output: Parts | null): Probing<boolean> {
    if (output === null) return false;
    const changed = differences(this.output, output);
    if (changed.length === 0) return true;
    const varying = new Set(differences(this.output, (yield* outputFor(this.#fields)) ?? this.output));
    return changed.every((id) => varying.has(id));
  }

  *#canOmit(paths: readonly FieldPath[]): Probing<boolean> {
    return yield* this.isUnchanged(yield* outputFor(without(this.#fields, paths)));
  }

  /**
   * Validates the input with nonsense in these fields, and returns:
   * - `output`: the schema's output, or `null` if it has rejected the input.
   * - `noticed`: the fields whose nonsense the schema has rejected, or has copied to its output.
   * - `read`: the fields that the schema has accessed.
   */
  *#withNonsense(
    paths: readonly FieldPath[],
  ): Probing<{ output: Parts | null; noticed: Set<FieldPath>; read: Set<FieldPath> }> {
    const input = copyOf(this.#fields);
    const read = new Set<FieldPath>();
    const markers = paths.map((path) => {
      const marker = Symbol('sendonce probe');
      Object.defineProperty(holderOf(input, path), path.at(-1)!, {
        enumerable: true,
        configurable: true,
        get() {
          read.add(path);
          return marker;
        },
        set(value: unknown) {
          Object.defineProperty(this, path.at(-1)!, { value, writable: true });
        },
      });
      return marker;
    });
    const { value, issues } = yield input;
    const output = issues === undefined ? partsOf(value) : null;
    const signs = new Set<unknown>(output?.values() ?? Array.from(issues ?? [], ({ path }) => pathId(path)));
    // If a schema renames `items.0.user_id` before validating it, the issue names a path that we have not probed. To avoid a probe for each
    // item of a long list, we count instead: if one field was probed in N items and N paths have issues, all N were rejected.
    const isEachRejected = output === null && signs.size === paths.length && byName(paths).length === 1;
    const isNoticed = (path: FieldPath, index: number): boolean =>
      [pathId(path), markers[index]].some((sign) => signs.has(sign)) || (isEachRejected && read.has(path));
    return { output, noticed: new Set(paths.filter(isNoticed)), read };
  }
}

/** Returns the path of a field in the same object as `path`, under a name that no schema declares. */
export function unknownSiblingOf(path: FieldPath): FieldPath {
  return path.with(-1, unknownName);
}

/** Returns the schema's output for `input`, or `null` if the schema rejects it. */
export function* outputFor(input: Fields): Probing<Parts | null> {
  const { value, issues } = yield input;
  return issues === undefined ? partsOf(value) : null;
}

function partsOf(output: unknown): Parts {
  const parts = new Map<string, unknown>();
  visitParts(output, (part, path) => parts.set(pathId(path), part));
  return parts;
}

/** Returns the `pathId` of each value that differs. Two objects count as equal, since their fields have entries of their own. */
export function differences(one: Parts, other: Parts): string[] {
  const isSame = (a: unknown, b: unknown): boolean => Object.is(a, b) || (Object(a) === a && Object(b) === b);
  return [...new Set([...one.keys(), ...other.keys()])].filter((id) => !isSame(one.get(id), other.get(id)));
}

export function without(fields: Fields, paths: readonly FieldPath[]): Fields {
  const copy = copyOf(fields);
  for (const path of paths) delete holderOf(copy, path)[path.at(-1)!];
  return copy;
}

/** Groups the paths that differ only in array indexes, such as `items.0.id` and `items.1.id`. */
export function byName(paths: readonly FieldPath[]): FieldPath[][] {
  return [...groupBy(paths, (path) => pathId(path.filter((name) => typeof name === 'string'))).values()];
}

/**
 * Whether an object in a schema's output may have private fields. The schema could have stored an input field in one, so an output that
 * looks unchanged does not prove that the input field was stripped.
 */
function hasHiddenState(part: unknown): boolean {
  if (Object(part) !== part || isPlainObject(part) || Symbol.iterator in Object(part)) return false;
  return Object.keys(Object(part)).length === 0 || String(Object(part).constructor).includes('this.#');
}
