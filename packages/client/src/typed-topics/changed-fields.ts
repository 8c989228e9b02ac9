/** Compares a schema's input with its output, to find the few fields that need a probe. */
import type { FieldPath } from '@sendonce/foundation';
import { isPlainObject } from '@sendonce/foundation/option-reader';
import { isOwn } from '../model/own-fields.ts';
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
    if (!Array.isArray(value) && !isPlainObject(value)) return isInOutput(value, part);
    if (level === levels.length) levels.push([]);
    let isFound = false;
    let index = 0;
    if (Array.isArray(value)) {
      for (; index < value.length; index++)
        if (index in value && isFoundAt(index, value[index], partIn(part, index), level)) isFound = true;
      return isFound;
    }
    for (const name in value) {
      if (!isOwn(value, name)) continue;
      if (isFoundAt(name, value[name], partIn(part, name, index++), level + 1)) isFound = true;
      else levels[level]!.push([...path, name]);
    }
    return isFound;
  };
  const isFoundAt = (name: string | number, value: unknown, part: unknown, level: number): boolean => {
    if (typeof value !== 'object') return part === value;
    path.push(name);
    const isFound = visit(value, part, level);
    path.pop();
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
export function addedFields(input: unknown, output: unknown): FieldPath[] {
  const added: FieldPath[] = [];
  const path: (string | number)[] = [];
  const visit = (given: unknown, part: unknown): void => {
    if (Array.isArray(given) && Array.isArray(part))
      for (let index = 0; index < given.length; index++) visitAt(index, given[index], part[index]);
    if (!isPlainObject(given) || !isFields(part)) return;
    // A schema that renames user_id to userId may accept both names, so userId would look like a default. An output field is therefore
    // skipped if its name differs from that of a vanished input field only in case, `_` or `-`.
    let renamed: Set<string> | undefined;
    for (const name in part) {
      if (!isOwn(part, name)) continue;
      const value = part[name];
      if (isOwn(given, name)) {
        if (typeof value === 'object') visitAt(name, given[name], value);
        continue;
      }
      renamed ??= new Set(vanishedNames(given, part).map(folded));
      if (value !== undefined && (renamed.size === 0 || !renamed.has(folded(name)))) added.push([...path, name]);
    }
  };
  const visitAt = (name: string | number, given: unknown, part: unknown): void => {
    path.push(name);
    visit(given, part);
    path.pop();
  };
  visit(input, output);
  return added;
}

function vanishedNames(input: Fields, output: Fields): string[] {
  return Object.keys(input).filter((name) => !(name in output));
}

function folded(name: string): string {
  return name.replace(/[_-]/g, '').toLowerCase();
}

/** Returns `input` with only the fields whose names also occur at the same place in `output`. What loses no field is not copied. */
export function shared(input: unknown, output: unknown): unknown {
  if (Array.isArray(input) && Array.isArray(output)) {
    const items = input.map((each, index) => shared(each, output[index]));
    return items.every((each, index) => each === input[index]) ? input : items;
  }
  if (!isPlainObject(input) || !isPlainObject(output)) return input;
  let kept = input;
  for (const name in input) {
    if (!isOwn(input, name)) continue;
    const isShared = isOwn(output, name);
    const given = input[name];
    const value = isShared && typeof given === 'object' ? shared(given, output[name]) : given;
    if (isShared && value === given) continue;
    if (kept === input) kept = { ...input };
    if (isShared) kept[name] = value;
    else delete kept[name];
  }
  return kept;
}
