// Each random schema is built together with what an event must carry, so the test needs no earlier release to compare with.
import { seededRandom } from '@sendonce/test-services';
import * as v from 'valibot';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { z as z3 } from 'zod/v3';
import { keyBasis } from '../model/key-basis.ts';
import { defineTopic } from '../topic.ts';

const zod = (library) => ({
  text: library.string(),
  date: library.coerce.date(),
  cents: library.number().transform((euros) => euros * 100),
  defaulted: library.string().default('web'),
  list: library.array,
  object: library.object,
});
const valibot = {
  text: v.string(),
  date: v.pipe(v.string(), v.toDate()),
  cents: v.pipe(
    v.number(),
    v.transform((euros) => euros * 100),
  ),
  defaulted: v.optional(v.string(), 'web'),
  list: v.array,
  object: v.object,
};

/** A schema, the value for `event()`, the part of it from which a key derives, and what is sent. */
function randomObject(library, below, depth) {
  const [shape, given, keyed, sent] = [{ id: library.text }, { id: 'a' }, { id: 'a' }, { id: 'a' }];
  for (let left = below(6); left > 0; left--) {
    const name = `field${left}`;
    const declare = (schema, value, inKey = value, inJson = inKey) => {
      [shape[name], given[name], keyed[name], sent[name]] = [schema, value, inKey, inJson];
    };
    const kind = below(depth === 0 ? 5 : 7);
    if (kind === 0) given[name] = ['undeclared', { undeclared: [1] }][below(2)];
    else if (kind === 1) [shape[name], sent[name]] = [library.defaulted, 'web'];
    else if (kind === 2) declare(library.defaulted, 'shop');
    else if (kind === 3) declare(library.date, new Date(5), new Date(5).toJSON());
    else if (kind === 4) declare(library.cents, 3);
    else {
      const inner = randomObject(library, below, depth - 1);
      const length = [0, 1, 2, 15][below(4)];
      const listOf = (item) => Array.from({ length }, () => item);
      if (kind === 5) declare(inner.schema, inner.given, inner.keyed, inner.sent);
      else declare(library.list(inner.schema), listOf(inner.given), listOf(inner.keyed), listOf(inner.sent));
    }
  }
  return { schema: library.object(shape), given, keyed, sent };
}

it.each([
  ['Zod 4', zod(z)],
  ['Zod 3', zod(z3)],
  ['Valibot', valibot],
])(
  'an event of a random schema of %s has its declared fields and defaults, and its key has no defaults',
  (_, library) => {
    for (let seed = 1; seed <= 100; seed++) {
      const random = seededRandom(seed);
      const { schema, given, keyed, sent } = randomObject(library, (count) => Math.floor(random() * count), 2);
      const { value } = defineTopic('orders', { events: { placed: schema } }).event('placed', given);
      expect(value, `seed ${seed}`).toStrictEqual({ type: 'placed', ...sent });
      expect(value[keyBasis] ?? JSON.stringify(value), `seed ${seed}`).toBe(
        JSON.stringify({ type: 'placed', ...keyed }),
      );
    }
  },
);
