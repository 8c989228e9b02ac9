/** Generates schemas in four libraries, each with values that mostly fit it. A seed gives the same ones every time. */
import { type } from 'arktype';
import * as v from 'valibot';
import { z as z4 } from 'zod';
import { z as z3 } from 'zod/v3';

// biome-ignore lint/suspicious/noExplicitAny: The libraries' schemas have no common type, and the values are arbitrary.
type Any = any;

export class Random {
  #state: number;

  constructor(seed: number) {
    this.#state = seed;
  }

  below(limit: number): number {
    this.#state = (Math.imul(this.#state, 1664525) + 1013904223) >>> 0;
    return Math.floor((this.#state / 2 ** 32) * limit);
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0;
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)]!;
  }
}

const zod = (z: Any) => ({
  text: z.string(),
  number: z.number(),
  bigint: z.bigint(),
  unknown: z.unknown(),
  coerced: (to: 'string' | 'number' | 'boolean' | 'date'): Any => z.coerce[to](),
  literal: (value: string): Any => z.literal(value),
  list: (item: Any): Any => z.array(item),
  record: (item: Any): Any => z.record(z.string(), item),
  object: (shape: Any, others: 'strip' | 'passthrough' | 'strict' = 'strip'): Any => z.object(shape)[others](),
  union: (one: Any, other: Any): Any => z.union([one, other]),
  optional: (schema: Any): Any => schema.optional(),
  withDefault: (schema: Any, make: () => unknown): Any => schema.default(make),
  after: (schema: Any, change: (value: Any) => unknown): Any => schema.transform(change),
  before: (schema: Any, change: (value: Any) => unknown): Any => z.preprocess(change, schema),
  checked: (schema: Any, test: (value: Any) => boolean): Any => schema.refine(test),
});

export type Library = ReturnType<typeof zod>;

const coercions = { string: String, number: Number, boolean: Boolean, date: (value: Any) => new Date(value) };
const ark: Any = type;

export const libraries: Record<string, Library> = {
  'Zod 4': zod(z4),
  'Zod 3': zod(z3),
  Valibot: {
    text: v.string(),
    number: v.number(),
    bigint: v.bigint(),
    unknown: v.unknown(),
    coerced: (to) => v.pipe(v.unknown(), v.transform<unknown, unknown>(coercions[to])),
    literal: v.literal,
    list: v.array,
    record: (item) => v.record(v.string(), item),
    object: (shape, others = 'strip') =>
      (({ strip: v.object, passthrough: v.looseObject, strict: v.strictObject }) as Any)[others](shape),
    union: (one, other) => v.union([one, other]),
    optional: v.optional,
    withDefault: v.optional,
    after: (schema, change) => v.pipe(schema, v.transform(change)),
    before: (schema, change) => v.pipe(v.unknown(), v.transform(change), schema),
    checked: (schema, test) => v.pipe(schema, v.check(test)),
  },
  ArkType: {
    text: ark.string,
    number: ark.number,
    bigint: ark.bigint,
    unknown: ark.unknown,
    coerced: (to) => ark.unknown.pipe((value: Any) => coercions[to](value)),
    literal: ark.unit,
    list: (item) => item.array(),
    record: (item) => ark({ '[string]': item }),
    object: (shape, others = 'strip') =>
      ark({ ...shape, '+': { strip: 'delete', passthrough: 'ignore', strict: 'reject' }[others] }),
    union: (one, other) => one.or(other),
    optional: (schema) => schema.optional(),
    withDefault: (schema, make) => schema.default(make),
    after: (schema, change) => schema.pipe((value: Any) => change(value)),
    before: (schema, change) => ark.unknown.pipe((value: Any) => change(value), schema),
    checked: (schema, test) => schema.narrow((value: Any) => test(value)),
  },
};

/** Stands in for randomness in defaults. A test resets it, so that two releases get the same values in their first validation. */
export const counter = { next: 0 };

class Entity {
  get computed(): number {
    return 7;
  }
}

class Private {
  readonly #value: unknown;

  constructor(value: unknown) {
    this.#value = value;
  }

  get value(): unknown {
    return this.#value;
  }
}

export const objectChanges: Record<string, (value: Any) => unknown> = {
  renames: ({ user_id, ...rest }) => ({ ...rest, userId: user_id }),
  nests: (data) => ({ data }),
  drops: ({ a: _, ...rest }) => rest,
  reusesName: (value) => ({ ...value, secret: typeof value.a }),
  addsRandom: (value) => ({ ...value, trace: counter.next++ }),
  addsTime: (value) => ({ ...value, at: new Date(Date.now()) }),
  addsBytes: (value) => ({ ...value, bytes: Buffer.from(typeof value.a) }),
  toEntity: (value) => Object.assign(new Entity(), value),
  hides: (value) => new Private(value),
  toMap: (value) => new Map(Object.entries(value)),
  freezes: (value) => Object.freeze({ ...value }),
  addsCycle: (value) => {
    const copy = { ...value };
    return Object.assign(copy, { self: [copy] });
  },
};

/** Each of these makes an item's fate depend on the other items. */
const listChanges: Record<string, (items: Any[]) => unknown> = {
  reverses: (items) => items.toReversed(),
  keepsFirst: (items) => items[0],
  keepsFive: (items) => items.slice(0, 5),
  filters: (items) => items.filter((item) => item.a),
  counts: (items) => ({ items, count: items.length }),
  numbers: (items) => items.map((item, position) => ({ ...item, position })),
};

export interface Generated {
  readonly schema: Any;
  /** Describes the schema, for a failing test's message. */
  readonly text: string;
  /** Returns another value each time. `undefined` leaves a field out. */
  value(): Any;
}

