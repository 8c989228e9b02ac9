import { type FieldPath, groupBy, holderOf, type Probing, pathId, visitParts } from '@sendonce/kafka-protocol/common';
import { isPlainObject } from '@sendonce/kafka-protocol/option-reader';
import { copyOf, type Fields } from './event-fields.ts';

// An event must not carry fields that its schema strips (see sent-fields.ts), but a Standard Schema offers only `validate`, and no list of
// its fields. Comparing input with output is not enough: a field that is missing from the output may have been renamed or transformed, and
// consumers still need it. So the schema is probed: it validates copies of the input in which some fields hold "nonsense", a unique symbol.
// If the schema rejects that, or its output changes, it declares the field. If the output stays the same, also without the field, it strips
// it.
//
// The functions are generators that yield an input and get the schema's result back, so that `runProbes` can drive the same code for
// synchronous and asynchronous schemas.

/** A schema's output and every value nested in it, by the `pathId` of its path. */
export type Parts = ReadonlyMap<string, unknown>;

/** The probed fields, sorted by what the schema does with them. A field is `undecided` if the schema's output does not show that. */
export interface FieldUses {
  readonly declared: FieldPath[];
  readonly stripped: FieldPath[];
  readonly undecided: FieldPath[];
}

/** A field name that no schema declares. */
const unknownName = 'sendonce probe';

/** Finds out which fields a schema declares: it rejects a nonsensical value for them, or its output depends on them. */
export class FieldProbe {
  readonly #fields: Fields;
  readonly output: Parts;

  constructor(fields: Fields, output: unknown) {
    this.#fields = fields;
    this.output = partsOf(output);
  }

  /**
   * Finds out what the schema does with these fields. Probes them all at once, and in smaller groups only if that does not tell them apart.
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
   * Returns those of `paths` that the schema seemed to declare, but strips in a later stage. A schema may check or copy every field before
   * it strips some, as `z.json().pipe(…)` does, and so reject the probe's nonsense value in a field that it does not declare. A field
   * counts as stripped if the schema treats it like a field with an unknown name: it rejects nonsense in both, and neither affects the
   * output.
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

  /** Whether `output` equals the original output. Parts that also differ for the same input, such as a random default, are ignored. */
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
   * Validates the input with nonsense in these fields. `noticed` are the fields that the schema rejected or copied to its output, and
   * `read` those that it accessed at all. `output` is `null` if it rejected the input.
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
    // A schema that renames a field before it validates reports the issue under the new name, which matches none of `paths`. So if `paths`
    // are the same field in each item of a list, and there are as many issues as paths, each field that the schema read counts as rejected.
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

/** Whether an object may hold data that comparing outputs cannot see, as an instance of a class with private fields does. */
function hasHiddenState(part: unknown): boolean {
  if (Object(part) !== part || isPlainObject(part) || Symbol.iterator in Object(part)) return false;
  return Object.keys(Object(part)).length === 0 || String(Object(part).constructor).includes('this.#');
}
