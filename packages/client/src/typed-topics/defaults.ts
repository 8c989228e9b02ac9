/** Finds a schema's defaults. A field that only the output has is a default if the schema takes it as input, and returns it unchanged. */
import { type FieldPath, type Probing, pathId } from '@sendonce/foundation';
import type { Fields } from './event-fields.ts';
import { byHolder, byName, likeFields, watched, withValues } from './field-paths.ts';
import { type Accepted, differences, matches, partAt } from './outputs.ts';
import { type IsUnused, usedAmong, withNonsense } from './probes.ts';

/** Adds the defaults among `added` to the input. `defaultAt` returns an output field in the form in which it would be sent. */
export function* withDefaults(
  accepted: Accepted,
  added: readonly FieldPath[],
  defaultAt: (path: FieldPath) => unknown,
): Probing<Fields> {
  const { input, output } = accepted;
  const isUnused: IsUnused = function* (paths) {
    const read = new Set<FieldPath>();
    const result = yield watched(withNonsense(input, paths), paths, read);
    // An output may change by chance, but not because of a field that the schema has not read.
    return (result.issues === undefined && read.size === 0) || (yield* matches(accepted, result));
  };
  const declared = yield* usedAmong(input, added, isUnused);
  const defaults = new Set<FieldPath>();
  const groups = likeFields(declared);
  for (const paths of groups) {
    const result = yield withValues(input, paths, defaultAt);
    const rejected = new Set(Array.from(result.issues ?? [], ({ path }) => pathId(path)));
    const isReturned = (path: FieldPath): boolean =>
      result.issues
        ? !rejected.has(pathId(path))
        : differences(partAt(output, path), partAt(result.value, path)).length === 0;
    const returned = byName(paths).flatMap((each) => (each.every(isReturned) ? each : []));
    // The group is tried again without the fields that have proved to be no defaults. If none has, it may mix unrelated fields.
    if (returned.length < paths.length) groups.push(...likeFields(returned));
    else if (yield* matches(accepted, result)) for (const path of paths) defaults.add(path);
    else groups.push(...byHolder(paths));
  }
  return withValues(input, byName(declared.filter((path) => defaults.has(path))).flat(), defaultAt);
}
