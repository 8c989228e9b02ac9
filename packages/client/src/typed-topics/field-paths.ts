import { type FieldPath, holderOf } from '@sendonce/foundation';
import type { Fields } from './event-fields.ts';

type Holder = Record<string | number, unknown>;

export function valueAt(root: object, path: FieldPath): unknown {
  return holderOf(root, path)[path.at(-1)!];
}

export function hasField(root: object, path: FieldPath): boolean {
  let holder = root as Holder;
  for (const name of path) {
    if (!Object.hasOwn(holder, name)) return false;
    holder = holder[name] as Holder;
  }
  return true;
}

/**
 * Returns a copy of `fields` in which `edit` has changed the field at each path. Only the objects on the way to those fields are copied,
 * and the rest is shared with `fields`.
 */
export function edited(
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

export function withValues(fields: Fields, paths: readonly FieldPath[], values: readonly unknown[]): Fields {
  return edited(fields, paths, (holder, name, index) => {
    holder[name] = values[index];
  });
}

/** Groups the paths that differ only in array indexes, such as `items.0.id` and `items.1.id`. */
export function byName(paths: readonly FieldPath[]): FieldPath[][] {
  return paths.length === 1 ? [[...paths]] : [...Map.groupBy(paths, nameOf).values()];
}

/** Identifies a field regardless of array indexes. */
export function nameOf(path: FieldPath): string {
  let id = '';
  for (const name of path) if (typeof name === 'string') id += `${name.length}:${name}`;
  return id;
}
