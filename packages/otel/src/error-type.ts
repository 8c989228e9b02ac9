import { causesOf, type ErrorCode, fieldOf } from '@sendonce/foundation';

const constant = /^[A-Z][A-Z0-9_]{1,63}$/;
/** A SQLSTATE that begins with a letter is a `constant`. */
const sqlState = /^\d[0-9A-Z]{4}$/;
const identifier = /^[A-Za-z][A-Za-z0-9]{0,63}$/;
/** Minifiers give classes names of up to this length, which change with every build. */
const minifiedLengthMax = 3;

/** For errors that carry no usable name: what the conventions ask for. */
export const otherError = '_OTHER';

/** Codes that wrap a broker error, whose Kafka name is more specific. */
const brokerErrorCodes: ReadonlySet<string> = new Set([
  'REFUSED',
  'UNKNOWN_TOPIC',
  'AUTHORIZATION',
  'RECORD_TOO_LARGE',
  'PROTOCOL',
]);

/** Names that failures of every kind share. */
const vagueNames: ReadonlySet<string> = new Set([
  'Error',
  'AggregateError',
  'SuppressedError',
  // `fetch` wraps every network error in it.
  'TypeError',
  // Drivers and ORMs use these for any failed statement.
  'error',
  'DatabaseError',
  'PostgresError',
  'DrizzleQueryError',
  'QueryFailedError',
  'SequelizeDatabaseError',
  'DriverException',
]);

/**
 * `error.type`: the Kafka error name for a broker error, else the error's `code`, else its name. Where that name is vague, it is the error's
 * SQLSTATE, its class, or the type of its first cause that has a specific one. Never the message, whose cardinality is unbounded.
 */
export function errorTypeOf(error: unknown, response: string | null = null): string {
  if (typeof error !== 'object' || error === null) return otherError;
  const own = specificTypeOf(error, response);
  if (own !== null) return own;
  // Sequelize 6 keeps the driver's error in `original`, and sets no `cause`.
  const causes = [error, ...causesOf(error)].flatMap((each) => [each, fieldOf(each, 'original')]).slice(1);
  for (const cause of causes) {
    // A cause without a stack may be a payload, whose `name` and `code` are data.
    const type = typeof fieldOf(cause, 'stack') === 'string' ? specificTypeOf(cause, null) : null;
    if (type !== null) return type;
  }
  return nameOf(error) ?? otherError;
}

/** `exception.type`: the error's class, or its name if the class has none that can be read. */
export function exceptionTypeOf(error: unknown): string {
  if (typeof error !== 'object' || error === null) return otherError;
  const className = classNameOf(error);
  return (className === 'Error' ? null : className) ?? nameOf(error) ?? otherError;
}

function specificTypeOf(error: unknown, response: string | null): string | null {
  const errorName = textAt(error, 'errorName');
  if (constant.test(errorName)) return errorName;
  const code = textAt(error, 'code');
  if (constant.test(code)) return response !== null && brokerErrorCodes.has(code) ? response : code;
  const name = nameOf(error);
  const isMinified = name !== null && name.length <= minifiedLengthMax && name === declaredNameOf(error);
  if (name !== null && !vagueNames.has(name) && !isMinified) return name;
  if (sqlState.test(code) && hasMessage(error)) return code;
  const className = classNameOf(error);
  return className === null || vagueNames.has(className) ? null : className;
}

/** An object without a message may be a row or a request, whose `code` is data. */
function hasMessage(thrown: unknown): boolean {
  return typeof fieldOf(thrown, 'message') === 'string';
}

function nameOf(error: unknown): string | null {
  const name = textAt(error, 'name');
  return identifier.test(name) ? name : null;
}

function classNameOf(error: unknown): string | null {
  // Bundlers rename a class to `_Name` or `Name$1`.
  const name = declaredNameOf(error).replace(/^_|\$\d+$/g, '');
  return identifier.test(name) && name.length > minifiedLengthMax && name !== 'Object' ? name : null;
}

function declaredNameOf(error: unknown): string {
  const errorClass = fieldOf(error, 'constructor');
  return typeof errorClass === 'function' ? textAt(errorClass, 'name') : '';
}

function textAt(thrown: unknown, field: string): string {
  const value = fieldOf(thrown, field);
  return typeof value === 'string' ? value : '';
}

/** Why a transaction was not committed. Where its error says no more than that, the one behind it. */
export function transactionErrorTypeOf(error: Error & { readonly code?: unknown }): string {
  const { code, cause } = error;
  return errorTypeOf(code === ('TRANSACTION_ABORTED' satisfies ErrorCode) && cause !== undefined ? cause : error);
}
