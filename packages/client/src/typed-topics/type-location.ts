import type { SchemaResult } from '@sendonce/consumer';
import { withRejectionsHandled } from '@sendonce/kafka-protocol/common';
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

/** By a schema's output. */
const inputs = new WeakMap<object, Fields>();

/** Outside the field `type`, which may be the payload's. */
const elsewhere: TypeLocation = {
  ...nowhere,
  validate: (schema, type, input) =>
    andThen(nowhere.validate(schema, type, input), (result) => {
      if (result.issues === undefined) inputs.set(Object(result.value), input);
      return result;
    }),
  eventOf: withTypeUnlessOwn,
};

/** @throws {ConfigError} */
export function readTypeLocation(given: unknown, typeCount: number): TypeLocation {
  if (given === undefined) return inTypeField;
  if (given === false && typeCount === 1) return nowhere;
  const { header, jsonPointer }: Fields = isFields(given) && Object.keys(given).length === 1 ? given : {};
  if (typeof header === 'string' && header !== '') return { ...elsewhere, header };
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
    ...elsewhere,
    path,
    valueOf: (type, input) => withField(input, path, type),
    // A strict schema refuses the field unless it declares it.
    validate: (schema, type, input) =>
      andThen(elsewhere.validate(schema, type, input), (whole) =>
        whole.issues === undefined
          ? whole
          : andThen(elsewhere.validate(schema, type, withField(input, path, undefined)), (rest) =>
              (rest.issues?.length ?? 0) < whole.issues.length ? rest : whole,
            ),
      ),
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

type Answer = { readonly isTrue: boolean } | Promise<{ readonly isTrue: boolean }>;

const declarations = new WeakMap<EventSchema, Answer>();

/** An optional `type` of the payload that is absent stays so, unless the schema would have renamed it. */
function withTypeUnlessOwn(schema: EventSchema, type: string, output: object): object | Promise<object> {
  if ('type' in output) return output;
  const input = inputs.get(output)!;
  if ('type' in input) return withType(type, output);
  if (!declarations.has(schema)) declarations.set(schema, looksForType(schema, input));
  const isOwn = andThen(declarations.get(schema)!, (declares) =>
    declares.isTrue
      ? ask(schema, copyOf({ ...input, type: undefined }), (value) => value === null || 'type' in value)
      : declares,
  );
  return andThen(isOwn, ({ isTrue }) => (isTrue ? output : withType(type, output)));
}

function looksForType(schema: EventSchema, sample: Fields): Answer {
  let hasLooked = false;
  const seen = (name: PropertyKey): PropertyKey => {
    hasLooked ||= name === 'type';
    return name;
  };
  const input = new Proxy(copyOf({ ...sample }), {
    has: (target, name) => seen(name) in target,
    get: (target, name) => Reflect.get(target, seen(name)),
  });
  return ask(schema, input, () => hasLooked);
}

/** `test` gets the schema's output, or `null` if it refuses the input or throws. */
function ask(schema: EventSchema, input: object, test: (output: object | null) => boolean): Answer {
  const answer = (result?: SchemaResult<object>) => ({
    isTrue: test(result === undefined || result.issues !== undefined ? null : result.value),
  });
  try {
    const result = withRejectionsHandled(() => schema['~standard'].validate(input));
    return 'then' in result ? Promise.resolve(result).then(answer, () => answer()) : answer(result);
  } catch {
    return answer();
  }
}
