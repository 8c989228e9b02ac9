import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer } from '@sendonce/producer-core';
import * as v from 'valibot';
import { expect, expectTypeOf, test } from 'vitest';
import { z } from 'zod';
import {
  type ConsumerMessage,
  createConsumer,
  type Decoder,
  type MessageHandler,
  messagesOf,
  type OffsetTransaction,
  retryThenDeadLetter,
  retryTopicsThenDeadLetter,
  UnprocessableError,
} from '../index.ts';
import { readAll } from '../testkit/dead-letters.testkit.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const Payment = z.object({ id: z.string(), amount: z.number() });
type Payment = z.infer<typeof Payment>;
const ValibotPayment = v.object({ id: v.string(), amount: v.number() });
const payment = (id: string): string => JSON.stringify({ id, amount: 1 });
const topics = { payments: {}, retry: {}, dlq: {} };
const refused = Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' });

async function sendAll(group: SimulatedGroup, values: readonly (string | Buffer | null)[]): Promise<void> {
  const producer = await group.producer();
  await Promise.all(values.map((value) => producer.send({ topic: 'payments', value })));
}

const deadLettering = async (group: SimulatedGroup, attempts = 10) =>
  retryThenDeadLetter({ producer: await group.producer(), topic: 'dlq', attempts });

test('the type of the value follows the decoder', () => {
  const base = { transport: new SimulatedGroup().cluster.transport(), groupId: 'g', topics: 't' };
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n' });
  const typed: MessageHandler<unknown, Payment> = () => {};
  const untyped = (_: ConsumerMessage): void => {};
  const programs = [
    () => createConsumer({ ...base, handle: ({ value }) => expectTypeOf(value).toEqualTypeOf<Buffer | null>() }),
    () => createConsumer({ ...base, handle: untyped }),
    () => createConsumer<unknown, unknown>({ ...base, handleBatch: (messages) => messages.forEach(untyped) }),
    () =>
      createConsumer({ ...base, handle: ({ value }) => expectTypeOf(value).toEqualTypeOf<Payment>(), decode: Payment }),
    () =>
      createConsumer({
        ...base,
        decode: v.nullable(v.pipe(v.string(), v.transform(Number))),
        handle: ({ value }) => expectTypeOf(value).toEqualTypeOf<number | null>(),
      }),
    () =>
      createConsumer({
        ...base,
        dedup,
        decode: async (bytes) => Number(bytes),
        handleBatch: ([first], { markDone, fences }) => {
          expectTypeOf(first!.value).toEqualTypeOf<number>();
          return fences.length > 0 && markDone(first!);
        },
      }),
    () =>
      expectTypeOf(messagesOf({ ...base, decode: Payment }).next).returns.resolves.toEqualTypeOf<
        IteratorResult<ConsumerMessage<Payment>, void>
      >(),
    () => createConsumer({ ...base, decode: Payment as Decoder<Payment>, handle: typed }),
    // @ts-expect-error Without a decoder, the value is bytes.
    () => createConsumer({ ...base, handle: typed }),
    // @ts-expect-error With one, it is not.
    () => createConsumer({ ...base, decode: Payment, handle: untyped }),
  ];
  expectTypeOf(programs).items.toBeFunction();
});

const parse = (bytes: Buffer | null): Payment => {
  const parsed: unknown = JSON.parse(String(bytes));
  bytes?.fill(0);
  return Payment.parse(parsed);
};
const decoders: Record<string, Decoder<Payment>> = {
  zod: Payment,
  'asynchronous zod': Payment.refine(async () => true),
  valibot: ValibotPayment,
  'a function that overwrites the bytes': parse,
  'an asynchronous function': async (bytes) => parse(bytes),
};

for (const form of ['handle', 'handleBatch'] as const) {
  test.for(Object.keys(decoders))(`${form}, %s: only an invalid value is dead-lettered, at once`, async (name) => {
    const group = new SimulatedGroup(1, { topics });
    const invalid = '{"id":"b","amount":"1"}';
    const handled: Payment[] = [];
    await group.play(async () => {
      await sendAll(group, [payment('a'), invalid, payment('c'), payment('d')]);
      const delays = [{ topic: 'retry', afterMs: 60_000 }];
      const note = ({ value }: ConsumerMessage<Payment>): void => void handled.push(value);
      await group.consume<unknown, unknown, never, Payment>({
        decode: decoders[name]!,
        ...(form === 'handle' ? { handle: note } : { handleBatch: (all) => all.forEach(note) }),
        onFailure: retryTopicsThenDeadLetter({ producer: await group.producer(), topic: 'dlq', delays }),
      });
      await group.until(() => group.committed() === 4);
      const [letter, ...others] = await readAll(group, 'dlq');
      expect([String(letter!.value), others]).toEqual([invalid, []]);
      expect(String(letter!.headers.get('parked-error'))).toMatch(/The value is invalid: amount: Invalid/);
      expect(String(letter!.headers.get('parked-error-code'))).toBe('INVALID_VALUE');
    });
    expect(handled).toEqual(['a', 'c', 'd'].map((id) => ({ id, amount: 1 })));
    expect(group.eventsOf('message-failed')).toEqual([]);
  });
}

