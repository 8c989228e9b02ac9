/**
 * Consumers store keys and digests that derive from an event's JSON and from its decoded value. If a release sent or decoded the same value
 * differently, an event would be handled twice, or taken for a conflict. So this compares both with 0.8.0, on generated schemas and values.
 */

import { join } from 'node:path';
import { inspect } from 'node:util';
import { masked } from '@sendonce/foundation';
import { checkOutRelease } from '@sendonce/test-services/releases';
import * as fc from 'fast-check';
import { afterAll, afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { documentOf } from './generated-documents.testkit.ts';
import {
  counter,
  type Library,
  libraries,
  objectChanges,
  Random,
  SchemaGenerator,
} from './generated-schemas.testkit.ts';

const { tree, remove } = checkOutRelease('6ba33bef');
afterAll(remove);

const modules = [
  'client/src/topic.ts',
  'client/src/model/event.ts',
  'client/src/model/validating.ts',
  'consumer/src/decode/decode-function.ts',
  'consumer/src/model/message.ts',
  'consumer-dedup/src/key/key.ts',
  'outbox/src/model/derived-key.ts',
];
async function load(root: string, stepsFolder: string) {
  const steps = ['decoding', 'rounding-check'].map((name) => `consumer/src/${stepsFolder}/${name}.ts`);
  return Object.assign(
    {},
    ...(await Promise.all([...modules, ...steps].map((path) => import(join(root, 'packages', path))))),
  );
}
const [released, current] = [
  await load(tree, 'middleware'),
  await load(join(import.meta.dirname, '../../..'), 'attempt'),
];
const seed = fc.readConfigureGlobal().seed ?? 1;

let warnings: string[] = [];
beforeEach(() => {
  vi.useFakeTimers({ toFake: ['Date'] });
  vi.spyOn(process, 'emitWarning').mockImplementation((warning) => void warnings.push(String(warning)));
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

/** Expects the same result, error and warnings from both releases, unless a change `isIntended`. Returns whether there was a result. */
async function compare(
  about: string,
  run: (sdk: typeof current) => Promise<unknown>,
  isIntended = (_before, _now) => false,
): Promise<boolean> {
  const outcomes: string[] = [];
  const results: unknown[] = [];
  let hasResult = true;
  for (const sdk of [released, current]) {
    [counter.next, warnings] = [0, []];
    const result = await run(sdk).catch((error) => {
      hasResult = false;
      // That release quoted the values that a schema had rejected.
      return [error.name, error.code, error.message.split('; ').map(masked).join('; ')];
    });
    results.push({ result, warnings });
    const shown = inspect({ result, warnings }, { depth: null, maxArrayLength: null, maxStringLength: null });
    // A random default depends on how many validations came before it.
    outcomes.push(shown.replace(/id-\d+/g, 'id'));
  }
  if (outcomes[1] === outcomes[0] || !isIntended(results[0], results[1])) expect(outcomes[1], about).toBe(outcomes[0]);
  return hasResult;
}

const isRefusal = ({ result }, reason: RegExp): boolean => Array.isArray(result) && reason.test(result[2]);

/** An integer that 0.8.0 has reported as rounded is now refused. */
const refusesRounded = (before, now): boolean =>
  isRefusal(now, /would be rounded/) && before.warnings.some((warning) => warning.includes('rounded'));

/** Returns the names of the fields that only `before` has, and `null` for each other difference. */
function lostFields(before, now): (string | null)[] {
  if (Object(before) !== before || Object(now) !== now) return before === now ? [] : [null];
  return [...new Set([...Object.keys(before), ...Object.keys(now)])].flatMap((name) =>
    Object.hasOwn(now, name) ? lostFields(before[name], now[name]) : [name],
  );
}

/**
 * Whether the event is refused, or has lost fields and kept its derived key, for a reason that its schema shows: ArkType or a union lets
 * undeclared fields through, or the output has private fields.
 */
function withholds(library: string, schemaText: string, hasCodec: boolean) {
  const keepsUndeclared = library === 'ArkType' && schemaText.includes('passthrough');
  return (before, now): boolean => {
    if (isRefusal(now, /does not show whether/)) return schemaText.includes('hides');
    if (!keepsUndeclared && !schemaText.includes('|')) return false;
    if (isRefusal(now, /does not declare the field/))
      return keepsUndeclared && (hasCodec || /reusesName|filters|toMap/.test(schemaText));
    if (hasCodec || now.result.sent === undefined || now.result.keyDerivesFrom !== before.result.keyDerivesFrom)
      return false;
    const [was, is] = [before, now].map(({ result }) => JSON.parse(result.sent.replace(/id-\d+/g, 'id')));
    return lostFields(was, is).every((name) => /^(secret|[b-i])$/.test(name ?? ''));
  };
}

const asynchronous = (schema) => ({
  '~standard': { version: 1, validate: async (input) => schema['~standard'].validate(input) },
});
const codec = { encode: (value) => inspect(value, { depth: null }), decode: String };
const formats = [{}, {}, {}, { type: { header: 'type' } }, { type: { jsonPointer: '/op' } }, { codec }];

function readersIn({ text, number, bigint, unknown, coerced, object, union, list, after, before }: Library) {
  const fields = [unknown, number, text, bigint, coerced('string'), union(text, number), list(union(bigint, number))];
  const { nests, hides, toMap, freezes, addsCycle } = objectChanges;
  return [
    object({}),
    object({}, 'passthrough'),
    union(object({ a: text, b: union(bigint, number) }, 'passthrough'), object({ a: list(unknown) }, 'passthrough')),
    ...[nests!, hides!, toMap!, freezes!, addsCycle!].map((change) => after(unknown, change)),
    ...fields.flatMap((a) => [
      a,
      object({ a }),
      object({ a, b: coerced('string') }),
      before(object({ a }), (each) => ({ ...each })),
    ]),
  ];
}

describe.each(Object.entries(libraries))('with %s', (name, library) => {
  test.for([
    { items: 2, depths: [0, 1, 1, 2], runs: 100 },
    { items: 15, depths: [1], runs: 30 },
  ])(
    'events with lists and records of $items items have the JSON and the derived key of 0.8.0',
    async ({ items, depths, runs }) => {
      const random = new Random(seed + items);
      const generator = new SchemaGenerator(library, random);
      let sentCount = 0;
      for (let run = 0; run < runs; run++) {
        const { schema, text, value } = generator.event(random.pick(depths), items);
        const options = {
          ...random.pick(formats),
          events: { placed: random.oneIn(8) ? asynchronous(schema) : schema },
        };
        const given = value();
        const isSent = await compare(
          text,
          async (sdk) => {
            const [record] = sdk.recordsOf(
              await sdk.validated(sdk.defineTopic('orders', options).event('placed', given)),
            );
            return { sent: String(record.value), keyDerivesFrom: String(sdk.withKeyBasis(record, record).value) };
          },
          withholds(name, text, 'codec' in options),
        );
        if (isSent) sentCount++;
      }
      expect(sentCount).toBeGreaterThan(runs * 0.6);
    },
  );

  test('the handler and the deduplicator get the values, refusals and warnings of 0.8.0', async () => {
    const [random, readers] = [new Random(seed), readersIn(library)];
    let decodedCount = 0;
    for (let run = 0; run < 600; run++) {
      const text = documentOf(random).replace(/^{"/, '{"type":"placed","');
      const index = random.below(readers.length);
      const schema = random.oneIn(8) ? asynchronous(readers[index]) : readers[index];
      const format = random.pick([null, null, {}, { type: false }]);
      const isDecoded = await compare(
        `schema ${index} and ${text}`,
        async (sdk) => {
          const decoder = format ? sdk.defineTopic('orders', { ...format, events: { placed: schema } }) : schema;
          const options = { decode: sdk.decodeFunctionOf(decoder), dedup: {} };
          const message = { topic: 'orders', key: null, value: Buffer.from(text), headers: [], decodedValue: null };
          await sdk.decodeValue(message, options);
          const observer = { warn: (warning: string) => warnings.push(warning) };
          if (sdk === current) sdk.roundingCheck(observer)([message]);
          else sdk.roundingCheck(() => {}, options, observer)({ messages: [message] });
          return [sdk.handledValueOf(message), message.decodedValue].map((each) => inspect(each, { depth: null }));
        },
        refusesRounded,
      );
      if (isDecoded) decodedCount++;
    }
    expect(decodedCount).toBeGreaterThan(200);
  });
});

test('a JSON pointer gives the keys and refusals of 0.8.0', async () => {
  const random = new Random(seed);
  let readCount = 0;
  for (let run = 0; run < 2_000; run++) {
    const text = random.pick(['', '', '', '', '\0\0\0\0\x01', '\ufeff', 'x']) + documentOf(random);
    const key = random
      .pick([['/a'], ['/b'], ['/b'], ['/a/0'], [''], ['/a', '/b']])
      .map((jsonPointer) => ({ jsonPointer }));
    const message = { value: Buffer.from(text), decodedValue: random.pick([undefined, null, { a: 'x' }]) };
    if (await compare(text, async (sdk) => sdk.createKeyReader(key)(message)?.toString())) readCount++;
  }
  expect(readCount).toBeGreaterThan(700);
});
