import { issuesText, type ProbeResult, runProbes } from '@sendonce/kafka-protocol/common';
import { type FieldReader, fail } from '@sendonce/kafka-protocol/option-reader';
import type { DecodeContext, DecodeFunction, Decoder, ValueSchema } from '../model/decoder.ts';
import { type RecordFormat, recordFormatIn } from '../model/record-format.ts';
import { fieldOf, messageOf } from '../model/thrown.ts';
import { UnprocessableError } from '../model/unprocessable-error.ts';
import { longNumbersIn, withExactNumbers } from './long-numbers.ts';
import { isOutage } from './outage.ts';

/** A schema registry's JSON serializer writes a zero byte and a schema id of four bytes first. */
const frameBytes = 5;
// Fatal, since a replacement character would pass for the sender's text. Each drops its byte order mark.
const utf8 = new TextDecoder('utf-8', { fatal: true });
const utf16le = new TextDecoder('utf-16le', { fatal: true });
const utf16be = new TextDecoder('utf-16be', { fatal: true });

/**
 * By the context of a call, which reaches a schema through any function around it. A schema notes `exact` if the value has long numbers,
 * and the caller can ask for them `rounded`.
 */
export const longNumberModes: WeakMap<DecodeContext, 'exact' | 'rounded'> = new WeakMap();

/** Likewise: the rules of the topic definition that has decoded the value. */
export const rulesByContext: WeakMap<DecodeContext, object> = new WeakMap();

/** Thrown for a record that no handler is to get. */
export const skippedTombstone: Error = new Error("The topic's definition skips tombstones. Let this error propagate.");

/** Reads the `decode` option. Some libraries' schemas are functions too, so a schema is looked for first. */
export const decodeFunction: FieldReader<DecodeFunction<unknown>> = (given, field) => {
  const format = recordFormatIn(given);
  if (format !== null) return inFormat(format);
  if (typeof fieldOf(fieldOf(given, '~standard'), 'validate') === 'function')
    return validating(given as ValueSchema<unknown>);
  if (typeof given === 'function') return given as DecodeFunction<unknown>;
  return fail(field, 'a function, (value, context) => …, or a Standard Schema such as one from Zod or Valibot', given);
};

/**
 * A schema or function for the option `decode`, as a function. With it, one `decode` can choose a schema by topic.
 * @throws {ConfigError} if it is neither.
 */
export function decodeFunctionOf<Value>(decoder: Decoder<Value>): DecodeFunction<Value> {
  return decodeFunction(decoder, 'decode') as DecodeFunction<Value>;
}

/** The error for a value that a decoder has rejected by throwing. */
export function invalidValueError(thrown: unknown): UnprocessableError {
  if (thrown instanceof UnprocessableError) return thrown;
  // The message of a ZodError is a JSON document, and that of a ValiError has no path.
  const issues = fieldOf(thrown, 'issues');
  return invalid(`is invalid: ${Array.isArray(issues) ? issuesText(issues) : messageOf(thrown)}`, thrown);
}

function inFormat({ rules, readerFor }: RecordFormat): DecodeFunction<unknown> {
  const hasRules = Object.values(rules).some((rule) => rule !== undefined);
  return (bytes, context) => {
    if (hasRules && context) rulesByContext.set(context, rules);
    if (bytes === null && rules.tombstones === 'skip') throw skippedTombstone;
    if (bytes === null && rules.tombstones === 'handle') return null;
    const { parse, validate } = readerFor(bytes, context);
    if (parse === undefined) return validating({ '~standard': { version: 1, validate } })(bytes, context);
    return Promise.resolve(parse())
      .then(validate)
      .then((result) => validValueOf(result, bytes));
  };
}

function validValueOf(result: ProbeResult, bytes: Buffer | null): unknown {
  if (result.issues === undefined) return result.value;
  const what = bytes === null ? 'is a tombstone (null), which the schema does not allow' : 'is invalid';
  throw invalid(`${what}: ${issuesText(result.issues)}`);
}

function validating({ '~standard': schema }: ValueSchema<unknown>): DecodeFunction<unknown> {
  return (bytes, context) => {
    const outputOf = (result: ProbeResult): unknown => validValueOf(result, bytes);
    const { text, json } = bytes === null ? { text: '', json: null } : parsedJson(bytes);
    const numbers = longNumberModes.get(context) === 'rounded' ? [] : longNumbersIn(text);
    if (numbers.length > 0 && context) longNumberModes.set(context, 'exact');
    const result =
      numbers.length === 0
        ? schema.validate(json)
        : runProbes(withExactNumbers(text, numbers), (input) => schema.validate(input), isOutage);
    return 'then' in result ? result.then(outputOf) : outputOf(result);
  };
}

/** @throws {UnprocessableError} */
export function parsedJson(value: Buffer): { readonly text: string; readonly json: unknown } {
  const bytes = value[0] === 0 ? value.subarray(frameBytes) : value;
  const mark = bytes.length < 2 ? 0 : bytes.readUInt16BE();
  const decoder = mark === 0xfffe ? utf16le : mark === 0xfeff ? utf16be : utf8;
  let text: string | undefined;
  try {
    text = decoder.decode(bytes);
    return { text, json: JSON.parse(text) };
  } catch (cause) {
    const format = text === undefined ? decoder.encoding.toUpperCase() : 'JSON';
    const hint =
      bytes === value ? '' : ' after its schema registry frame (Avro and Protobuf need a function as decode)';
    throw invalid(`is not ${format}${hint}: ${messageOf(cause)}`, cause);
  }
}

function invalid(problem: string, cause?: unknown): UnprocessableError {
  return new UnprocessableError(`The value ${problem}`, {
    code: 'INVALID_VALUE',
    ...(cause !== undefined && { cause }),
  });
}
