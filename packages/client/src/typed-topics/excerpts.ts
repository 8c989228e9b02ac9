/**
 * Keeps the time of `event()` in proportion to the event's size.
 *
 * Some schemas need a probe for each item of a list or record. A union, for example, rejects nonsense without naming the item that has it.
 * If each probe validated the whole event, ten times the items would take a hundred times as long. So such a probe validates an *excerpt*:
 * a copy of the event whose lists and records have only the items in question, and their first and last ones.
 *
 * A schema may treat an item differently in an excerpt, as when it checks a total or keeps only the first ten items. An excerpt is therefore
 * used only if the schema accepts it, and its output is that of the whole event, less as many items as the excerpt lacks. Otherwise the
 * whole event is probed.
 *
 * Nothing tells a list from a tuple, or a record from an object with many fields. So each is shortened once on trial, and stays whole in
 * all excerpts if that trial fails.
 */
import { type FieldPath, type Probing, pathId } from '@sendonce/foundation';
import { isPlainObject } from '@sendonce/foundation/option-reader';
import type { Fields } from './event-fields.ts';
import { differences, isAlike, isIdentical, type Output, outputFor, Parts } from './parts.ts';

export interface Excerpt {
  readonly fields: Fields;
  /** The whole event's output, without the items that the excerpt lacks. */
  readonly output: Output;
  /** Where the requested fields are in the excerpt. */
  readonly paths: readonly FieldPath[];
}

/** Says where an event can be shortened. All items of a list or record share one plan, under the name `anyItem`. */
interface Plan {
  isShortened: boolean;
  readonly inner: Map<string | typeof anyItem, Plan>;
}

/** The items that an excerpt has kept of a list with `length` items. */
interface Cut {
  readonly length: number;
  readonly indexes: readonly number[];
}

/** What an excerpt lacks. */
interface Omissions {
  readonly cuts: Cut[];
  /** How many items of lists and records are missing from the excerpt, and how many from its output. */
  inInput: number;
  inOutput: number;
}

type Path = (string | number)[];

const anyItem = Symbol('any item');
const mismatch = Symbol('mismatch');
/** A shorter list has nothing to lose besides its first item, its last, and the one in question. */
const listItemsMin = 4;
/** An object with fewer fields is not tried as a record. */
const recordKeysMin = 12;

/** Makes excerpts of one event. Between calls, the caller may add or remove fields of `fields` in place, if `output` stays true. */
export class Excerpts {
  readonly #fields: Fields;
  readonly #output: Output;
  readonly #plan: Plan = { isShortened: false, inner: new Map() };
  #state: 'unplanned' | 'usable' | 'useless' = 'unplanned';
  /** The keys of each record. Listing them for each excerpt would be quadratic again. */
  readonly #recordKeys = new Map<object, readonly string[]>();
  /** The `pathId` of each value that differs between two outputs for the whole event, such as a random default. */
  #varying = new Set<string>();

  constructor(fields: Fields, output: Output) {
    this.#fields = fields;
    this.#output = output;
  }

  /** Returns an excerpt with the objects that hold these fields, or `null` if none can stand for the whole event. */
  *around(paths: readonly FieldPath[]): Probing<Excerpt | null> {
    if (this.#state === 'unplanned') {
      this.#state = 'useless';
      yield* this.#makePlan([this.#fields], this.#plan);
    }
    return this.#state === 'usable' ? yield* this.#excerpt(paths) : null;
  }

  /** Fills in the plan for `values`, which are the values of one field in all items. */
  *#makePlan(values: readonly unknown[], plan: Plan): Probing<void> {
    const objects = values.filter(isPlainObject);
    const lists = values.filter(Array.isArray);
    for (const object of objects) {
      const keys = Object.keys(object);
      if (keys.length >= recordKeysMin) this.#recordKeys.set(object, keys);
    }
    plan.isShortened =
      lists.some(({ length }) => length >= listItemsMin) || objects.some((each) => this.#recordKeys.has(each));
    plan.isShortened &&= (yield* this.#excerpt([])) !== null;
    if (plan.isShortened) this.#state = 'usable';
    const members = [
      ...lists.flat().map((item) => [anyItem, item] as const),
      ...objects.flatMap((object) => Object.entries(object)),
    ].filter(([, value]) => typeof value === 'object');
    for (const [name, group] of Map.groupBy(members, ([name]) => (plan.isShortened ? anyItem : name))) {
      const inner: Plan = { isShortened: false, inner: new Map() };
      plan.inner.set(name, inner);
      yield* this.#makePlan(
        group.map(([, value]) => value),
        inner,
      );
    }
  }

