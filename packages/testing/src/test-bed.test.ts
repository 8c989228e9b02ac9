import { createClient, defineTopic } from '@sendonce/client';
import { afterAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { z } from 'zod';
import { createTestBed } from './index.ts';

const bed = createTestBed({ topics: { a: {}, b: {} } });
beforeEach(bed.reset);
afterAll(bed.close);

test.each([
  ['an empty URL', ''],
  ["another database's URL", 'mysql://user:hunter2@localhost/shop'],
  ['a pool', { connect() {}, query() {} }],
  ['null', null],
])('%s in postgres is refused, and not echoed', (_, postgres) => {
  expect(() => createTestBed({ postgres } as object)).toThrow(/^postgres must be a URL such as (?!.*hunter2)/);
});

test('a misspelt option is refused', () => {
  expect(() => createTestBed({ postgress: 'postgres://localhost' } as object)).toThrow('postgress');
});

test('missing programs are an error that names the alternatives', async () => {
  const own = createTestBed({ postgres: { programs: import.meta.dirname } });
  await expect(own.database()).rejects.toThrow(/are not in .*URL.*PGlite/);
});

test('a closed bed refuses work, and can be closed again', async () => {
  const own = createTestBed();
  await Promise.all([own.close(), own.close()]);
  for (const method of [own.database, own.client, own.idle, own.reset])
    await expect(method()).rejects.toMatchObject({ code: 'TEST_BED' });
});

test("idle and reset know a service's own client, and its Kafka is refused after the reset", async () => {
  const { kafka } = bed;
  const sendonce = await createClient({ kafka });
  const handle = vi.fn();
  await sendonce.consume({ groupId: 'g', topics: ['a'], handle });
  kafka.faults.loseReply({ topic: 'a' });
  await sendonce.publish({ topic: 'a', value: 'x' });
  await bed.idle();
  expect(handle).toHaveBeenCalledTimes(1);

  await bed.reset();
  expect(sendonce.health().state).toBe('closed');
  expect(bed.kafka.records('a')).toEqual([]);
  await expect(createClient({ kafka })).rejects.toThrow('then read bed.kafka');
});

test('a reset does not wait for a client that waits for Kafka, which is refused when it has started', async () => {
  const { kafka } = bed;
  kafka.broker(1).kill();
  const refused = expect(bed.client()).rejects.toThrow('has been reset');
  await bed.idle();
  await bed.reset();
  kafka.broker(1).restart();
  await refused;
});

test("idle rejects with a handler's error unless failFast is off, and names what is left after its timeout", async () => {
  const [one, other] = [await bed.client(), await bed.client()];
  await other.consume({ groupId: 'g', topics: ['a'], handle: () => Promise.reject(new Error('broken')) });
  await one.publish({ topic: 'a', value: 'x' });
  await expect(bed.idle()).rejects.toThrow('broken');
  await expect(bed.idle({ failFast: false, timeoutMs: 200 })).rejects.toMatchObject({ code: 'NOT_IDLE' });
});

test('idle and reset work under fake timers', async () => {
  vi.useFakeTimers();
  const sendonce = await bed.client();
  const handle = vi.fn();
  await sendonce.consume({ groupId: 'g', topics: ['a'], handle });
  await sendonce.publish({ topic: 'a', value: 'x' });
  await bed.idle();
  await bed.reset();
  vi.useRealTimers();
  expect(handle).toHaveBeenCalledTimes(1);
});

describe('two consume calls of one client in one group', () => {
  const email = () => 'email';
  const invoice = () => 'invoice';
  const first = { groupId: 'g', topics: ['a'], handle: email };

  test.each([
    ['the same topic', { topics: ['b', 'a'], handle: invoice }],
    ['a comma-separated list', { topics: 'b, a', handle: invoice }],
    ['a pattern', { topics: /^a/, handle: invoice }],
    ['a definition', { topics: [defineTopic('a', { events: { placed: z.object({}) } })], handle: invoice }],
    ['a batch handler', { handle: undefined, handleBatch: invoice }],
  ])('fail idle with different handlers and %s', async (_, second) => {
    const { consume } = await bed.client();
    await Promise.all([consume(first), consume({ ...first, ...(second as object) })]);
    await expect(bed.idle()).rejects.toMatchObject({
      code: 'MISTAKE_FOUND',
      message: expect.stringMatching(/topic "a" in group "g", with different handlers.*own groupId/),
    });
    await bed.idle();
  });

  test('are forgotten by a reset', async () => {
    const { consume } = await bed.client();
    for (const handle of [email, invoice]) await consume({ ...first, handle });
    await bed.reset();
    await expect(bed.idle()).resolves.toBeUndefined();
  });

  test('are no mistake with the same handler or code, another topic, group or client, or after a close', async () => {
    const [one, other] = [await bed.client(), await bed.client()];
    await one.consume(first);
    await one.consume(first);
    await one.consume({ ...first, topics: ['b'], handle: invoice });
    await other.consume({ ...first, handle: invoice });
    await (await one.consume({ ...first, groupId: 'h', handle: invoice })).close();
    await one.consume({ ...first, groupId: 'h' });
    for (const member of [1, 2]) await one.consume({ ...first, groupId: 'i', handle: () => member });
    await expect(bed.idle()).resolves.toBeUndefined();
  });
});
