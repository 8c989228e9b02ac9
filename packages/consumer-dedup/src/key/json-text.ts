import { fail } from '../model/option-values.ts';

/** This decoder throws on invalid UTF-8. A lenient one would yield U+FFFD, and so turn two different keys into the same one. */
const strictUtf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
const utf16le = new TextDecoder('utf-16le', { fatal: true });
const utf16be = new TextDecoder('utf-16be', { fatal: true });
/** The length of the frame that a schema registry's serializers write before the payload: a zero byte and a four-byte schema ID. */
const frameBytes = 5;

export function hasRegistryFrame(value: Uint8Array | string): boolean {
  return value.length >= frameBytes && (value[0] === 0 || value[0] === '\0');
}

/** The text of a JSON value, without a schema registry frame or a byte order mark. Throws for bytes that are not text. */
export function jsonText(value: Uint8Array | string): string {
  const start = hasRegistryFrame(value) ? frameBytes : 0;
  const text = typeof value === 'string' ? value.slice(start) : decode(start === 0 ? value : value.subarray(start));
  return text[0] === '\ufeff' ? text.slice(1) : text;
}

function decode(bytes: Uint8Array): string {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return utf16le.decode(bytes);
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return utf16be.decode(bytes);
  return strictUtf8.decode(bytes);
}

/** The bytes with which a JSON object or array can begin: `{`, `[`, whitespace, or the start of a byte order mark. */
const openers = new Set([0x7b, 0x5b, 0x20, 0x09, 0x0a, 0x0d, 0xef, 0xfe, 0xff, 0xfeff]);

/**
 * Returns the text of a value that is a JSON object or array, and otherwise `null`. Most other values are ruled out by their first byte.
 */
export function jsonDocument(value: Uint8Array | string): string | null {
  const start = hasRegistryFrame(value) ? frameBytes : 0;
  if (!openers.has(typeof value === 'string' ? value.charCodeAt(start) : (value[start] ?? 0))) return null;
  try {
    const text = jsonText(value);
    return typeof JSON.parse(text) === 'object' ? text : null;
  } catch {
    return null;
  }
}

/**
 * Serializes a decoded value for comparison, so that different values give different JSON. Returns `null` if there is no decoded value, or
 * if JSON cannot represent all of it. Members that are `null` are left out, because a schema's new optional field decodes to `null`.
 */
export function decodedAsJson(decoded: unknown): string | null {
  if (decoded === undefined) return null;
  try {
    return JSON.stringify(decoded, comparable) ?? null;
  } catch {
    return null;
  }
}

function comparable(_: string, field: unknown): unknown {
  if (typeof field === 'bigint' || (typeof field === 'number' && !Number.isFinite(field))) return String(field);
  if (typeof field !== 'object') return field;
  if (field === null) return undefined;
  if (field instanceof Map || field instanceof Set) return [...field];
  const isPlain = Array.isArray(field) || [Object.prototype, null].includes(Object.getPrototypeOf(field));
  if (isPlain || Object.keys(field).length > 0) return field;
  throw new TypeError('The object keeps its state in private fields.');
}

interface Container {
  readonly isObject: boolean;
  readonly members: { readonly name: string; readonly value: string }[];
  /** The name of the object member whose value is read next. It is empty until that name has been read. For an array it is always empty. */
  name: string;
}

/**
 * Normalizes valid JSON text: removes whitespace, escapes all strings in the same way, and sorts object members by name unless `order` is
 * `as-written`. Numbers stay as they are written, because parsing could round different amounts or IDs to the same number.
 */
export function normalizeJson(text: string, order: 'sorted' | 'as-written' = 'sorted'): string {
  const outer: Container[] = [];
  let open: Container = { isObject: false, members: [], name: '' };
  for (let at = 0; at < text.length; ) {
    const character = text[at]!;
    const start = at++;
    let value: string;
    if (character === '{' || character === '[') {
      outer.push(open);
      open = { isObject: character === '{', members: [], name: '' };
      continue;
    }
    if (character <= ' ' || character === ',' || character === ':') continue;
    if (character === '}' || character === ']') {
      value = closed(open, order);
      open = outer.pop()!;
    } else if (character === '"') {
      at = text.indexOf('"', at) + 1;
      value = text.slice(start, at);
      if (value.includes('\\')) {
        for (at = start + 1; text[at] !== '"'; ) at += text[at] === '\\' ? 2 : 1;
        value = JSON.stringify(JSON.parse(text.slice(start, ++at)));
      }
    } else {
      while (at < text.length && text[at]! > ' ' && !',]}'.includes(text[at]!)) at++;
      value = text.slice(start, at);
    }
    if (open.isObject && open.name === '') open.name = value;
    else {
      open.members.push({ name: open.name, value });
      open.name = '';
    }
  }
  return open.members[0]!.value;
}

function closed({ isObject, members }: Container, order: 'sorted' | 'as-written'): string {
  // The sort is stable, so if two members have the same name, the one that a parser would keep still comes last.
  if (isObject && order === 'sorted') members.sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
  // Concatenation is used because `join` would copy nested text once for each level of nesting.
  let text = '';
  for (const { name, value } of members) text += `${text === '' ? '' : ','}${isObject ? `${name}:` : ''}${value}`;
  return isObject ? `{${text}}` : `[${text}]`;
}

/** The reference tokens of a JSON pointer (RFC 6901). Throws {@link DedupConfigError} for one that isn't valid. */
export function parseJsonPointer(pointer: string, field: string): readonly string[] {
  if (pointer === '') return [];
  if (!pointer.startsWith('/') || /~(?![01])/.test(pointer)) {
    fail(
      field,
      `${JSON.stringify(pointer)} is not a JSON pointer; use a form like "/payment/id" (RFC 6901: "~1" for "/", "~0" for "~")`,
    );
  }
  return pointer
    .slice(1)
    .split('/')
    .map((token) => token.replaceAll('~1', '/').replaceAll('~0', '~'));
}

/** Returns the value in `document` that a parsed JSON pointer refers to, or `undefined` if there is none. */
export function resolveJsonPointer(document: unknown, tokens: readonly string[]): unknown {
  let value = document;
  for (const token of tokens) {
    if (Array.isArray(value)) {
      if (!/^(0|[1-9]\d*)$/.test(token)) return undefined;
      value = value[Number(token)];
    } else if (typeof value === 'object' && value !== null && Object.hasOwn(value, token)) {
      value = (value as Record<string, unknown>)[token];
    } else return undefined;
  }
  return value;
}