  *#excerpt(wanted: readonly FieldPath[]): Probing<Excerpt | null> {
    const paths = wanted.map((path) => [...path]);
    const omitted: Omissions = { cuts: [], inInput: 0, inOutput: 0 };
    const fields = this.#shortened(this.#fields, this.#plan, paths, 0, omitted) as Fields;
    const own = yield* outputFor(fields);
    if (own === null) return null;
    let root = this.#matched(this.#output.root, own.root, [], omitted);
    if (root === mismatch) {
      const again = (yield* outputFor(this.#fields)) ?? this.#output;
      this.#varying = new Set(differences(this.#output.root, again.root));
      root = this.#matched(this.#output.root, own.root, [], omitted);
    }
    return root === mismatch || omitted.inInput !== omitted.inOutput ? null : { fields, output: { root }, paths };
  }

  /** Returns `value` without the items to which none of `paths` leads. It renumbers the indexes in `paths`, and adds to `omitted`. */
  #shortened(
    value: unknown,
    plan: Plan | undefined,
    paths: readonly Path[],
    depth: number,
    omitted: Omissions,
  ): unknown {
    if (plan === undefined || (!plan.isShortened && plan.inner.size === 0)) return value;
    const below = Map.groupBy(
      paths.filter(({ length }) => length > depth),
      (path) => path[depth]!,
    );
    if (Array.isArray(value)) {
      const { length } = value;
      const isCut = plan.isShortened && length >= listItemsMin;
      const indexes = [...(isCut ? new Set([0, ...below.keys(), length - 1]) : value.keys())] as number[];
      if (isCut) omitted.cuts.push({ length, indexes: indexes.sort((a, b) => a - b) });
      omitted.inInput += length - indexes.length;
      return indexes.map((index, newIndex) => {
        const inItem = below.get(index) ?? [];
        for (const path of inItem) path[depth] = newIndex;
        return this.#shortened(value[index], plan.inner.get(anyItem), inItem, depth + 1, omitted);
      });
    }
    if (!isPlainObject(value)) return value;
    const keys = plan.isShortened ? this.#recordKeys.get(value) : undefined;
    const names = keys ? ([...new Set([keys[0], ...below.keys(), keys.at(-1)])] as string[]) : Object.keys(value);
    const present = names.filter((name) => Object.hasOwn(value, name));
    if (keys) omitted.inInput += keys.length - present.length;
    const entryOf = (name: string): [string, unknown] => {
      const inner = plan.inner.get(plan.isShortened ? anyItem : name);
      return [name, this.#shortened(value[name], inner, below.get(name) ?? [], depth + 1, omitted)];
    };
    return Object.fromEntries(present.map(entryOf));
  }

  /**
   * Returns as much of `whole` as corresponds to `own`, the excerpt's output at the same place, or `mismatch` if their values differ. A list
   * is recognised by its length, since the schema may have renamed or moved it.
   */
  #matched(whole: unknown, own: unknown, path: FieldPath, omitted: Omissions): unknown {
    if (isIdentical(whole, own)) return whole;
    if (!(whole instanceof Parts && own instanceof Parts))
      return isAlike(whole, own) || this.#varying.has(pathId(path)) ? whole : mismatch;
    const { inOutput } = omitted;
    for (const names of namesInWhole(whole, own, omitted.cuts)) {
      omitted.inOutput += whole.parts.length - names.length;
      const parts: unknown[] = [];
      const matches = names.every((name, index) => {
        parts.push(this.#matched(whole.get(name, index), own.parts[index], [...path, name], omitted));
        return parts[index] !== mismatch;
      });
      if (matches) return new Parts(whole.source, own.names, parts);
      omitted.inOutput = inOutput;
    }
    return mismatch;
  }
}

/** Returns each way in which the parts of `own` may be named in `whole`. There are several if lists of equal length were shortened. */
function namesInWhole(whole: Parts, own: Parts, cuts: readonly Cut[]): (readonly (string | number)[])[] {
  const [length, ownLength] = [whole.parts.length, own.parts.length];
  if (length === ownLength) return [own.names ?? [...own.parts.keys()]];
  if (own.names !== null) return length >= recordKeysMin ? [own.names] : [];
  return cuts.filter((cut) => cut.length === length && cut.indexes.length === ownLength).map((cut) => cut.indexes);
}
