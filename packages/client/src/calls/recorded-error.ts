import { randomUUID } from 'node:crypto';
import { UnprocessableError } from '@sendonce/consumer';
import { fieldOf, SendonceError, withoutCredentials } from '@sendonce/foundation';
import { inheritedMembersOf } from '../model/json.ts';
import { httpErrorCode } from './http-response.ts';

/** An error as it is stored. Nested objects other than `cause` and `errors` are left out, since they hold requests with credentials. */
interface RecordedError {
  readonly class: string;
  readonly fields: Readonly<Record<string, unknown>>;
  readonly cause?: unknown;
  readonly errors?: readonly unknown[] | undefined;
}

const maxDepth = 3;
const maxMembers = 4;
const maxFields = 32;
const maxTextLength = 1_000;
/** The fields that are stored even if they are inherited or not enumerable. */
const usualFields = ['name', 'message', 'code', 'status', 'statusCode', 'retriable', 'retryAfterMs', 'hadEffect'];
const credentialField = /(authori[sz]ation|cookie|password|secret|api_?key|(^|access|auth|refresh|bearer)_?token)$/i;
/** The fields in which HTTP clients keep a request's address. Its path or query may be a credential, as a webhook's is. */
const addressField = /^(request_?)?(ur[il]|href|path)$/i;

/**
 * The error classes that every process can restore by name. Any other class gets a random ID that only this process knows, since two
 * libraries may use the same class name.
 */
const knownClasses = Object.entries({ Error, TypeError, AggregateError, SendonceError, UnprocessableError });
const classIds = new WeakMap<object, string>(knownClasses.map(([id, { prototype }]) => [prototype, id]));
const classes = new Map<string, WeakRef<object>>(
  knownClasses.map(([id, { prototype }]) => [id, new WeakRef(prototype)]),
);

/** Converts a thrown value to a form that JSON can hold, without credentials. Other values stay, since a handler may act on them. */
export function encodeError(error: unknown, depth = 0): unknown {
  if (typeof error !== 'object' || error === null) return scalarOf(error);
  const names = [...new Set([...usualFields, ...Object.keys(error), ...inheritedMembersOf(error)])].slice(0, maxFields);
  const fields = Object.fromEntries(names.map((name) => [name, storedFieldOf(name, fieldOf(error, name))]));
  // `fetchJson` has limited and masked this body, and handlers branch on it.
  if (fields.code === httpErrorCode) fields.body = jsonCopyOf(fieldOf(error, 'body'));
  const response = fieldOf(error, 'response');
  if (response)
    fields.response ??= {
      status: scalarOf(fieldOf(response, 'status')),
      statusCode: scalarOf(fieldOf(response, 'statusCode')),
    };
  const own: RecordedError = { class: classIdOf(Object.getPrototypeOf(error) ?? Error.prototype), fields };
  if (depth === maxDepth) return own;
  const inner = (each: unknown): unknown => encodeError(each, depth + 1);
  const members = fieldOf(error, 'errors');
  return {
    ...own,
    cause: inner(fieldOf(error, 'cause')),
    errors: Array.isArray(members) ? members.slice(0, maxMembers).map(inner) : undefined,
  };
}

export function decodeError(recorded: unknown): unknown {
  if (typeof recorded !== 'object' || recorded === null) return recorded;
  const { class: id, fields, cause, errors } = recorded as RecordedError;
  const error = new Error(String(fields.message ?? ''), cause === undefined ? {} : { cause: decodeError(cause) });
  Object.setPrototypeOf(error, classes.get(id)?.deref() ?? Error.prototype);
  // The restored error has its class's prototype but not its private fields, so the class's getters would throw. Each getter is therefore
  // shadowed by an own field.
  const hidden = inheritedMembersOf(error).filter((name) => !Object.hasOwn(error, name));
  const own = {
    ...Object.fromEntries(hidden.map((name) => [name, undefined])),
    ...fields,
    ...(errors && { errors: errors.map(decodeError) }),
  };
  Object.defineProperties(error, Object.getOwnPropertyDescriptors(own));
  // As in the original error of `fetchJson`, the body is not enumerable, so that loggers leave it out.
  if (fields.code === httpErrorCode && 'body' in own) Object.defineProperty(error, 'body', { enumerable: false });
  return error;
}

function classIdOf(prototype: object): string {
  // Our own classes keep their name in every copy of sendonce. `instanceof` finds the mark on their prototypes, which a subclass only inherits.
  for (const [name, marked] of Object.entries({ SendonceError, UnprocessableError }))
    if (prototype instanceof marked && !(Object.getPrototypeOf(prototype) instanceof marked)) return name;
  const id = classIds.get(prototype) ?? randomUUID();
  classIds.set(prototype, id);
  classes.set(id, new WeakRef(prototype));
  return id;
}

function jsonCopyOf(value: unknown): unknown {
  try {
    return JSON.parse(JSON.stringify(value));
  } catch {
    return undefined;
  }
}

function storedFieldOf(name: string, value: unknown): unknown {
  if (typeof value !== 'string' || value === '') return scalarOf(value);
  if (credentialField.test(name)) return '***';
  return scalarOf(addressField.test(name) ? value.replace(/^(\w+:\/\/[^/?]*)?[/?](?!\/).*/s, '$1/***') : value);
}

function scalarOf(value: unknown): unknown {
  if (typeof value === 'string') return withoutCredentials(value).slice(0, maxTextLength);
  return value === null || typeof value === 'boolean' || Number.isFinite(value) ? value : undefined;
}
