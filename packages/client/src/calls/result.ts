import { types } from 'node:util';
import { inheritedMembersOf, refuseLossy } from '../model/json.ts';
import { unusableResult } from './errors.ts';
import { fieldOf } from './provider-errors.ts';

const maxResultBytes = 65_536;

/** A call's result as JSON; `null` for none. */
export function encodeResult(name: string, result: unknown): string | null {
  // Its body would be lost.
  if (Object.prototype.toString.call(result) === '[object Response]') throw unusableResult(name, 'it is a Response');
  let json: string | undefined;
  try {
    json = JSON.stringify(result, withHiddenMembers());
  } catch (cause) {
    throw unusableResult(name, cause instanceof Error ? cause.message.split('\n')[0]! : 'toJSON threw', { cause });
  }
  if (json === undefined) return null;
  const bytes = Buffer.byteLength(json);
  if (bytes > maxResultBytes)
    throw unusableResult(name, `its JSON has ${bytes} bytes, and the limit is ${maxResultBytes}`);
  return json;
}

export function decodeResult(json: string | null): unknown {
  return json === null ? undefined : JSON.parse(json);
}

/** A replacer that adds what a value's type has and JSON leaves out: getters, an error's message and cause, and hidden scalars. */
function withHiddenMembers(): (this: unknown, name: string, value: unknown) => unknown {
  // One copy of each, so that JSON still recognises a cycle.
  let copies: Map<object, object> | undefined;
  return function (name, given) {
    const value: unknown = refuseLossy.call(this, name, given);
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
    const hidden = hiddenMembersOf(value);
    if (hidden.length === 0 || types.isStringObject(value)) return value;
    copies ??= new Map();
    if (!copies.has(value))
      copies.set(value, { ...value, ...Object.fromEntries(hidden.map((each) => [each, fieldOf(value, each)])) });
    return copies.get(value);
  };
}

/** An SDK hides its raw response, with the credentials, in a member that is not enumerable. Such objects stay out. */
function hiddenMembersOf(value: object): string[] {
  const isError = Object.prototype.toString.call(value) === '[object Error]';
  const names = Object.getOwnPropertyNames(value).filter(
    (name) =>
      !Object.prototype.propertyIsEnumerable.call(value, name) &&
      (isError ? name !== 'stack' : typeof fieldOf(value, name) !== 'object'),
  );
  if (isError) names.push('name', 'message');
  return names.concat(inheritedMembersOf(value));
}
