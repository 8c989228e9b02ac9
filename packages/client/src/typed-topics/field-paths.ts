import { type FieldPath, watchField } from '@sendonce/foundation';
import { copyOf, type Fields } from './event-fields.ts';

type Holder = Record<string | number, unknown>;

/**
 * Returns a copy of `fields` in which `edit` has changed the field at each path. Only the objects on the way to those fields are copied,
 * and the rest is shared with `fields`.
 */
function edited(
  fields: Fields,
  paths: readonly FieldPath[],
  edit: (holder: Holder, name: string | number, index: number) => void,
): Fields {
  const root: Holder = { ...fields };
  for (const [index, path] of paths.entries()) {
    let original: Holder = fields;
    let holder = root;
    for (let depth = 0; depth < path.length - 1; depth++) {
      const name = path[depth]!;
      original = original[name] as Holder;
      if (holder[name] === original) holder[name] = Array.isArray(original) ? original.slice() : { ...original };
      holder = holder[name] as Holder;
    }
    edit(holder, path.at(-1)!, index);
  }
  return root;
}

export function without(fields: Fields, paths: readonly FieldPath[]): Fields {
  return paths.length === 0 ? fields : edited(fields, paths, (holder, name) => delete holder[name]);
}

export function withValues(fields: Fields, paths: readonly FieldPath[], valueAt: (path: FieldPath) => unknown): Fields {
  if (paths.length === 0) return fields;
  return edited(fields, paths, (holder, name, index) => {
    holder[name] = valueAt(paths[index]!);
  });
}

/**
 * Returns a copy of `fields` in which reading the field at one of `paths` adds that path to `read`. Inner paths must come first. A field
 * that `fields` lacks is not enumerable, so only a schema that asks for it by name reads it.
 */
export function watched(fields: Fields, paths: readonly FieldPath[], read: Set<FieldPath>): Fields {
  return edited(fields, paths, (holder, name, index) => {
    const isGiven = Object.hasOwn(holder, name);
    watchField(holder, name, isGiven ? copyOf(holder[name]) : undefined, () => read.add(paths[index]!));
    if (!isGiven) Object.defineProperty(holder, name, { enumerable: false });
  });
}

/** Groups the paths that differ only in array indexes, such as `items.0.id` and `items.1.id`. */
export function byName(paths: readonly FieldPath[]): FieldPath[][] {
  const nameOf = (path: FieldPath): string =>
    path.reduce<string>((id, name) => (typeof name === 'string' ? `${id}${name.length}:${name}` : id), '');
  return [...Map.groupBy(paths, nameOf).values()];
}

/**
 * Groups the same field of all items of a list or record, such as `lines.a.id` and `lines.b.id`, so that one probe can cover them. The
 * entries of a record form one group too. They are recognised by their number: over 32 names with digits, or over 256 names.
 */
export function likeFields(paths: readonly FieldPath[]): FieldPath[][] {
  const groupsBy = (nameOf: (name: string) => string): FieldPath[][] => [
    ...Map.groupBy(paths, (path) => `${path.length} ${nameOf(String(path.at(-1)))}`).values(),
  ];
  let groups = groupsBy((name) => name);
  if (groups.length > 32) groups = groupsBy((name) => (/\d/.test(name) ? '' : name));
  return groups.length > 256 ? groupsBy(() => '') : groups;
}

/** Splits like fields at the first name in which their paths differ. Returns nothing if there is none, or if over 32 names suggest a record. */
export function byHolder(paths: readonly FieldPath[]): FieldPath[][] {
  const splits = paths[0]!.map((_, at) => Map.groupBy(paths, (path) => Number.isInteger(path[at]) || path[at]));
  return [...(splits.find(({ size }) => size > 1 && size <= 32)?.values() ?? [])];
}

export function except(paths: readonly FieldPath[], others: Iterable<FieldPath>): FieldPath[] {
  return [...new Set(paths).difference(new Set(others))];
}

/** Names a field in a message. */
export function named(path: FieldPath): string {
  return JSON.stringify(path.join('.'));
}
