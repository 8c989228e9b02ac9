import { ConfigError } from '@sendonce/kafka-protocol/common';

/**
 * An event's value as JSON; `null` for `undefined` or a function.
 * @throws {ConfigError} if JSON would lose part of it.
 */
export function jsonOf(value: unknown): string | null {
  try {
    return JSON.stringify(value, refuseInEvent) ?? null;
  } catch (cause) {
    const problem = cause instanceof Error ? cause.message.split('\n')[0] : 'toJSON threw';
    throw new ConfigError(
      `The event's value cannot be sent as JSON: ${problem}. Convert it, or pass text or bytes. Nothing was published.`,
      ['value'],
      { cause },
    );
  }
}

/** The `toJSON` of an invalid date, also a date library's, has already turned it into `null`. */
function refuseInEvent(this: Record<string, unknown>, name: string, value: unknown): unknown {
  if (value === null && Number.isNaN(this[name]?.valueOf?.()))
    throw new TypeError(`${name === '' ? 'it' : JSON.stringify(name)} is an invalid date`);
  return refuseLossy(name, value);
}

/** JSON.stringify would silently write these as `{}` or `null`. */
export function refuseLossy(name: string, value: unknown): unknown {
  const kind = lossyKindOf(value);
  if (kind === undefined) return value;
  throw new TypeError(`${name === '' ? 'it' : JSON.stringify(name)} is ${kind}, which JSON cannot hold`);
}

function lossyKindOf(value: unknown): string | undefined {
  if (typeof value === 'string') return undefined;
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : String(value);
  // An ORM's query that was not awaited is no native promise.
  if (typeof (value as Partial<PromiseLike<unknown>> | null)?.then === 'function') return 'Promise';
  return /^\[object (Map|Set|ArrayBuffer|BigInt)\]$/.exec(Object.prototype.toString.call(value))?.[1];
}
