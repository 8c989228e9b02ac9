/**
 * A caller may reuse its buffers and objects as soon as a call has returned, without awaiting it. So a record that is encoded later, as when
 * its transaction waits for a connection, is copied during the call.
 */
import { types } from 'node:util';
import { isPlainObject } from '@sendonce/foundation/option-reader';
import { recordFields } from './record.ts';

/** An array holds records, which hold headers, which hold pairs, which hold bytes. Anything deeper is invalid, and may have a cycle. */
const recordDepth = 4;

/** Copies bytes, dates, arrays, records and plain objects down to `depth`. Symbol properties are kept, since they mark keys and typed values. */
export function snapshotOf<Value>(value: Value, depth: number = recordDepth): Value {
  // The placeholder of an idempotency key is empty, and is recognised by its identity.
  if (value instanceof Uint8Array && value.length > 0)
    return withMarks(Buffer.isBuffer(value) ? Buffer.from(value) : new Uint8Array(value), value);
  if (typeof value !== 'object' || value === null || depth === 0) return value;
  if (types.isDate(value)) return new Date(value.getTime()) as Value;
  if (Array.isArray(value)) return value.map((each) => snapshotOf(each, depth - 1)) as Value;
  if (!isPlainObject(value) && !('topic' in value)) return value;
  // A record may be an instance of a class, whose getters are not among its keys.
  const names = [...Object.keys(value), ...(isPlainObject(value) ? [] : recordFields.filter((name) => name in value))];
  const fields = names.map((name) => [name, snapshotOf(Reflect.get(value, name), depth - 1)]);
  return withMarks(Object.fromEntries(fields), value);
}

function withMarks<Value extends object>(copy: object, original: Value): Value {
  for (const mark of Object.getOwnPropertySymbols(original))
    Object.defineProperty(copy, mark, Object.getOwnPropertyDescriptor(original, mark)!);
  return copy as Value;
}

/** Calls `start`, whose `take` returns the records as they are now. They are copied only if `start` returns without having taken them. */
export function takenDuringCall<Records, Result>(records: Records, start: (take: () => Records) => Result): Result {
  let held = records;
  let isTaken = false;
  const result = start(() => {
    isTaken = true;
    return held;
  });
  if (!isTaken) held = snapshotOf(records);
  return result;
}
