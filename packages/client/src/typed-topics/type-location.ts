import type { SchemaResult } from '@sendonce/consumer';
import { fail } from '@sendonce/kafka-protocol/option-reader';
import { andThen, copyOf, type Fields, isFields, validateFields, withType } from './event-fields.ts';
import type { EventSchema } from './types.ts';

type Result = SchemaResult<object> | Promise<SchemaResult<object>>;

/** Where a topic's records say their event type: the option `type`. */
export interface TypeLocation {
  readonly header?: string;
  /** In the value. */
  readonly path?: readonly string[];
  /** The schema's input for a value. */
  inputOf(value: Fields): Fields;
  /** The value to send for a schema's input. */
  valueOf(type: string, input: Fields): Fields;
  validate(schema: EventSchema, type: string, input: Fields): Result;
  /** What a handler gets for a schema's output. */
  eventOf(schema: EventSchema, type: string, output: object): object | Promise<object>;
}

export const inTypeField: TypeLocation = {
  path: ['type'],
  inputOf: ({ type: _, ...fields }) => fields,
  valueOf: (type, input) => ({ type, ...input }),
  validate: validateFields,
  eventOf: (_, type, output) => withType(type, output),
};

const nowhere: TypeLocation = {
  inputOf: (value) => value,
  valueOf: (_, input) => input,
  validate: (schema, _, input) => schema['~standard'].validate(copyOf(input)),
  eventOf: (_, __, output) => output,
};

/** @throws {ConfigError} */
export function readTypeLocation(given: unknown, typeCount: number): TypeLocation {
  if (given === undefined) return inTypeField;
  if (given === false && typeCount === 1) return nowhere;
  const { header, jsonPointer }: Fields = isFields(given) && Object.keys(given).length === 1 ? given : {};
  if (typeof header === 'string' && header !== '') return { ...nowhere, header, eventOf: withTypeUnlessOwn };
  if (typeof jsonPointer !== 'string' || !/^\/([^~]|~[01])+$/.test(jsonPointer))
    fail('type', "{ header: 'name' }, { jsonPointer: '/path' }, or false if events has one entry", given);
  const [, ...tokens] = jsonPointer.split('/').map((token) => token.replaceAll('~1', '/').replaceAll('~0', '~'));
  return jsonPointer === '/type' ? inTypeField : atPath(tokens);
}

export function fieldAt(value: unknown, path: readonly string[]): unknown {
  return path.reduce((parent, name) => Object(parent)[name], value);
}

function atPath(path: readonly string[]): TypeLocation {
  return {
    ...nowhere,
    path,
    valueOf: (type, input) => withField(input, path, type),
    // A strict schema refuses the field unless it declares it.
    validate: (schema, type, input) =>
      andThen(nowhere.validate(schema, type, input), (whole) =>
        whole.issues === undefined
          ? whole
          : andThen(nowhere.validate(schema, type, withField(input, path, undefined)), (rest) =>
              (rest.issues?.length ?? 0) < whole.issues.length ? rest : whole,
            ),
      ),
    eventOf: withTypeUnlessOwn,
  };
}

/** A copy with the field set, or for `undefined` removed. The getters of a probe stay unread. */
function withField(value: unknown, [name, ...below]: readonly string[], text: string | undefined): Fields {
  const fields: PropertyDescriptorMap = Object.getOwnPropertyDescriptors(value ?? {});
  const inner: unknown = fields[name!]?.value;
  if (below.length === 0 && text === undefined) delete fields[name!];
  else if (text !== undefined || isFields(inner)) {
    const field = below.length === 0 ? text : withField(inner, below, text);
    fields[name!] = { value: field, enumerable: true, writable: true, configurable: true };
  }
  return Object.defineProperties<object>(Array.isArray(value) ? [] : {}, fields) as Fields;
}

const declarations = new WeakMap<EventSchema, ReturnType<typeof probeOwnType>>();

/** An optional `type` of the payload that is absent stays so. */
function withTypeUnlessOwn(schema: EventSchema, type: string, output: object): object | Promise<object> {
  if ('type' in output) return output;
  if (!declarations.has(schema)) declarations.set(schema, probeOwnType(schema, output));
  return andThen(declarations.get(schema)!, ({ isDeclared }) => (isDeclared ? output : withType(type, output)));
}

/** A schema declares the field if it looks for it. */
function probeOwnType(schema: EventSchema, sample: object): { isDeclared: boolean } | Promise<{ isDeclared: boolean }> {
  const found = { isDeclared: false };
  const seen = (name: PropertyKey): PropertyKey => {
    found.isDeclared ||= name === 'type';
    return name;
  };
  const input = new Proxy(copyOf({ ...sample }), {
    has: (target, name) => seen(name) in target,
    get: (target, name) => Reflect.get(target, seen(name)),
  });
  const done = () => found;
  try {
    const result = schema['~standard'].validate(input);
    return 'then' in result ? Promise.resolve(result).then(done, done) : found;
  } catch {
    return found;
  }
}