test('a schema reads JSON after a byte order mark or registry frame, and says why it cannot read the rest', async () => {
  const group = new SimulatedGroup(1, { topics });
  const utf16 = (id: string): Buffer => Buffer.from(`\ufeff${payment(id)}`, 'utf16le');
  const valid = [`\ufeff${payment('bom')}`, utf16('le'), utf16('be').swap16(), `\0\0\0\0\x07${payment('framed')}`];
  const invalid = [Buffer.from(payment('é'), 'latin1'), Buffer.from(''), Buffer.from('\0\0\0\0\x07\x02a'), null];
  const ids: string[] = [];
  await group.play(async () => {
    await sendAll(group, [...valid, ...invalid]);
    await group.consume({
      decode: Payment,
      handle: ({ value }) => ids.push(value.id),
      onFailure: await deadLettering(group),
    });
    await group.until(() => group.committed() === 8);
    const letters = await readAll(group, 'dlq');
    expect(letters.map(({ value }) => value)).toEqual(invalid);
    expect(letters.map(({ headers }) => String(headers.get('parked-error')))).toEqual(
      ['not UTF-8', 'not JSON', 'schema registry frame', 'a tombstone'].map((text) => expect.stringContaining(text)),
    );
  });
  expect(ids).toEqual(['bom', 'le', 'be', 'framed']);
});

test('without a failure policy an invalid value blocks its partition, after a tombstone that the schema allows', async () => {
  const group = new SimulatedGroup(1);
  const values: unknown[] = [];
  await group.play(async () => {
    await sendAll(group, [null, '{}', payment('c')]);
    const consumer = await group.consume({ decode: Payment.nullable(), handle: ({ value }) => values.push(value) });
    await group.pause(100_000);
    expect(consumer.health().blocked[0]!.reason).toBe('The message at offset 1 failed: error INVALID_VALUE');
    expect(group.warnings[0]).toMatch(/offset 1 failed: The value is invalid: id: .*; amount: /);
    expect([values, group.committed()]).toEqual([[null], 1]);
  });
});

test('messagesOf yields decoded values, and throws at an invalid one', async () => {
  const group = new SimulatedGroup(1);
  const ids: string[] = [];
  await group.play(async () => {
    await sendAll(group, [payment('a'), '{}']);
    const { cluster, runtime } = group;
    const options = { transport: cluster.transport(), runtime, groupId: 'ledger', topics: 'payments', untilEnd: true };
    const read = async (): Promise<void> => {
      for await (const { value } of messagesOf({ ...options, decode: Payment })) ids.push(value.id);
    };
    await expect(read()).rejects.toMatchObject({ code: 'INVALID_VALUE', message: expect.stringContaining('offset 1') });
  });
  expect([ids, group.committed()]).toEqual([['a'], 1]);
});

for (const form of ['handle', 'handleBatch'] as const) {
  test.for(['nothing', 'dedup', 'transactions'])(
    `${form} with %s: an outage waits, and is no attempt`,
    async (layer) => {
      const group = new SimulatedGroup(1, { topics });
      const { cluster, runtime } = group;
      const handled: string[] = [];
      let isDown = true;
      await group.play(async () => {
        await sendAll(group, ['{}', payment('a'), payment('new'), payment('c')]);
        await using transactions = await createProducer({
          transport: cluster.transport(),
          runtime,
          transactionalId: 't',
        });
        const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n', onMissingKey: 'use-position' });
        const note = (messages: readonly ConsumerMessage<Payment>[], { attempt }: { attempt: number }): void => {
          for (const { value } of messages) handled.push(`${value.id} ${attempt}`);
        };
        await using consumer = await group.consume<unknown, unknown, OffsetTransaction, Payment>({
          decode: async (bytes: Buffer | null) => {
            if (isDown && bytes!.includes('new')) throw new Error('No schema', { cause: refused });
            return parse(bytes);
          },
          ...(form === 'handle' ? { handle: (message, context) => note([message], context) } : { handleBatch: note }),
          ...(layer === 'dedup' && { dedup }),
          ...(layer === 'transactions' && { transactions }),
          onFailure: await deadLettering(group, 1),
        });
        await group.pause(200_000);
        expect(consumer.health().blocked[0]!.reason).toMatch(
          /offset 2 failed: Waiting for .* schema registry: error ECONNREFUSED$/,
        );
        expect(handled).toEqual(['a 1']);
        isDown = false;
        await group.until(() => group.committed() === 4);
        expect((await readAll(group, 'dlq')).map(({ value }) => String(value))).toEqual(['{}']);
      });
      expect(handled).toEqual(['a 1', 'new 1', 'c 1']);
    },
  );
}

