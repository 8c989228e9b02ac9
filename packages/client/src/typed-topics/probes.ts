/**
 * Finds out which fields a schema uses.
 *
 * A Standard Schema has only a `validate` function, and no list of its fields. Comparing its input with its output is not enough. Suppose
 * that `{ user_id, password }` becomes `{ userId }`: both input fields are gone, but consumers need `user_id`, and must not get `password`.
 * So we *probe* the schema: we validate a copy of the input with *nonsense* in a field, namely a symbol. If the schema neither rejects that
 * nor returns another output, it does not use the field.
 *
 * The functions are generators, in which `yield input` means "validate this input". `runProbes` calls the schema, so the same code serves
 * synchronous and asynchronous schemas. While a probe runs, V8's promise hooks keep the schema's rejected promises from ending the process.
 *
 * @limit Typed topics: If an async Zod refinement throws, Zod leaves an unhandled promise rejection, which can end your process. Let the
 * refinement return `false` instead.
 */
import { type FieldPath, type ProbeResult, type Probing, pathId, walkParts } from '@sendonce/foundation';
import type { Fields } from './event-fields.ts';
import { byName, except, likeFields, withValues } from './field-paths.ts';
import { partAt } from './outputs.ts';

/** Whether the schema uses none of these fields. `result` is its result for nonsense in them, if that is known already. */
export type IsUnused = (paths: readonly FieldPath[], result?: ProbeResult) => Probing<boolean>;

/** After this many rounds, the schema is taken to stop at its first issue, which would cost a round for each item of a list. */
const roundsMax = 4;
/** A field with more values than this in a list's items is data, and not a tag that chooses the member of a union. */
const tagsMax = 32;

export const withNonsense = (fields: Fields, paths: readonly FieldPath[]): Fields =>
  withValues(fields, paths, () => Symbol('sendonce probe'));

export function* rejectsNonsense(fields: Fields, paths: readonly FieldPath[]): Probing<boolean> {
  return paths.length > 0 && (yield withNonsense(fields, paths)).issues !== undefined;
}

/** Returns the path of a field in the same object as `path`, under a name that no schema declares. */
export const unknownSiblingOf = (path: FieldPath): FieldPath => path.with(-1, 'sendonce probe');

/**
 * Returns the fields that the schema uses. One probe covers them all, and the schema's issues mostly name the used ones. The rest is probed
 * again, together or else by name.
 *
 * Defaults are sent in the order of this result. On a topic with a codec, another order would change the derived idempotency key.
 */
export function* usedAmong(fields: Fields, all: readonly FieldPath[], isUnused: IsUnused): Probing<FieldPath[]> {
  const first: FieldPath[][] = [];
  const later: FieldPath[][] = [];
  const unnamed: (readonly FieldPath[])[] = [];
  const queue = [{ paths: all, round: 0, used: first }];
  for (const { paths, round, used } of queue) {
    if (paths.length === 0) continue;
    const [probe, groups] = [withNonsense(fields, paths), likeFields(paths)];
    const result = yield probe;
    const named = namedIn(result, probe, paths, groups.length === 1);
    if (named.length > 0) {
      const others = round < roundsMax ? [] : except(groups.find((each) => each.includes(named[0]!))!, named);
      used.push(named);
      unnamed.push(others);
      queue.push({ paths: except(paths, [...named, ...others]), round: round + 1, used });
    } else if (yield* isUnused(paths, result)) continue;
    else if (groups.length > 1) queue.push(...groups.map((group) => ({ paths: group, round, used: later })));
    else if (paths.length === 1) used.push([...paths]);
    else unnamed.push(paths);
  }
  for (const group of unnamed) later.push(except(group, yield* unusedInGroup(fields, group, isUnused)));
  // Stored keys have a default that no issue names after those of shorter lists, whose lengths are counted in powers of two.
  const [isLater, isUnnamed] = [new Set(later.flat()), new Set(unnamed.flat())];
  const rankOf = (group: FieldPath[]): number => -Math.clz32(isUnnamed.has(group[0]!) ? group.length : 1);
  const ordered = byName(all).sort((one, other) => rankOf(one) - rankOf(other));
  return [...first.flat(), ...ordered.flat().filter((path) => isLater.has(path))];
}

