// See rule C15 (conflicting or unknown options are refused).
/** Option validation shared by all packages, so that invalid options are reported consistently. */

import { ConfigError } from '../errors/errors.ts';
import type { CompressionCodec } from '../formats/compression-codec.ts';
import { checkProtocolStrings } from '../formats/protocol-string.ts';
import { type AnyLogger, isLogger } from '../log/logger.ts';
import { longestTimerMs, platformRuntime, type Runtime } from '../runtime/runtime.ts';
import { flagFromText, listFromText, numberFromText, numberTextProblem, pemFromText, unquoted } from './option-text.ts';
import { adviceForUnknown } from './unknown-option.ts';

export { type FileLine, isMisdecoded, unreadableLineError } from './unreadable-line.ts';
export { variableIn } from './variables.ts';

export { adviceForUnknown, flagFromText, listFromText, longestTimerMs, numberFromText, unquoted };

/** Validates one option, which may be `undefined`, and returns its value. Throws a ConfigError that names the field. */
export type FieldReader<T> = (given: unknown, field: string) => T;

/** Options with all defaults applied. */
export type Resolved<T> = { readonly [K in keyof T]-?: Exclude<T[K], undefined> };

export type FieldReaders<T> = { readonly [K in keyof T]-?: FieldReader<T[K]> };

/**
 * Reads the options of `what` field by field. One that is absent or `undefined` takes its default.
 * @throws {ConfigError} on a wrong type or value, and on an unknown field.
 */
export function readOptions<T>(what: string, given: unknown, readers: FieldReaders<T>): T {
  checkFields(what, given, Object.keys(readers));
  const fields = given as Partial<Record<string, unknown>>;
  const values = Object.entries<FieldReader<unknown>>(readers).map(([field, read]) => [
    field,
    read(fields[field], field),
  ]);
  return Object.fromEntries(values) as T;
}

/** @throws {ConfigError} if the options are not a plain object, or have an unknown field (usually a typo). */
export function checkFields(what: string, given: unknown, known: readonly string[]): void {
  // A list or a Map holds its entries elsewhere: it would be taken for an object without any.
  if (typeof given !== 'object' || given === null || Symbol.iterator in given) {
    // Not the text itself: it may be an address with a password in it.
    const shown = typeof given === 'string' ? 'a string' : describe(given);
    throw new ConfigError(`The options of ${what} must be a plain object, not ${shown}.`, ['options']);
  }
  for (const field in given) {
    if (known.includes(field)) continue;
    throw new ConfigError(`${what} has no option "${field}". ${adviceForUnknown(field, known)}`, [field]);
  }
}

/** A Map, say, holds its entries elsewhere: it would be taken for an object without any. */
export function isPlainObject(given: unknown): given is Record<string, unknown> {
  if (typeof given !== 'object' || given === null) return false;
  const prototype: unknown = Object.getPrototypeOf(given);
  return prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null;
}

export function fail(field: string, expected: string, given: unknown): never {
  throw new ConfigError(`${field} must be ${expected}, not ${describe(given)}.`, [field]);
}

/** For options that are not strings themselves, but may be given as one. */
function failText(field: string, expected: string, given: unknown, problem = ''): never {
  const isEmpty = typeof given === 'string' && unquoted(given) === '';
  const advice = isEmpty ? ' It is empty: give it a value, or pass undefined for the default.' : problem;
  throw new ConfigError(`${field} must be ${expected}, not ${describe(given)}.${advice}`, [field]);
}

/** Reads a number, or a string that holds one. */
function numeric(
  byDefault: number | undefined,
  expected: string,
  isAllowed: (value: number) => boolean,
): FieldReader<number> {
  return (given = byDefault, field) => {
    const value = numberFromText(given);
    if (typeof value === 'number' && isAllowed(value)) return value;
    return failText(field, expected, given, numberTextProblem(value));
  };
}

interface NumberBounds {
  readonly min?: number | undefined;
  readonly max?: number | undefined;
}

/** With `byDefault` undefined, the option is required. */
export function wholeNumber(
  byDefault: number | undefined,
  { min = 0, max = Number.MAX_SAFE_INTEGER }: NumberBounds = {},
): FieldReader<number> {
  return numeric(
    byDefault,
    `a whole number from ${min} to ${max}`,
    (value) => Number.isSafeInteger(value) && value >= min && value <= max,
  );
}

/** A whole number, or Infinity for no limit. */
export function limit(byDefault: number, { min = 0 }: NumberBounds = {}): FieldReader<number> {
  return numeric(
    byDefault,
    `a whole number from ${min}, or Infinity`,
    (value) => value === Number.POSITIVE_INFINITY || (Number.isSafeInteger(value) && value >= min),
  );
}

export function number(
  byDefault: number,
  { min = 0, max = Number.MAX_SAFE_INTEGER }: NumberBounds = {},
): FieldReader<number> {
  return numeric(byDefault, `a number from ${min} to ${max}`, (value) => value >= min && value <= max);
}

/** An array whose items `readItem` validates. The error names the first invalid one. */
export function arrayOf<T>(
  what: string,
  readItem: FieldReader<T>,
  { min = 0 }: { readonly min?: number | undefined } = {},
): FieldReader<T[]> {
  return (given, field) => {
    if (!Array.isArray(given) || given.length < min) {
      return fail(field, `an array of ${what}${min > 0 ? `, ${min} or more` : ''}`, given);
    }
    return Array.from(given, (item: unknown, index) => readItem(item, `${field}[${index}]`));
  };
}

