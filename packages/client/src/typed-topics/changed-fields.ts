/** Compares a schema's input with its output, to find the few fields that need a probe. */
import type { FieldPath } from '@sendonce/foundation';
import { isPlainObject } from '@sendonce/foundation/option-reader';
import { type Fields, isFields } from './event-fields.ts';
import { type Output, partIn } from './parts.ts';

/**
 * Returns the fields that the schema may have stripped, grouped by level from the top. A field is not among them if the output has its
 * value, or a part of it, at the same path.
 */
export function doubtfulFields(input: Fields, { root }: Output): FieldPath[][] {
  const levels: FieldPath[][] = [];
  const path: (string | number)[] = [];
  const visit = (value: unknown, part: unknown, level: number): boolean => {
    const isList = Array.isArray(value);
    if (!isList && !isPlainObject(value)) return isInOutput(value, part);
    if (level === levels.length) levels.push([]);
    const names = isList ? null : Object.keys(value);
    let isFound = false;
    (isList ? value : Object.values(value)).forEach((each, index) => {
      const name = names === null ? index : names[index]!;
      path.push(name);
      if (visit(each, partIn(part, name, index), isList ? level : level + 1)) isFound = true;
      else if (!isList) levels[level]!.push([...path]);
      path.pop();
    });
    return isFound;
  };
  visit(input, root, 0);
  return levels.filter((level) => level.length > 0);
}

function isInOutput(value: unknown, part: unknown): boolean {
  if (typeof value !== 'object' || value === null) return part === value;
  if (value instanceof Uint8Array) return value.some((byte, index) => partIn(part, index) === byte);
  return Object.entries(value).some(([name, each], index) => isInOutput(each, partIn(part, name, index)));
}

/** Returns the paths of the fields that the schema's output has and its input lacks. */
export function addedFields(input: unknown, output: unknown, path: FieldPath, added: FieldPath[] = []): FieldPath[] {
  if (Array.isArray(input) && Array.isArray(output))
    for (const [index, each] of input.entries()) addedFields(each, output[index], [...path, index], added);
  if (!isPlainObject(input) || !isFields(output)) return added;
  // A schema that renames user_id to userId may accept both names, so userId would look like a default. An output field is therefore
  // skipped if its name differs from that of a vanished input field only in case, `_` or `-`.
  const folded = (name: string): string => name.replace(/[_-]/g, '').toLowerCase();
  let renamed: Set<string> | undefined;
  for (const name of Object.keys(output)) {
    const value = output[name];
    if (!Object.hasOwn(input, name)) {
      renamed ??= new Set(Object.keys(input).flatMap((each) => (each in output ? [] : folded(each))));
      if (value !== undefined && !renamed.has(folded(name))) added.push([...path, name]);
    } else if (typeof value === 'object') addedFields(input[name], value, [...path, name], added);
  }
  return added;
}

/** Returns `input` with only the fields whose names also occur at the same place in `output`. What loses no field is not copied. */
export function shared(input: unknown, output: unknown): unknown {
  if (Array.isArray(input) && Array.isArray(output)) {
    const items = input.map((each, index) => shared(each, output[index]));
    return items.every((each, index) => each === input[index]) ? input : items;
  }
  if (!isPlainObject(input) || !isPlainObject(output)) return input;
  let kept = input;
  for (const name of Object.keys(input)) {
    const isShared = Object.hasOwn(output, name);
    const given = input[name];
    const value = isShared && typeof given === 'object' ? shared(given, output[name]) : given;
    if (isShared && value === given) continue;
    if (kept === input) kept = { ...input };
    if (isShared) kept[name] = value;
    else delete kept[name];
  }
  return kept;
}
