import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer } from '@sendonce/producer-core';
import { expect, test } from 'vitest';
import { type ConsumerMessage, type Redactor, retryThenDeadLetter, retryTopicsThenDeadLetter } from '../index.ts';
import { readAll, returnFrom } from '../testkit/dead-letters.testkit.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const topics = { payments: {}, retry: {}, dlq: {} };
const delays = [{ topic: 'retry', afterMs: 10 }];
const iban = 'DE89370400440532013000';
const pairsOf = ({ headers }: ConsumerMessage) => headers.map(([name, value]) => [name, value && String(value)]);

/** The reason in the retry topic, which must be that in the dead-letter topic. */
async function reasonFor(thrown: unknown, redact?: Redactor): Promise<string> {
  const group = new SimulatedGroup(1, { topics });
  let reason = '';
  await group.play(async () => {
    await group.send(['one']);
    const onFailure = retryTopicsThenDeadLetter({ producer: await group.producer(), topic: 'dlq', delays, redact });
    await group.consume({ handle: () => Promise.reject(thrown), onFailure });
    await group.until(() => group.eventsOf('message-parked').length === 1);
    reason = String((await readAll(group, 'retry'))[0]!.headers.get('delayed-error'));
    expect(String((await readAll(group, 'dlq'))[0]!.headers.get('parked-error'))).toBe(reason);
  });
  return reason;
}

const looped = new Error('outer', { cause: new Error('inner') });
(looped.cause as Error).cause = looped;
const circular: Record<string, unknown> = { status: 402 };
circular.self = circular;

test.for<[string, unknown, string]>([
  [
    'a cause',
    new Error('Failed query', { cause: new RangeError('negative') }),
    'Error: Failed query; caused by: RangeError: negative',
  ],
  [
    'a cause that its wrapper quotes',
    new Error('Failed: negative', { cause: new Error('negative') }),
    'Error: Failed: negative',
  ],
  [
    'an AggregateError',
    new AggregateError([new Error('v4'), 'v6']),
    'AggregateError; caused by: Error: v4; caused by: v6',
  ],
  ['a cycle of causes', looped, 'Error: outer; caused by: Error: inner'],
  [
    'an object as cause',
    new Error('Declined', { cause: { status: 402n } }),
    'Error: Declined; caused by: {"status":"402"}',
  ],
  [
    'an object with an error and a map',
    { why: new Error('no'), at: new Map([[1, 2]]) },
    '{"why":"Error: no","at":[[1,2]]}',
  ],
  ['a circular object', circular, '<ref *1> { status: 402, self: [Circular *1] }'],
  ['an object as message', { message: { field: 'iban' } }, '{"field":"iban"}'],
  ['an object that was converted', new Error(String({})), 'Error: (an object that was converted to a string)'],
])('the header gives the reason for %s', async ([, thrown, expected]) => {
  expect(await reasonFor(thrown)).toBe(expected);
});

test('a long message does not push out its cause', async () => {
  const reason = await reasonFor(new Error('😀'.repeat(3_000), { cause: new Error('violates constraint') }));
  expect(reason).toMatch(/^Error: 😀{400}.*…; caused by: Error: violates constraint$/u);
  expect(reason.length).toBeLessThanOrEqual(1_000);
});

test('redact gets each text whole, before it is shortened', async () => {
  const thrown = new Error(`${'x'.repeat(950)} ${iban} ${'x'.repeat(50)}`, { cause: new Error(`Key ${iban} exists`) });
  const reason = await reasonFor(thrown, async (text) => text.replaceAll(/DE\d{20}/g, '***'));
  expect(reason).toContain('Key *** exists');
  expect(reason).not.toContain('DE8');
});

test.for<[string, Redactor]>([
  ['throws', (text) => JSON.parse(text)],
  ['rejects', (text) => Promise.reject(new Error(text))],
  ['returns no string', (_, error) => error as string],
])('if redact %s, the message is moved without the reason', async ([, redact]) => {
  expect(await reasonFor(new Error(iban), redact)).toMatch(/^The reason is withheld: redact [a-z ]+\.$/);
});

test.for(['dlq', 'missing'])('redact also applies to logs and health (dead-letter topic: %s)', async (topic) => {
  const group = new SimulatedGroup(1, { topics });
  const shown: unknown[] = [];
  const log = (...line: unknown[]): void => void shown.push(line);
  const redact: Redactor = async (text) => text.replaceAll(iban, '***');
  await group.play(async () => {
    await group.send(['one', 'two']);
    const consumer = await group.consume({
      handleBatch: async (messages, { markDone }) => {
        if (messages[0]!.offset === 1n) await markDone(messages[0]!);
        throw new Error(`No account ${iban}`, { cause: new Error(`Key ${iban}`) });
      },
      onFailure: retryThenDeadLetter({ producer: await group.producer(), topic, attempts: 3, redact }),
      logger: { info: log, warn: log },
    });
    for (let seconds = 0; seconds < 150; seconds++) {
      await group.pause(1_000);
      shown.push(consumer.health());
    }
  });
  const text = JSON.stringify([shown, group.eventsOf('trouble').map(({ reason }) => reason)]);
  expect(text).toContain('No account ***');
  expect(text.includes(iban)).toBe(false);
});