/**
 * Returns the fields whose nonsense is in the output, or has an issue. A union's issue names only an item, which identifies the field if
 * all `paths` are alike, and just one of them is in that item.
 */
function namedIn(result: ProbeResult, probe: Fields, paths: readonly FieldPath[], areAlike: boolean): FieldPath[] {
  const places = Array.from(result.issues ?? [], ({ path = [] }) => path);
  const signs = new Set<unknown>(places.map(pathId));
  if (!result.issues) walkParts(result.value, (part) => typeof part === 'symbol' && signs.add(part));
  for (const length of new Set(areAlike ? places.map((place) => place.length) : []))
    for (const [id, inside] of Map.groupBy(paths, (path) => pathId(path.slice(0, length))))
      if (inside.length === 1 && signs.has(id)) signs.add(pathId(inside[0]));
  return paths.filter((path) => signs.has(result.issues ? pathId(path) : partAt(probe, path)));
}

/**
 * `group` is one field in many items. Returns those in which the schema does not use it, for a schema whose issues name no item.
 *
 * A probe for each item would take quadratic time. But a schema treats items differently only for a reason: a union by their tags or types,
 * and a tuple by their position. So one item of each kind is probed, as are the first and the last.
 *
 * @limit Typed topics: In a list of more than 32 items, `event()` may send a field from every item although the schema strips it from some.
 * That needs a union of items that differ in neither a tag nor a field's type, inside another union. A Standard Schema does not say which
 * member an item fits. Give the members a tag.
 */
export function* unusedInGroup(fields: Fields, group: readonly FieldPath[], isUnused: IsUnused): Probing<FieldPath[]> {
  if (group.length === 0 || (yield* isUnused(group))) return [...group];
  const [used, unused] = [new Set(group.length === 1 ? group : []), new Set<FieldPath>()];
  function* areUnused(paths: readonly FieldPath[]): Probing<boolean> {
    if (paths.some((path) => used.has(path))) return false;
    const isSo = paths.every((path) => unused.has(path)) || (yield* isUnused(paths));
    if (isSo || paths.length === 1) for (const path of paths) (isSo ? unused : used).add(path);
    return isSo;
  }
  function* bisect(paths: readonly FieldPath[]): Probing<void> {
    if (!(yield* areUnused(paths.slice(0, 1))) && !(yield* areUnused(paths.slice(-1)))) return;
    const middle = paths.length >> 1;
    for (const half of [paths.slice(0, middle), paths.slice(middle)])
      if (!(yield* areUnused(half))) yield* bisect(half);
  }
  const kinds = group.length > tagsMax ? kindsOf(fields, group) : group.map((path) => [path]);
  for (const kind of kinds) if (!kind.some((path) => used.has(path))) yield* bisect(kind);
  yield* bisect(group);
  return [...unused];
}

/** Yields the subsets of `group` that agree in a tag, a field's type or a name, in any object on the way to their field. */
function* kindsOf(fields: Fields, group: readonly FieldPath[]): Generator<FieldPath[]> {
  for (const depth of group[0]!.keys()) {
    const holders = group.map((path) => Object(partAt(fields, path.slice(0, depth))));
    const distinct = new Set(holders);
    const names = new Set(distinct.size === 1 ? [] : [...distinct].flatMap(Object.keys));
    const traits = [...names].slice(0, 2 * tagsMax).map((name) => holders.map((holder) => holder[name]));
    for (const values of [group.map((path) => path[depth]), ...traits]) {
      const isTag = new Set(values).size <= tagsMax;
      yield* Map.groupBy(group, (_, at) => (isTag ? values[at] : typeof values[at])).values();
    }
  }
}
