import { type FieldPath, holderOf, type Probing, pathId, visitParts } from '@sendonce/kafka-protocol/common';
import { isPlainObject } from '@sendonce/kafka-protocol/option-reader';
import { copyOf, type Fields } from './event-fields.ts';

/** A schema's output and everything in it, by `pathId`. */
export type Parts = ReadonlyMap<string, unknown>;

export interface FieldUses {
  readonly declared: FieldPath[];
  readonly stripped: FieldPath[];
  readonly undecided: FieldPath[];
}

const unknownName = 'sendonce probe';

/** Finds out which fields a schema declares: it rejects a nonsensical value for them, or its output depends on them. */
export class FieldProbe {
  readonly #fields: Fields;
  readonly output: Parts;

  constructor(fields: Fields, output: unknown) {
    this.#fields = fields;
    this.output = partsOf(output);
  }

  /** Tries the fields together, and in smaller groups only if the result does not tell them apart. */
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
   * A schema may check or copy every field before it strips some, as `z.json().pipe(…)` does, and so reject nonsense in a field that it
   * does not declare. These are the fields that it treats like one of an unknown name, which it strips.
   */
  *strippedLate(paths: readonly FieldPath[]): Probing<FieldPath[]> {
    let stripped: FieldPath[] = [];
    if (paths.length === 0 || !(yield* this.rejectsNonsense(paths.map(twinOf)))) return stripped;
    for (const group of byName(paths)) {
      const withTwins = copyOf(this.#fields);
      for (const path of group) holderOf(withTwins, path)[unknownName] = holderOf(withTwins, path)[path.at(-1)!];
      const isStripped =
        (yield* this.isUnchanged(yield* outputFor(withTwins))) &&
        (yield* this.rejectsNonsense(group.map(twinOf))) &&
        (yield* this.#canOmit(stripped.concat(group)));
      if (isStripped) stripped = stripped.concat(group);
    }
    return stripped;
  }

  *rejectsNonsense(paths: readonly FieldPath[]): Probing<boolean> {
    return (yield* this.#withNonsense(paths)).output === null;
  }

  /** Ignores the parts that differ for the same input too, such as a random default. */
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
    // A schema that renames before it validates reports other paths, but one for each item of a list.
    const isEachRejected = output === null && signs.size === paths.length && byName(paths).length === 1;
    const isNoticed = (path: FieldPath, index: number): boolean =>
      [pathId(path), markers[index]].some((sign) => signs.has(sign)) || (isEachRejected && read.has(path));
    return { output, noticed: new Set(paths.filter(isNoticed)), read };
  }
}

/** A field beside this one that no schema declares. */
export function twinOf(path: FieldPath): FieldPath {
  return path.with(-1, unknownName);
}

/** `null` if the schema rejects the input. */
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

/** Groups the same field of a list's items. */
export function byName(paths: readonly FieldPath[]): FieldPath[][] {
  return [...Map.groupBy(paths, (path) => pathId(path.filter((name) => typeof name === 'string'))).values()];
}

function hasHiddenState(part: unknown): boolean {
  if (Object(part) !== part || isPlainObject(part) || Symbol.iterator in Object(part)) return false;
  return Object.keys(Object(part)).length === 0 || String(Object(part).constructor).includes('this.#');
}
