/** Kafka's config types; the index is the ID in a DescribeConfigs response. */
export const configTypes = ['unknown', 'boolean', 'string', 'int', 'short', 'long', 'double', 'list'] as const;

/** Config values by name, as text, the way Kafka stores them. */
export type Configs = ReadonlyMap<string, string>;

/** The type, default and valid values of a topic or broker config. */
export interface ConfigDefinition {
  readonly type: (typeof configTypes)[number];
  readonly default: string | null;
  /** Explains why a value of the right type is invalid; null if it is valid. */
  readonly check?: (value: string, name: string) => string | null;
}

export const int32Max = 0x7fffffff;
export const longMax = '9223372036854775807';

const invalid = (shown: string, name: string, reason: string): string =>
  `Invalid value ${shown} for configuration ${name}: ${reason}`;

const number =
  (type: 'int' | 'long' | 'double') =>
  (
    byDefault: number | string | null,
    min = Number.NEGATIVE_INFINITY,
    max = Number.POSITIVE_INFINITY,
  ): ConfigDefinition => ({
    type,
    default: byDefault === null ? null : String(byDefault),
    check: (value, name) => {
      if (Number(value) < min) return invalid(value, name, `Value must be at least ${min}`);
      return Number(value) > max ? invalid(value, name, `Value must be no more than ${max}`) : null;
    },
  });

export const int = number('int');
export const long = number('long');
export const double = number('double');

export const boolean = (byDefault: boolean): ConfigDefinition => ({ type: 'boolean', default: String(byDefault) });

export const itemsOf = (list: string): string[] =>
  list.trim() === '' ? [] : list.split(',').map((item) => item.trim());

/** One of the choices or, for a list, any number of them. */
export const choice = (type: 'string' | 'list', byDefault: string, choices: readonly string[]): ConfigDefinition => ({
  type,
  default: byDefault,
  check: (value, name) => {
    const unknown = (type === 'list' ? itemsOf(value) : [value]).find((item) => !choices.includes(item));
    return unknown === undefined ? null : invalid(unknown, name, `String must be one of: ${choices.join(', ')}`);
  },
});

/** Any value of the type that matches the pattern. */
export const matching = (
  { type, default: byDefault }: ConfigDefinition,
  pattern: RegExp,
  reason: (name: string) => string,
): ConfigDefinition => ({
  type,
  default: byDefault,
  check: (value, name) =>
    pattern.test(value)
      ? null
      : invalid(type === 'list' ? `[${itemsOf(value).join(', ')}]` : value, name, reason(name)),
});

/** A value as Kafka prints it after parsing; null if it is not of the type. */
export function canonical({ type }: ConfigDefinition, given: string): string | null {
  const value = given.trim();
  if (type === 'boolean') return /^(true|false)$/i.test(value) ? value.toLowerCase() : null;
  if (type === 'list') return itemsOf(value).join(',');
  if (type === 'double') {
    if (!/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(value)) return null;
    return String(Number(value)).replace(/^-?\d+$/, '$&.0');
  }
  if (type !== 'int' && type !== 'long') return value;
  if (!/^[+-]?\d+$/.test(value)) return null;
  const parsed = BigInt(value);
  return BigInt.asIntN(type === 'int' ? 32 : 64, parsed) === parsed ? String(parsed) : null;
}

/** Validates a value; returns Kafka's error message or null. */
export function findValueError(name: string, definition: ConfigDefinition, given: string): string | null {
  const value = canonical(definition, given);
  if (value !== null) return definition.check?.(value, name) ?? null;
  const { type } = definition;
  return invalid(
    given,
    name,
    type === 'boolean' ? 'Expected value to be either true or false' : `Not a number of type ${type.toUpperCase()}`,
  );
}
