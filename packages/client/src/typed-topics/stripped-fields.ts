/** Finds the fields that a schema strips, with the probes of `probes.ts`. */
import { type FieldPath, type Probing, walkParts } from '@sendonce/foundation';
import { isPlainObject } from '@sendonce/foundation/option-reader';
import { doubtfulFields } from './changed-fields.ts';
import type { Fields } from './event-fields.ts';
import { byName, except, likeFields, named, watched, without, withValues } from './field-paths.ts';
import { type Accepted, matches, partAt } from './outputs.ts';
import { type IsUnused, rejectsNonsense, unknownSiblingOf, unusedInGroup, usedAmong, withNonsense } from './probes.ts';
import type { Declaration } from './undeclared-fields.ts';

export interface Stripped {
  /** The fields that the schema does not even read. */
  readonly unread: readonly FieldPath[];
  /** The fields that it reads, although each can be left out. */
  readonly read: readonly FieldPath[];
}

/** The search goes from the outside in, since the fields inside a stripped object need no probe. */
export function* strippedFields(accepted: Accepted, { invalid }: Declaration): Probing<Stripped> {
  const { input, output } = accepted;
  const stripped = { unread: [] as FieldPath[], read: [] as FieldPath[] };
  const isUnused: IsUnused = function* (paths, result) {
    // `z.coerce.boolean()` may give nonsense the real value's output, so the fields are also left out.
    const takesNonsense = yield* matches(accepted, result ?? (yield withNonsense(input, paths)));
    if (!takesNonsense) return false;
    if (yield* matches(accepted, yield without(input, paths))) return true;
    // A strict member of a union reads an undeclared field in order to reject it, as it would under any name.
    const [siblings, read] = [paths.map(unknownSiblingOf), new Set<FieldPath>()];
    if (likeFields(paths).length > 1) return false;
    return (yield* matches(accepted, yield watched(renamed(input, paths), siblings, read))) && read.size > 0;
  };
  for (let level = doubtfulFields(accepted); level.length > 0;) {
    const reads = new Set<FieldPath>();
    const { value, issues } = yield watched(input, level, reads);
    // A field that the schema passes on is read by this walk.
    walkParts(value, () => {});
    const read = level.filter((path) => issues !== undefined || reads.has(path));
    const used = yield* usedAmong(input, read, isUnused);
    const unused = except(read, used);
    const [hidden] = read.length > 0 && mayHideFields(output) ? yield* untypedAmong(accepted, unused, used) : [];
    if (hidden !== undefined)
      throw invalid(
        `its schema's output does not show whether the field ${named(hidden)} is stripped. Leave the field out, or give it a type in the schema`,
      );
    const late = yield* strippedLate(accepted, used);
    stripped.unread = stripped.unread.concat(except(level, read));
    stripped.read = stripped.read.concat(unused, late);
    level = doubtfulFields(accepted, except(used, late));
  }
  return stripped;
}

/**
 * Removes as many stripped fields as can go together. Some can only go one at a time, as for `lines.some((line) => line.gift)`, and
 * consumers need those.
 */
export function* withoutNeedless(accepted: Accepted, { unread, read }: Stripped): Probing<Fields> {
  let fields = without(accepted.input, unread);
  for (const paths of byName(read)) {
    const rest = without(fields, paths);
    // A field that does its job under an invented name too is undeclared. It may be a secret, so the event is rather refused.
    if ((yield* matches(accepted, yield rest)) || (yield* matches(accepted, yield renamed(fields, paths))))
      fields = rest;
  }
  return fields;
}

/** Moves the values of these fields to a name that no schema declares. */
function renamed(fields: Fields, paths: readonly FieldPath[]): Fields {
  const values = new Map(paths.map((path) => [unknownSiblingOf(path), partAt(fields, path)]));
  return withValues(without(fields, paths), [...values.keys()], (path) => values.get(path));
}

/**
 * Returns the fields that only seem to be used. A schema such as `z.json().pipe(z.object(…))` checks every field before it strips the
 * unknown ones. It rejects nonsense under any name, and a stripped field's value can move to an invented name without changing the output.
 */
function* strippedLate(accepted: Accepted, used: readonly FieldPath[]): Probing<FieldPath[]> {
  const { input } = accepted;
  const checksAnyName = (paths: readonly FieldPath[]) => rejectsNonsense(input, paths.map(unknownSiblingOf));
  const isUnused: IsUnused = function* (paths) {
    return (yield* matches(accepted, yield renamed(input, paths))) && (yield* checksAnyName(paths));
  };
  let late: FieldPath[] = [];
  for (const group of (yield* checksAnyName(used)) ? likeFields(used) : []) {
    const unused = yield* unusedInGroup(input, group, isUnused);
    // If other items need the field, a value such as 0 or false is kept: a declared field may give the same output without it.
    late = late.concat(unused.filter((path) => unused.length === group.length || partAt(input, path)));
  }
  return late;
}

/** Whether an object in the output may have private fields. An input field could be stored there, where no comparison shows it. */
function mayHideFields(output: object): boolean {
  let mayHide = false;
  walkParts(output, (part) => {
    if (Object(part) !== part || isPlainObject(part) || Symbol.iterator in Object(part)) return;
    mayHide ||= Object.keys(part!).length === 0 || String(part!.constructor).includes('this.#');
  });
  return mayHide;
}

/** Returns fields that the schema reads without checking them. Of the used ones only objects count, whose own fields would seem stripped. */
function* untypedAmong(accepted: Accepted, unused: FieldPath[], used: FieldPath[]): Probing<FieldPath[]> {
  const { input } = accepted;
  for (const group of likeFields(used.filter((path) => typeof (partAt(input, path) ?? 0) === 'object')))
    if (yield* matches(accepted, yield withNonsense(input, group))) return group;
  return unused;
}
