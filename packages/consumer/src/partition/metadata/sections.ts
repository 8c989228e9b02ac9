/**
 * Format 5 of the commit metadata adds sections of whole numbers, such as for held keys. They are inside the ID of the reading (see
 * `../reading.ts`), which may have any letters and digits.
 *
 * Numbers are written in base 35, with `z` between them. The first is the committed offset, so that the sections become invalid if a tool
 * moves or translates the offset. Each section then has its kind, its length and its values. A section of an unknown kind is ignored.
 */
const sectionKinds = { heldKeys: 1, crashes: 2, pause: 3, dueTimes: 4 } as const;

export type Sections = { readonly [Name in keyof typeof sectionKinds]?: readonly number[] | undefined };

const radix = 35;
const marker = 'zzextzz';
const pattern = new RegExp(`(?:(?:^|; )sendonce )?${marker}([0-9a-z]+)`);

/** An upper bound on the characters that a section of commit metadata, such as the held keys, needs besides its values. */
export const sectionOverhead = 40;

export function packNumbers(numbers: readonly number[]): string {
  return numbers.map((each) => each.toString(radix)).join('z');
}

/** Inserts sections, such as held keys, into the result of `encodeMetadata`. They are valid only in a commit of `offset`. */
export function withExtension(metadata: string, offset: number, sections: Sections): string {
  const numbers = Object.entries(sectionKinds).flatMap(([name, kind]) => {
    const values = sections[name as keyof Sections];
    return values === undefined ? [] : [kind, values.length, ...values];
  });
  if (numbers.length === 0) return metadata;
  return insert(metadata, marker + packNumbers([offset, ...numbers]));
}

/** Copies the sections, such as held keys, from the commit metadata `source` into `metadata`. Those of unknown kinds are kept too. */
export function withExtensionOf(source: string, metadata: string): string {
  const numbers = pattern.exec(source)?.[1];
  return numbers === undefined ? metadata : insert(metadata, marker + numbers);
}

function insert(metadata: string, extension: string): string {
  const [head] = /^sendonce (?:reading [0-9a-z]+|topic \w+)/.exec(metadata) ?? [''];
  const rest = metadata.slice(head.length);
  if (head.startsWith('sendonce reading')) return head + extension + rest;
  return [head, `sendonce ${extension}`, rest.replace(/^; /, '')].filter((part) => part !== '').join('; ');
}

export function withoutExtension(metadata: string | null): string | null {
  return metadata?.replace(pattern, '').replace(/^; /, '') ?? null;
}

/** Parses the sections from commit metadata. Returns none if they are malformed, or were written for an offset other than `offset`. */
export function extensionIn(metadata: string | null | undefined, offset: number): Sections {
  const [committed, ...numbers] = (pattern.exec(metadata ?? '')?.[1] ?? '')
    .split('z')
    .map((digits) => Number.parseInt(digits, radix));
  if (committed !== offset || !numbers.every(Number.isSafeInteger)) return {};
  const byKind = new Map<number, number[]>();
  while (numbers.length > 0) {
    const [kind, length = Number.NaN] = numbers.splice(0, 2);
    if (!(length <= numbers.length)) return {};
    byKind.set(kind!, numbers.splice(0, length));
  }
  return Object.fromEntries(Object.entries(sectionKinds).map(([name, kind]) => [name, byKind.get(kind)]));
}
