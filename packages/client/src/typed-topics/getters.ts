import { type FieldPath, holderOf, type Probing } from '@sendonce/kafka-protocol/common';
import { isPlainObject } from '@sendonce/kafka-protocol/option-reader';
import { inheritedMembersOf } from '../model/json.ts';
import { copyOf, type Fields, isFields } from './event-fields.ts';
import { byName, FieldProbe, outputFor, unknownSiblingOf } from './field-probe.ts';

/** The value that was passed to `event()`, and the function that copies it, or a part of it, for the schema. */
export interface Original {
  readonly value: unknown;
  copy(part: unknown): unknown;
}

/** How many levels of getters are followed. A getter may return an object whose own getters lead back to the first. */
const maxDepth = 4;

/**
 * Adds to `copied` the values of the original's inherited getters that the schema declares. Copying leaves getters out, so their values
 * would be lost or replaced by a default. Undeclared getters are not called, since a getter of an ORM's entity may query the database. A
 * strict schema is the exception: only a getter's real value shows whether such a schema declares it.
 */
export function* withGetters(copied: Fields, { value, copy }: Original, hasOwnType: boolean): Probing<Fields> {
  let fields = copied;
  let owners = ownersIn(value, copied, []).filter(([path]) => hasOwnType || path[0] !== 'type');
  for (let depth = 0; depth < maxDepth && owners.length > 0; depth++) {
    const ownerOf = new Map(owners);
    owners = [];
    for (const paths of byName([...ownerOf.keys()])) {
      const probe = new FieldProbe(fields, null);
      if (!(yield* probe.rejectsNonsense(paths))) continue;
      // A strict schema rejects the probe's nonsense value under any field name, so that rejection does not show that it declares the
      // getter. It then counts as declared only if the schema accepts the getter's real value.
      const isDeclared = !(yield* probe.rejectsNonsense(paths.map(unknownSiblingOf)));
      const candidate = copyOf(fields);
      let inner: Owner[];
      try {
        inner = paths.flatMap((path) => {
          const part = ownerOf.get(path)![path.at(-1)!];
          if (part === undefined) return [];
          holderOf(candidate, path)[path.at(-1)!] = copy(part);
          return ownersIn(part, holderOf(candidate, path)[path.at(-1)!], path);
        });
      } catch (error) {
        if (isDeclared) throw error;
        continue;
      }
      if ((yield* outputFor(candidate)) !== null) [fields, owners] = [candidate, owners.concat(inner)];
      // The schema rejects the value of a getter that it declares. Returning that value makes the caller refuse the event.
      else if (isDeclared) return candidate;
    }
  }
  return fields;
}

type Owner = [getter: FieldPath, owner: Fields];

/**
 * Finds the inherited members of `original`, at any depth, that `copied` lacks. Returns the path of each, with the object to read it from.
 * An object with `toJSON` is skipped, since it chooses its own fields.
 */
function ownersIn(original: unknown, copied: unknown, path: FieldPath): Owner[] {
  if (Array.isArray(original) && Array.isArray(copied))
    return copied.flatMap((each, index) => ownersIn(original[index], each, [...path, index]));
  if (!isPlainObject(copied) || !isFields(original) || 'toJSON' in original) return [];
  const missing = [...new Set(inheritedMembersOf(original))].filter((name) => !Object.hasOwn(copied, name));
  const objects = Object.keys(copied).filter((name) => typeof copied[name] === 'object');
  return missing
    .map((name): Owner => [[...path, name], original])
    .concat(objects.flatMap((name) => ownersIn(original[name], copied[name], [...path, name])));
}
