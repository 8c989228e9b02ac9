import { types } from 'node:util';
import { maxCallResultBytes as maxResultBytes } from '@sendonce/consumer-dedup/internal';
import { fieldOf } from '@sendonce/foundation';
import { inheritedMembersOf, refuseLossy } from '../model/json.ts';
import { LostResultError } from './errors.ts';

/** A result up to this size is encoded in full, so that its error can say how much has to go. */
const maxMeasuredBytes = 2 * maxResultBytes;

type Replacer = (this: unknown, name: string, value: unknown) => unknown;

/** Returns a call's result as JSON, or `null` if the function returned nothing. */
export function encodeResult(name: string, result: unknown): string | null {
  // A fetch `Response` is refused, because JSON would lose its body.
  if (Object.prototype.toString.call(result) === '[object Response]')
    throw new LostResultError(name, 'it is a Response');
  let json: string | undefined;
  try {
    refuseLargeBuffer(result);
    json = JSON.stringify(result, withinLimit(withHiddenMembers()));
  } catch (cause) {
    throw new LostResultError(name, cause instanceof Error ? cause.message.split('\n')[0]! : 'toJSON threw', { cause });
  }
  if (json === undefined) return null;
  const bytes = Buffer.byteLength(json);
  if (bytes > maxResultBytes)
    throw new LostResultError(name, `its JSON has ${bytes} bytes, and the limit is ${maxResultBytes}`);
  return json;
}

export function decodeResult(json: string | null): unknown {
  return json === null ? undefined : JSON.parse(json);
}

/**
 * Wraps a replacer so that it throws as soon as the JSON is far above the limit. Writing all of a huge result would block the process
 * for seconds, and take many times its memory. The count never exceeds the true size, so no result that fits is refused.
 */
function withinLimit(replacer: Replacer): Replacer {
  let leastBytes = 0;
  return function (name, given) {
    if (Array.isArray(given) || types.isTypedArray(given)) refuseAboveLimit(given.length);
    const value = replacer.call(this, name, given);
    const isOmitted = value === undefined || typeof value === 'function' || typeof value === 'symbol';
    if (Array.isArray(this)) leastBytes++;
    else if (!isOmitted) leastBytes += name.length;
    if (typeof value === 'string') leastBytes += value.length;
    refuseAboveLimit(leastBytes);
    // The members are read through their descriptors, so that no getter runs twice.
    if (typeof value === 'object' && value !== null)
      for (const member of Object.keys(value)) refuseLargeBuffer(Object.getOwnPropertyDescriptor(value, member)?.value);
    return value;
  };
}

/** A buffer is checked in advance, since its `toJSON` copies every byte into an array before a replacer sees it. */
function refuseLargeBuffer(value: unknown): void {
  if (Buffer.isBuffer(value)) refuseAboveLimit(value.length);
}

function refuseAboveLimit(leastBytes: number): void {
  if (leastBytes > maxMeasuredBytes)
    throw new RangeError(`its JSON has at least ${leastBytes} bytes, and the limit is ${maxResultBytes}`);
}

/**
 * Returns a replacer that adds the members that `JSON.stringify` leaves out although the value's type has them: getters, an error's message
 * and cause, and scalars that are not enumerable.
 */
function withHiddenMembers(): Replacer {
  // An object with hidden members is replaced by a copy that has them. The copy is reused if the object occurs again, since
  // `JSON.stringify` recognises a cycle by identity.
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

/**
 * Returns the names of the members to add to a value's JSON. Unless the value is an error, non-enumerable members that hold objects are
 * left out, because an SDK may hide its raw response, with the credentials, in such a member.
 */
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
