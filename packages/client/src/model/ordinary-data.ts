/**
 * *Ordinary data* is what no replacer of ours would change or refuse: text, booleans, `null`, numbers in the range of safe integers, valid
 * dates, and lists and objects of those. Nearly every event has nothing else, and a replacer makes `JSON.stringify` seven times as slow.
 *
 * The value is copied, and not only tested, so that a getter cannot give the test one value and `JSON.stringify` another.
 */
import { isProxy } from 'node:util/types';
import { isOwn, setField } from './own-fields.ts';

export const needsReplacer: unique symbol = Symbol('needs a replacer');

/** A deeper value may be circular, which `JSON.stringify` reports. */
const depthMax = 64;
const dateToJson = Date.prototype.toJSON;

/** Returns what parsing the value's JSON would give, if it is ordinary data, and otherwise {@link needsReplacer}. */
export function ordinaryCopyOf(value: unknown, depth = 0): unknown {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value;
  // Adding 0 turns -0 into 0, as JSON does.
  if (typeof value === 'number') return Math.abs(value) <= Number.MAX_SAFE_INTEGER ? value + 0 : needsReplacer;
  // A proxy may list integer names in an order that its copy would not keep.
  if (typeof value !== 'object' || depth > depthMax || isProxy(value)) return needsReplacer;
  const { toJSON, then, rawJSON } = value as Record<string, unknown>;
  if (toJSON === dateToJson) return ordinaryCopyOf((value as Date).toJSON() ?? undefined, depthMax + 1);
  if (toJSON !== undefined || typeof then === 'function' || rawJSON !== undefined) return needsReplacer;
  if (Array.isArray(value)) return copyOfItems(value, depth + 1);
  const isRecord = Object.prototype.toString.call(value) === '[object Object]';
  return isRecord ? copyOfFields(value as Record<string, unknown>, depth + 1) : needsReplacer;
}

function copyOfItems(items: readonly unknown[], depth: number): unknown {
  const copy: unknown[] = [];
  for (let index = 0; index < items.length; index++) {
    const item = ordinaryCopyOf(items[index], depth);
    if (item === needsReplacer) return item;
    copy.push(item);
  }
  return copy;
}

function copyOfFields(fields: Readonly<Record<string, unknown>>, depth: number): unknown {
  const copy: Record<string, unknown> = {};
  for (const name in fields) {
    const given = isOwn(fields, name) ? fields[name] : undefined;
    if (given === undefined) continue;
    const field = ordinaryCopyOf(given, depth);
    if (field === needsReplacer) return field;
    setField(copy, name, field);
  }
  return copy;
}
