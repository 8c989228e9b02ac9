/** The choices that a service can combine. A row has one value of each dimension, and `service.ts` turns it into options. */

/** The first value of each dimension is the plainest. */
export const dimensions = {
  /** With `memory` and `off`, the client has Postgres, and the consumer sets `dedup.store` or `dedup: false`. */
  store: ['postgres', 'redis', 'memory', 'off', 'none'],
  delivery: ['single', 'concurrent', 'batch', 'shared'],
  failure: ['attempts', 'retryTopics', 'holdKeys', 'policy', 'forever'],
  /** Where an event's idempotency key is. With `position`, it has none. */
  key: ['default', 'header', 'pointer', 'function', 'position'],
  tenant: ['no', 'header', 'pointer'],
  fingerprint: ['value', 'function', 'off'],
  /** Whether `consume` or `defineTopic` gets the three options above. */
  rulesIn: ['consume', 'topic'],
  format: ['raw', 'decode', 'typed', 'codec'],
  /** What the topics hold beside ordinary events. */
  others: ['no', 'tombstone', 'skippedTombstone', 'skippedType'],
  topics: ['one', 'two', 'pattern'],
  protocol: ['classic', 'consumer'],
  isStatic: [false, true],
  from: ['earliest', 'latest', 'date'],
  sender: ['publish', 'transactions'],
  call: [false, true],
  /** How the handler publishes its follow-up event. */
  publish: ['no', 'context', 'service', 'delayed', 'copiedHeaders', 'codec'],
  /** How the handler writes its effect to Postgres. */
  write: ['client', 'joined', 'inner', 'autosave'],
  session: ['plain', 'timeout', 'serializable', 'rerun'],
  limitsHandlers: [false, true],
  pause: [false, true],
  telemetry: [false, true],
} as const;

export type Dimension = keyof typeof dimensions;
export type Row = { readonly [Name in Dimension]: (typeof dimensions)[Name][number] };

/** The options of a service before and after its rolling restart, and the seed of its events. */
export interface Case {
  readonly before: Row;
  readonly after: Row;
  readonly seed: number;
}

export const names = Object.keys(dimensions) as Dimension[];
export const plainest = Object.fromEntries(names.map((name) => [name, dimensions[name][0]])) as Row;

const untyped: Row['format'][] = ['raw', 'decode'];
const noStore: Row['store'][] = ['off', 'none'];
const noOutbox: Row['store'][] = ['redis', 'none'];
const noTransaction = dimensions.store.slice(1);

/** A row matches a pattern if it has one of the listed values in each of the pattern's dimensions. */
type Pattern = { readonly [Name in Dimension]?: readonly Row[Name][] };

function matches(part: Partial<Row>, pattern: Pattern): boolean {
  let name: Dimension;
  for (name in pattern) if (!(pattern[name] as readonly unknown[]).includes(part[name])) return false;
  return true;
}

const exclusions: readonly Pattern[] = [
  // sendonce refuses these options, or the events that they concern.
  { delivery: ['batch', 'shared'], failure: ['holdKeys'] },
  { delivery: ['batch'], call: [true] },
  { store: noTransaction, delivery: ['shared'] },
  { store: noOutbox, publish: ['delayed'] },
  { tenant: ['pointer'], others: ['tombstone'] },
  { key: ['pointer'], rulesIn: ['topic'], others: ['tombstone'] },
  // These choices need a transaction, a store or a topic's definition.
  { store: noTransaction, write: ['joined', 'inner', 'autosave'] },
  { store: noTransaction, session: ['timeout', 'serializable', 'rerun'] },
  { store: noStore, rulesIn: ['consume'], key: ['header', 'pointer', 'function'] },
  { store: noStore, rulesIn: ['consume'], tenant: ['header', 'pointer'] },
  { store: noStore, fingerprint: ['function', 'off'] },
  { format: untyped, rulesIn: ['topic'] },
  { format: untyped, others: ['skippedTombstone', 'skippedType'] },
];

/** The rows in which a dimension's value is allowed, but has little or no effect. A call or a hanging handler, for example, stops the sharing of transactions. */
const masks: { readonly [Name in Dimension]?: readonly Pattern[] } = {
  delivery: [
    { delivery: ['shared'], call: [true] },
    { delivery: ['shared'], session: ['rerun', 'timeout'] },
  ],
  key: [{ store: noStore }],
  tenant: [{ store: noStore }, { key: ['position'] }],
  fingerprint: [{ store: noStore }, { key: ['position'] }],
  rulesIn: [{ store: noStore }],
};

export const isAllowed = (part: Partial<Row>): boolean => !exclusions.some((each) => matches(part, each));

/** Whether a row really tests its values of two dimensions together. It does not if a third value masks one of them. */
export function exercises(row: Partial<Row>, one: Dimension, other: Dimension): boolean {
  const isMasked = (part: Partial<Row>, name: Dimension) => masks[name]?.some((each) => matches(part, each));
  return [one, other].every((name) => !isMasked(row, name) || isMasked({ [one]: row[one], [other]: row[other] }, name));
}

export const hasStore = (row: Row): boolean => !noStore.includes(row.store);
export const hasOutbox = (row: Row): boolean => !noOutbox.includes(row.store);
export const isTyped = (row: Row): boolean => !untyped.includes(row.format);

/** Whether the service has one of these values before or after its restart. */
export const ever = <Name extends Dimension>({ before, after }: Case, name: Name, ...values: Row[Name][]): boolean =>
  values.includes(before[name]) || values.includes(after[name]);

/** Lists the values that are not the plainest, as in `store=redis delivery=single>batch`. */
export function titleOf({ before, after }: Case): string {
  return names
    .filter((name) => before[name] !== plainest[name] || after[name] !== plainest[name])
    .map((name) => `${name}=${[...new Set([before[name], after[name]])].join('>')}`)
    .join(' ');
}
