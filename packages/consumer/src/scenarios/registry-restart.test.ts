import { expect, test } from 'vitest';
import { retryThenDeadLetter, UnprocessableError } from '../index.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const refused = Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' });
const notFound = Object.assign(new Error('Schema not found'), { status: 404, errorCode: 40403 });

interface Scene {
  /** Makes the decoder throw what `errorFor` returns for a value, and lets `ms` pass. */
  answer(errorFor: (value: string) => Error | null, ms: number): Promise<void>;
  send(values: readonly string[], partition?: number): Promise<unknown>;
  outcomes(): { handled: string[]; deadLetters: number };
}

async function play(script: (scene: Scene) => Promise<void>, options: object = {}): Promise<void> {
  const group = new SimulatedGroup(2, { topics: { payments: { partitions: 2 }, dlq: {} } });
  const handled: string[] = [];
  let errorOf: (value: string) => Error | null = () => refused;
  await group.play(async () => {
    const producer = await group.producer();
    await group.consume({
      decode(bytes: Buffer | null) {
        const error = errorOf(String(bytes));
        if (error !== null) throw error;
        return String(bytes);
      },
      handle: ({ value }) => handled.push(value),
      onFailure: retryThenDeadLetter({ producer, topic: 'dlq', attempts: 1 }),
      ...options,
    });
    await script({
      async answer(errorFor, ms) {
        errorOf = errorFor;
        await group.pause(ms);
      },
      send: (values, partition = 0) =>
        Promise.all(values.map((value) => producer.send({ topic: 'payments', partition, key: value, value }))),
      outcomes: () => ({ handled: handled.toSorted(), deadLetters: group.eventsOf('message-parked').length }),
    });
  });
}

test.for([{}, { holdKeys: true }])('events wait while a restarted registry loads its schemas, with %o', (options) =>
  play(async ({ answer, send, outcomes }) => {
    await send(['a', 'b']);
    await answer(() => refused, 100_000);
    await answer(() => notFound, 10_000);
    await send(['first seen while it loads'], 1);
    await answer(() => new Error('No schema', { cause: notFound }), 10_000);
    await answer(() => null, 20_000);
    expect(outcomes()).toEqual({ handled: ['a', 'b', 'first seen while it loads'], deadLetters: 0 });
  }, options),
);

test('events wait again when the registry restarts a second time', () =>
  play(async ({ answer, send, outcomes }) => {
    await send(['a']);
    for (let restart = 0; restart < 2; restart++) {
      await answer(() => refused, 60_000);
      await answer(() => notFound, 20_000);
    }
    await answer(() => null, 10_000);
    expect(outcomes()).toEqual({ handled: ['a'], deadLetters: 0 });
  }));

let lookups = 0;
test.for<[string, (value: string) => Error | null]>([
  ['the registry is back', (value) => (value === 'other' ? null : notFound)],
  ["another partition's outage goes on", (value) => (value === 'other' ? refused : notFound)],
  ['every third lookup fails', (value) => (value === 'other' ? null : ++lookups % 3 === 0 ? refused : notFound)],
])('unknown schema IDs share one bounded wait if %s', ([, errorFor]) =>
  play(async ({ answer, send, outcomes }) => {
    await Promise.all([send(Array(20).fill('unknown')), send(['other'], 1)]);
    await answer(() => refused, 20_000);
    await answer(errorFor, 50_000);
    expect(outcomes().deadLetters).toBe(20);
  }),
);

test('an unknown schema ID is dead-lettered at once when the last outage is long past', () =>
  play(async ({ answer, send, outcomes }) => {
    const errorFor = (value: string): Error | null => (value === 'a' ? null : notFound);
    await send(['a']);
    await answer(() => refused, 20_000);
    await answer(errorFor, 30_000);
    await send(['unknown']);
    await answer(errorFor, 1_000);
    expect(outcomes()).toEqual({ handled: ['a'], deadLetters: 1 });
  }));

test.for([new RangeError('Truncated'), new UnprocessableError('Given up', { cause: notFound })])(
  'directly after an outage, an event that fails with %s is dead-lettered at its next retry',
  (error) =>
    play(async ({ answer, send, outcomes }) => {
      await send(['a']);
      await answer(() => refused, 20_000);
      await answer(() => error, 7_000);
      expect(outcomes().deadLetters).toBe(1);
    }),
);
