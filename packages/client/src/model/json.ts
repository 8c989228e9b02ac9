import { ConfigError } from '@sendonce/kafka-protocol/common';

/**
 * An event's value as JSON; `null` for `undefined` or a function.
 * @throws {ConfigError} if JSON would lose part of it.
 */
export function jsonOf(value: unknown, replacer = refuseLossy): string | null {
  try {
    return JSON.stringify(value, replacer) ?? null;
  } catch (cause) {
    const problem = cause instanceof Error ? cause.message.split('\n')[0] : 'toJSON threw';
    throw new ConfigError(
      `The event's value cannot be sent as JSON: ${problem}. Convert it, or pass text or bytes. Nothing was published.`,
      ['value'],
      { cause },
    );
  }
}

/**
 * What a reader parses from an event's JSON.
 * @throws {ConfigError} if that loses part of it.
 */
export function jsonCopyOf(value: unknown): unknown {
  return JSON.parse(jsonOf(value, refuseRounded) ?? 'null');
}

/** A replacer. JSON.stringify would silently write these values as `{}` or `null`. */
export function refuseLossy(this: unknown, name: string, value: unknown): unknown {
  // The `toJSON` of an invalid date, also a date library's, has already turned it into `null`.
  if (value === null && Number.isNaN(Object(this)[name]?.valueOf?.())) refuse(name, 'is an invalid date');
  const kind = lossyKindOf(value);
  return kind === undefined ? value : refuse(name, `is ${kind}, which JSON cannot hold`);
}

/** `JSON.rawJSON` is the standard way to write a bigint. */
function refuseRounded(this: unknown, name: string, value: unknown): unknown {
  const raw = typeof value === 'object' && (value as { readonly rawJSON?: string } | null)?.rawJSON;
  const isRaw = typeof raw === 'string' && Object.getPrototypeOf(value) === null;
  if (isRaw && /^-?[\d.]{16}/.test(raw) && String(Number(raw)) !== raw)
    refuse(name, 'has more digits than a number holds');
  return refuseLossy.call(this, name, value);
}

function refuse(name: string, problem: string): never {
  throw new TypeError(`${name === '' ? 'it' : JSON.stringify(name)} ${problem}`);
}

/** The members that JSON leaves out because they are a prototype's: getters, and defaults. */
export function inheritedMembersOf(value: object): string[] {
  const names: string[] = [];
  // Up to Object.prototype, of whichever realm.
  for (
    let at = Object.getPrototypeOf(value);
    at !== null && Object.getPrototypeOf(at) !== null;
    at = Object.getPrototypeOf(at)
  ) {
    for (const [name, member] of Object.entries(Object.getOwnPropertyDescriptors(at)))
      if (member.get || (member.enumerable && typeof member.value !== 'function')) names.push(name);
  }
  return names;
}

function lossyKindOf(value: unknown): string | undefined {
  if (typeof value === 'string') return undefined;
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : String(value);
  // An ORM's query that was not awaited is no native promise.
  if (typeof (value as Partial<PromiseLike<unknown>> | null)?.then === 'function') return 'Promise';
  return /^\[object (Map|Set|ArrayBuffer|BigInt)\]$/.exec(Object.prototype.toString.call(value))?.[1];
}