test('a retry gets a fresh value, and in a retry topic the decoder is given the original topic', async () => {
  const group = new SimulatedGroup(1, { topics });
  const seen: string[] = [];
  await group.play(async () => {
    await sendAll(group, [payment('a')]);
    const delays = [{ topic: 'retry', afterMs: 10 }];
    await group.consume({
      decode: (bytes, { topic }) => ({ ...parse(bytes), topic }),
      handle: ({ topic, value }) => {
        seen.push(`${topic} ${value.topic} ${value.amount++}`);
        throw new Error('no');
      },
      onFailure: retryTopicsThenDeadLetter({ producer: await group.producer(), topic: 'dlq', delays }),
    });
    await group.until(() => group.eventsOf('message-parked').length === 1);
    expect(String((await readAll(group, 'dlq'))[0]!.value)).toBe(payment('a'));
  });
  expect(seen).toEqual(['payments payments 1', 'retry payments 1']);
});

test('a deduplicator that retries a failed batch passes fresh values', async () => {
  const group = new SimulatedGroup(1);
  const amounts: number[] = [];
  await group.play(async () => {
    await sendAll(group, [payment('a'), payment('b')]);
    await group.consume({
      decode: Payment,
      dedup: createDeduplicator({ store: memoryStore(), namespace: 'n', key: { jsonPointer: '/id' } }),
      handleBatch: (messages) => {
        for (const { value } of messages) amounts.push(value.amount++);
        if (messages.length > 1) throw new Error('no');
      },
    });
    await group.until(() => group.committed() === 2);
  });
  expect(amounts).toEqual([1, 1, 1, 1]);
});

test("a decoder's UnprocessableError keeps its code, whatever its cause", async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    await sendAll(group, ['x']);
    await group.consume({
      decode: () => Promise.reject(new UnprocessableError('Retired', { code: 'RETIRED', cause: refused })),
      handle: () => {},
      onFailure: await deadLettering(group),
    });
    await group.until(() => group.committed() === 1);
  });
  expect(group.eventsOf('message-parked')).toMatchObject([{ error: { code: 'RETIRED' } }]);
});

test('a decode option that is neither a function nor a schema is refused', async () => {
  const options = { decode: { type: 'object' } as never, handle: () => {} };
  await expect(new SimulatedGroup().consume(options)).rejects.toMatchObject({ code: 'CONFIG', fields: ['decode'] });
});

test('messages can be passed to JSON.stringify: in a handler, decoded, in a policy and in a loop', async () => {
  const group = new SimulatedGroup(1);
  const texts: string[] = [];
  await group.play(async () => {
    await group.send(['7'], 0, { headers: { a: 'b' } });
    await group.consume({
      decode: (bytes) => ({ amount: BigInt(String(bytes)) }),
      handle: (message) => Promise.reject(texts.push(JSON.stringify(message))),
      onFailure: ({ message }) => ({ outcome: texts.push(JSON.stringify(message)) > 0 ? 'skipped' : 'retry' }),
    });
    await group.until(() => group.committed() === 1);
    texts.push(JSON.stringify((await readAll(group, 'payments'))[0]));
  });
  const bytes = (text: string) => Buffer.from(text).toJSON();
  const common = { topic: 'payments', partition: 0, offset: '0', key: null, headers: [['a', bytes('b')]] };
  expect(texts.map((text) => JSON.parse(text))).toMatchObject(
    [{ amount: '7' }, bytes('7'), bytes('7')].map((value) => ({ ...common, value })),
  );
});

test('a handler that a deduplicator calls again, as after a serialization failure, gets an unchanged value', async () => {
  const group = new SimulatedGroup(1, { topics });
  const amounts: number[] = [];
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n', key: { jsonPointer: '/id' } });
  const process = dedup.process.bind(dedup);
  dedup.process = (message, handle, at) =>
    process(message, (...given) => Promise.resolve(handle(...given)).then(() => handle(...given)), at);
  await group.play(async () => {
    await sendAll(group, [payment('a')]);
    await group.consume({ decode: Payment, dedup, handle: ({ value }) => amounts.push(value.amount++) });
    await group.until(() => group.committed() === 1);
  });
  expect(amounts).toEqual([1, 1]);
});