const names = ['a', 'a', 'b', 'c', 'user_id', 'userId', 'a.b', '0', 'key', 'length'];
const anyValues = ['x', 0, null, {}, [], [{ a: 1 }], new Date(5), Buffer.from('xy'), new Entity()];

export class SchemaGenerator {
  readonly #library: Library;
  readonly #random: Random;

  constructor(library: Library, random: Random) {
    this.#library = library;
    this.#random = random;
  }

  /** Returns an object, or a union of two. Its outermost lists and records have `size` items, and those inside them a few. */
  event(depth: number, size: number): Generated {
    if (!this.#random.oneIn(4)) return this.#changed(this.#object(depth, size));
    const [one, other] = [this.#object(depth, size, 'one'), this.#object(depth, size, 'other')];
    return {
      schema: this.#library.union(one.schema, other.schema),
      text: `(${one.text} | ${other.text})`,
      value: () => this.#random.pick([one, other]).value(),
    };
  }

  #object(depth: number, size: number, tag?: string): Generated {
    const [library, random] = [this.#library, this.#random];
    const fields = new Map<string, Generated>();
    for (let left = 1 + random.below(4); left > 0; left--)
      fields.set(
        random.pick(names),
        depth > 0 && (left === 1 || random.oneIn(4)) ? this.#nested(depth - 1, size) : this.#leaf(),
      );
    if (tag) fields.set('tag', { schema: library.literal(tag), text: tag, value: () => tag });
    const isEntity = random.oneIn(6);
    if (isEntity && random.oneIn(2))
      fields.set('computed', { schema: library.optional(library.number), text: 'number?', value() {} });
    const others = random.pick(['strip', 'strip', 'strip', 'strip', 'passthrough', 'strict'] as const);
    const extras =
      others === 'strict' ? [] : random.pick([[], [], ['secret'], ['secret'], ['secret', 'b'], [...'cdefghi']]);
    return {
      schema: library.object(Object.fromEntries([...fields].map(([name, { schema }]) => [name, schema])), others),
      text: `${others}{${[...fields].map(([name, { text }]) => `${name}: ${text}`).join(', ')}}`,
      value() {
        const given = [...fields]
          .map(([name, field]) => [name, field.value()])
          .filter(([, each]) => each !== undefined);
        for (const name of extras) if (!fields.has(name)) given.push([name, random.pick(['hidden', { token: 1 }])]);
        return Object.assign(isEntity ? new Entity() : {}, Object.fromEntries(given));
      },
    };
  }

  #changed(given: Generated): Generated {
    const { before } = this.#library;
    const kind = this.#random.below(10);
    if (kind === 0)
      return { ...given, schema: before(given.schema, (each) => ({ ...each })), text: `spread(${given.text})` };
    if (kind === 1)
      return { ...given, schema: before(given.schema, (each) => structuredClone(each)), text: `cloned(${given.text})` };
    return kind < 5 ? this.#transformed(given, objectChanges) : given;
  }

  #transformed(given: Generated, changes: Record<string, (value: Any) => unknown>): Generated {
    const [name, change] = this.#random.pick(Object.entries(changes));
    return { ...given, schema: this.#library.after(given.schema, change), text: `${name}(${given.text})` };
  }

  #nested(depth: number, size: number): Generated {
    const [library, random] = [this.#library, this.#random];
    if (random.oneIn(5)) return this.event(depth, size);
    const item = this.event(depth, random.pick([0, 1, 2, 4]));
    const items = (): unknown[] => Array.from({ length: size }, () => item.value());
    if (random.oneIn(3)) {
      const value = () => Object.fromEntries(items().map((each, index) => [`sku-${index}`, each]));
      return { schema: library.record(item.schema), text: `record(${item.text})`, value };
    }
    const list = { schema: library.list(item.schema), text: `${item.text}[]`, value: items };
    if (random.oneIn(8))
      return {
        ...list,
        schema: library.checked(list.schema, ({ length }) => length === size),
        text: `sized(${list.text})`,
      };
    return random.oneIn(4) ? this.#transformed(list, listChanges) : list;
  }

  #leaf(): Generated {
    const { text, number, unknown, coerced, optional, withDefault, after, before } = this.#library;
    const leaves: Record<string, () => [schema: Any, values: unknown[]]> = {
      text: () => [text, ['x', 'y']],
      unknown: () => [unknown, anyValues],
      'unknown?': () => [optional(unknown), ['x', undefined]],
      cents: () => [after(number, (euros) => euros * 100), [0, 1, 2]],
      toString: () => [coerced('string'), [1, 2, 'x']],
      toNumber: () => [coerced('number'), ['1', '2']],
      'toNumber?': () => [optional(coerced('number')), ['1', 2, undefined]],
      toBoolean: () => [coerced('boolean'), [0, 1]],
      toDate: () => [coerced('date'), ['2026-01-01', new Date(5)]],
      preprocessed: () => [before(number, Number), ['1', '2']],
      default: () => [withDefault(text, () => 'd'), [undefined, undefined, 'x']],
      coercedDefault: () => [withDefault(coerced('string'), () => 'd'), [undefined, 1]],
      randomDefault: () => [withDefault(text, () => `id-${counter.next++}`), [undefined]],
      timeDefault: () => [withDefault(coerced('date'), () => new Date(Date.now())), [undefined]],
      objectDefault: () => [withDefault(unknown, () => ({ tags: [] })), [undefined]],
      centsDefault: () => [
        withDefault(
          after(number, (euros) => euros * 100),
          () => 5,
        ),
        [undefined, 1],
      ],
    };
    const [name, make] = this.#random.pick(Object.entries(leaves));
    const [schema, values] = make();
    return { schema, text: name, value: () => this.#random.pick(values) };
  }
}