test("the sender's headers survive a retry topic, dead-lettering and replays, whatever their names", async () => {
  const fields = ['topic', 'partition', 'offset', 'timestamp', 'group', 'attempts', 'error', 'error-code', 'at'];
  const own: [string, string | null][] = [
    ...fields.flatMap((field): [string, string][] => [
      [`parked-${field}`, 'mine'],
      [`delayed-${field}`, 'mine'],
    ]),
    ['returned-times', '7'],
    ['tag', 'a'],
    ['tag', null],
    ['parked-topic', 'mine too'],
  ];
  const group = new SimulatedGroup(1, { topics });
  const seen: ConsumerMessage[] = [];
  await group.play(async () => {
    await group.send(['one'], 0, { headers: own });
    await group.consume({
      dedup: createDeduplicator({ store: memoryStore(), namespace: 'n', onMissingKey: 'use-position' }),
      handle: (message) => Promise.reject(new Error(`attempt ${seen.push(message)}`)),
      onFailure: retryTopicsThenDeadLetter({ producer: await group.producer(), topic: 'dlq', delays }),
    });
    for (const round of [1, 2, 3]) {
      await group.until(() => group.eventsOf('message-parked').length === round);
      const { headers } = (await readAll(group, 'dlq'))[0]!;
      const reason = ['parked-error', 'parked-error-code'].map((name) => headers.get(name)?.toString());
      expect(reason).toEqual([`Error: attempt ${2 * round}`, undefined]);
      if (round < 3) expect(await returnFrom(group, 'dlq')).toMatchObject({ returned: 1 });
    }
  });
  expect(seen.map((message) => pairsOf(message).slice(0, own.length))).toEqual(Array(6).fill(own));
  expect(pairsOf(seen[4]!).slice(own.length)).toEqual([
    ['sendonce-first-code', ''],
    ['sendonce-positions', expect.any(String)],
    ['sendonce-timestamp', `931cc9bd:${seen[0]!.timestamp}`],
    ['returned-times', '2'],
    ['sendonce-replay-for', '70840ed6:ledger'],
  ]);
});

test.for([
  ['the producer', 'without', { topics }, 1_048_400],
  [
    'the topic',
    'without',
    { topics: { ...topics, retry: { maxMessageBytes: 2_000 }, dlq: { maxMessageBytes: 2_000 } } },
    1_820,
  ],
  [
    'the topic',
    'with',
    { topics: { ...topics, retry: { maxMessageBytes: 2_000 }, dlq: { maxMessageBytes: 2_000 } } },
    1_820,
  ],
] as const)(
  'a record near the limit of %s is moved with shortened headers, %s transactions',
  async ([, mode, options, bytes]) => {
    const group = new SimulatedGroup(1, options);
    const { cluster, runtime } = group;
    await group.play(async () => {
      await group.send(['x'.repeat(bytes)]);
      await using transactions = await createProducer({
        transport: cluster.transport(),
        runtime,
        transactionalId: 't',
      });
      await using consumer = await group.consume({
        transactions: mode === 'with' ? transactions : undefined,
        handle: () => Promise.reject(new Error('y'.repeat(900), { cause: new RangeError('no account') })),
        onFailure: retryTopicsThenDeadLetter({ producer: await group.producer(), topic: 'dlq', delays }),
      });
      await group.until(() => group.eventsOf('message-parked').length === 1);
      const [letter, ...others] = await readAll(group, 'dlq');
      expect([letter!.value!.length, others]).toEqual([bytes, []]);
      expect(pairsOf(letter!)).toEqual([
        ['parked-topic', 'payments'],
        ['parked-partition', '0'],
        ['parked-offset', '0'],
        ['parked-group', 'ledger'],
        ['parked-error', 'no account'],
      ]);
      await group.send(['small'], 0, { topic: 'dlq', headers: letter!.headers });
      await consumer.close();
      expect(await returnFrom(group, 'dlq', ({ value }) => String(value) === 'small')).toMatchObject({ left: 1 });
      expect(await returnFrom(group, 'dlq')).toMatchObject({ returned: 1 });
    });
  },
);

test('if even the shortest headers are too long, the error says what to raise', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: {}, dlq: { maxMessageBytes: 2_000 } } });
  await group.play(async () => {
    await group.send(['x'.repeat(2_000)]);
    const onFailure = retryThenDeadLetter({ producer: await group.producer(), topic: 'dlq', attempts: 1 });
    const consumer = await group.consume({ handle: () => Promise.reject(new Error('no')), onFailure });
    await group.pause(10_000);
    expect(consumer.health().blocked[0]!.reason).toMatch(
      /"dlq".* max\.message\.bytes .* maxRequestSize to at least 2\d{3}\./,
    );
    expect(group.committed() ?? 0).toBe(0);
  });
});

test('a missing dead-letter or retry topic is reported at the start', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: {}, there: {} } });
  await group.play(async () => {
    const producer = await group.producer();
    await group.consume({ handle: () => {}, onFailure: retryTopicsThenDeadLetter({ producer, topic: 'dlq', delays }) });
    for (const topic of ['other', 'there'])
      await group.consume({ groupId: topic, handle: () => {}, onFailure: retryThenDeadLetter({ producer, topic }) });
    await group.pause(1_000);
  });
  expect(group.warnings.flatMap((line) => /^The (.*) does not exist/.exec(line)?.[1] ?? [])).toEqual([
    'retry topic "retry"',
    'dead-letter topic "dlq"',
    'dead-letter topic "other"',
  ]);
});