/** As {@link arrayOf}, for names that contain no comma or white space: the list, or any item of it, may be a comma-separated string. */
export function listOf<T>(
  what: string,
  readItem: FieldReader<T>,
  bounds?: { readonly min?: number | undefined },
): FieldReader<T[]> {
  const split = (item: unknown): unknown[] => (typeof item === 'string' ? listFromText(item) : [item]);
  return (given, field) => {
    const items = Array.isArray(given) || typeof given === 'string' ? [given].flat().flatMap(split) : given;
    return arrayOf(what, readItem, bounds)(items, field);
  };
}

export function optional<T>(read: FieldReader<T>): FieldReader<T | undefined> {
  return (given, field) => (given === undefined ? undefined : read(given, field));
}

export function withDefault<T>(byDefault: T, read: FieldReader<T>): FieldReader<T> {
  return (given, field) => (given === undefined ? byDefault : read(given, field));
}

/** One of `choices`, in any letter case. */
export function oneOf<const T extends string>(choices: readonly T[], byDefault: T): FieldReader<T> {
  return (given = byDefault, field) => {
    const name = typeof given === 'string' ? unquoted(given).toLowerCase() : undefined;
    const choice = choices.find((each) => each === given) ?? choices.find((each) => each.toLowerCase() === name);
    return choice ?? failText(field, `one of ${choices.map((each) => `"${each}"`).join(', ')}`, given);
  };
}

/** A boolean, or `'true'`, `'false'`, `'1'` or `'0'` in any letter case. */
export const flag: FieldReader<boolean> = (given, field) => {
  const value = flagFromText(given);
  return typeof value === 'boolean' ? value : failText(field, 'true or false', given);
};

export const text: FieldReader<string> = (given, field) =>
  typeof given === 'string' && given !== '' ? given : fail(field, 'a string that is not empty', given);

/** A name or ID that is sent to Kafka. */
export const protocolText: FieldReader<string> = (given, field) => {
  checkProtocolStrings({ [field]: given });
  return text(given, field);
};

interface DurationBounds {
  readonly minMs?: number | undefined;
  readonly maxMs?: number | undefined;
}

export function duration(
  byDefault?: number,
  { minMs = 0, maxMs = Number.MAX_VALUE }: DurationBounds = {},
): FieldReader<number> {
  const range = maxMs >= Number.MAX_VALUE ? `${minMs} or more` : `from ${minMs} to ${maxMs}`;
  return numeric(byDefault, `milliseconds, ${range}`, (value) => value >= minMs && value <= maxMs);
}

/** An object from another library, recognised by its methods. */
export function withMethods<T>(...methods: readonly (keyof T & string)[]): FieldReader<T> {
  return (given, field) => {
    const missing = methods.filter(
      (method) => typeof (given as Partial<T> | null | undefined)?.[method] !== 'function',
    );
    if (missing.length === 0) return given as T;
    return fail(field, `an object with ${methods.join(', ')} (missing: ${missing.join(', ')})`, given);
  };
}

export const logger: FieldReader<AnyLogger | undefined> = optional((given, field) =>
  isLogger(given) ? given : fail(field, 'an object with info (or log) and warn, or a function', given),
);

/** A function. `what` describes its arguments and result in the error message. */
export function callback<T>(what: string): FieldReader<T> {
  return (given, field) => (typeof given === 'function' ? (given as T) : fail(field, `a function ${what}`, given));
}

export const runtime: FieldReader<Runtime> = withDefault(
  platformRuntime,
  withMethods('monotonicMs', 'wallClockMs', 'schedule', 'cancel', 'endOfTurn', 'random'),
);

/** Brokers refuse or misread a batch whose codec has another id. */
export const codec: FieldReader<CompressionCodec> = (given, field) => {
  const read = withMethods<CompressionCodec>('compress', 'decompress')(given, field);
  if (![1, 2, 3, 4].includes(read.id)) fail(`${field}.id`, '1 (gzip), 2 (snappy), 3 (lz4) or 4 (zstd)', read.id);
  text(read.name, `${field}.name`);
  return read;
};

const tlsFieldsFromText: Readonly<Record<string, (given: unknown) => unknown>> = {
  ca: readPem,
  cert: readPem,
  key: readPem,
  crl: readPem,
  rejectUnauthorized: flagFromText,
  requestCert: flagFromText,
};

/**
 * Options of `node:tls` with one-line PEM and flags given as strings converted. If there are none it returns the same object, which an
 * application may update when it rotates certificates.
 */
export function tlsFromText<T extends object>(given: T): T {
  const changes = Object.entries(given).flatMap(([field, value]: [string, unknown]) => {
    const converted = Object.hasOwn(tlsFieldsFromText, field) ? tlsFieldsFromText[field]?.(value) : value;
    return converted === value ? [] : [[field, converted] as const];
  });
  return changes.length === 0 ? given : { ...given, ...Object.fromEntries(changes) };
}

function readPem(given: unknown): unknown {
  if (Array.isArray(given)) {
    const items = given.map(readPem);
    return items.every((item, index) => item === given[index]) ? given : items;
  }
  if (isPlainObject(given)) {
    const pem = readPem(given.pem);
    return pem === given.pem ? given : { ...given, pem };
  }
  const text = given instanceof Uint8Array ? new TextDecoder().decode(given) : given;
  const pem = typeof text === 'string' ? pemFromText(text) : text;
  return pem === text ? given : pem;
}

/** Describes a value for an error message. */
export function describe(given: unknown): string {
  if (typeof given === 'string') return JSON.stringify(given);
  if (Array.isArray(given)) return given.length === 0 ? 'an empty array' : 'an array';
  if (typeof given === 'object' && given !== null) {
    return isPlainObject(given) ? 'an object' : `an object (${given.constructor?.name})`;
  }
  return typeof given === 'bigint' ? `${given}n` : typeof given === 'function' ? 'a function' : String(given);
}
