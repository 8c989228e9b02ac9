/**
 * Snapshots of a schema's outputs, and their comparison. An output may have getters, or share objects with a later one, so it is read once.
 * A snapshot is a tree, because naming each value by its path would cost a hundred times as much as the validation.
 */
import { type FieldPath, itemsOf, type Probing, pathId, visiblePartOf } from '@sendonce/foundation';

type Name = FieldPath[number];

/** The snapshot of an object or list. Each of its `parts` is either `Parts` again, or a value that is not an object. */
export class Parts {
  readonly source: object;
  /** The names of the parts, or `null` for a list. */
  readonly names: readonly string[] | null;
  readonly parts: readonly unknown[] | Buffer;
  #byName: Map<string, unknown> | null = null;

  constructor(source: object, names: readonly string[] | null, parts: readonly unknown[] | Buffer) {
    this.source = source;
    this.names = names;
    this.parts = parts;
  }

  nameAt(index: number): Name {
    return this.names === null ? index : this.names[index]!;
  }

  /** Returns the part of this name. Two outputs mostly have their fields in the same order, so `likelyIndex` saves the search. */
  get(name: Name, likelyIndex = 0): unknown {
    const { names, parts } = this;
    if (names === null) return typeof name === 'number' || /^\d+$/.test(name) ? parts[name as number] : undefined;
    if (names[likelyIndex] === name) return parts[likelyIndex];
    this.#byName ??= new Map(names.map((each, index) => [each, parts[index]]));
    return this.#byName.get(String(name));
  }
}

/** The snapshot of a whole output, which need not be an object. */
export interface Output {
  readonly root: unknown;
}

export function snapshotOf(output: unknown): Output {
  return { root: partOf(output, []) };
}

/** Returns the schema's output for `input`, or `null` if the schema rejects it. */
export function* outputFor(input: object): Probing<Output | null> {
  const { value, issues } = yield input;
  return issues === undefined ? snapshotOf(value) : null;
}

function partOf(given: unknown, ancestors: object[]): unknown {
  if (typeof given !== 'object' || given === null) return given;
  if (given instanceof Uint8Array && given.length > 0) return new Parts(given, null, Buffer.from(given));
  if (ancestors.includes(given)) return undefined;
  const source = visiblePartOf(given);
  if (typeof source !== 'object' || source === null) return source;
  const items = itemsOf(source);
  const names = items === null ? Object.keys(source) : null;
  ancestors.push(given);
  // Replacing the values in place makes V8 deoptimise this function again and again.
  const parts = (items ?? Object.values(source)).map((each) =>
    typeof each === 'object' ? partOf(each, ancestors) : each,
  );
  ancestors.pop();
  return new Parts(source, names, parts);
}

export function partIn(holder: unknown, name: Name, likelyIndex?: number): unknown {
  return holder instanceof Parts ? holder.get(name, likelyIndex) : undefined;
}

export function partAt({ root }: Output, path: FieldPath): unknown {
  return path.reduce((holder, name) => partIn(holder, name), root);
}

/** Returns the path of the first value in `part` that passes the test, or `null`. Single bytes are not tested. */
export function findValue(part: unknown, test: (value: unknown) => boolean): FieldPath | null {
  if (!(part instanceof Parts)) return test(part) ? [] : null;
  if (test(part.source)) return [];
  if (!Array.isArray(part.parts)) return null;
  for (let index = 0; index < part.parts.length; index++) {
    const path = findValue(part.parts[index], test);
    if (path !== null) return [part.nameAt(index), ...path];
  }
  return null;
}

export function symbolsIn({ root }: Output): symbol[] {
  const symbols: symbol[] = [];
  findValue(root, (value) => {
    if (typeof value === 'symbol') symbols.push(value);
    return false;
  });
  return symbols;
}

/** Returns the `pathId` of each value that differs, first those that `one` has. An ID may occur twice. */
export function differences(one: unknown, other: unknown): string[] {
  return isIdentical(one, other) ? [] : missingFrom(other, one).concat(missingFrom(one, other));
}

/** Returns the `pathId` of each value of `part` that `other` does not have at the same place. */
export function missingFrom(other: unknown, part: unknown, path: Name[] = [], ids: string[] = []): string[] {
  if (!isAlike(part, other)) ids.push(pathId(path));
  if (!(part instanceof Parts) || isIdentical(part, other)) return ids;
  for (let index = 0; index < part.parts.length; index++) {
    const name = part.nameAt(index);
    path.push(name);
    missingFrom(partIn(other, name, index), part.parts[index], path, ids);
    path.pop();
  }
  return ids;
}

/** Any two objects or functions are alike, since their fields are compared separately. */
export function isAlike(one: unknown, other: unknown): boolean {
  return Object.is(one, other) || (Object(one) === one && Object(other) === other);
}

/** Whether two parts have the same values in the same order. */
export function isIdentical(one: unknown, other: unknown): boolean {
  if (Object.is(one, other)) return true;
  if (!(one instanceof Parts && other instanceof Parts) || one.parts.length !== other.parts.length) return false;
  if (one.parts instanceof Buffer && other.parts instanceof Buffer) return one.parts.equals(other.parts);
  for (let index = 0; index < one.parts.length; index++)
    if (one.nameAt(index) !== other.nameAt(index) || !isIdentical(one.parts[index], other.parts[index])) return false;
  return true;
}
