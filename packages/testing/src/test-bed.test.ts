import { setTimeout as delay } from 'node:timers/promises';
import { type Client, createClient, NotYetError } from '@sendonce/client';
import { afterAll, beforeEach, expect, test, vi } from 'vitest';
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
  for (const method of [own.database, own.client, own.idle, own.makeDue, own.reset])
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

test('a second handler for a group’s topic is refused as in production, but not in another client or after a reset', async () => {
  const consume = (client: Pick<Client, 'consume'>) => client.consume({ groupId: 'g', topics: ['a'], handle() {} });
  const one = await bed.client();
  await consume(one);
  await expect(consume(one)).rejects.toThrow('another handler');
  await consume(await bed.client());
  await bed.reset();
  await consume(await bed.client());
});

test.each([{}, { concurrency: 2 }, { holdKeys: true }])(
  'idle passes waits, and makeDue ends them, with %o',
  async (options) => {
    const paid: string[] = [];
    let isOpen = false;
    const handle = async ({ value }: { readonly value: unknown }) => {
      if (String(value) === 'large' && !isOpen) throw new NotYetError('The bank is closed.', { delayMs: 3_600_000 });
      // A slow handler shows whether idle waits for the work beside a waiting event.
      await delay(50);
      paid.push(String(value));
    };
    const { kafka } = bed;
    const members = await Promise.all([createClient({ kafka }), createClient({ kafka })]);
    await Promise.all(members.map((member) => member.consume({ groupId: 'g', topics: ['a'], handle, ...options })));
    await members[0].publish({ topic: 'a', partition: 0, key: 'ann', value: 'large' });
    await bed.idle();
    await members[0].publish({ topic: 'a', partition: 0, key: 'bob', value: 'small' });
    await bed.idle();
    expect(paid).toEqual(Object.keys(options).length === 0 ? [] : ['small']);
    expect(members.flatMap((member) => member.health().reasons)).toEqual([]);
    isOpen = true;
    expect(await bed.makeDue()).toBe(1);
    await bed.idle();
    expect(paid.toSorted()).toEqual(['large', 'small']);
  },
);

test('a NotYetError inside a call makes the event wait, even if the handler catches it', async () => {
  const sendonce = await createClient({ kafka: bed.kafka, logger() {} });
  const pay = vi.fn().mockRejectedValueOnce(new NotYetError('The bank is closed.', { delayMs: 3_600_000 }));
  await sendonce.consume({ groupId: 'g', topics: ['a'], handle: (_, { call }) => call('pay', pay).catch(() => {}) });
  await sendonce.publish({ topic: 'a', value: 'x' });
  await bed.idle();
  expect(await bed.makeDue()).toBe(1);
  await bed.idle();
  expect(pay).toHaveBeenCalledTimes(2);
});

/** Starts two members of a group whose handler fails for every event but "healthy". */
async function startLadder(retryDelaysMs: number[], options = {}) {
  const runs: string[] = [];
  const handle = async ({ value }: { readonly value: unknown }) => {
    // A slow handler shows whether idle waits for the work beside a waiting event.
    await delay(20);
    runs.push(String(value).trim());
    if (String(value) !== 'healthy') throw new Error('The endpoint is down.');
  };
  const members = await Promise.all([bed.client({ logger() {} }), bed.client({ logger() {} })]);
  const group = { groupId: 'g', topics: ['a'], deadLetterTopic: 'g.dlq', retryDelaysMs, handle, ...options };
  const consumers = await Promise.all(members.map((member) => member.consume(group)));
  const publish = (value: string) => members[0].publish({ topic: 'a', value });
  return { runs, consumers, publish, idle: () => bed.idle({ failFast: false }) };
}

test.each([{}, { concurrency: 4 }])('each makeDue ends one delay of a retry ladder, with %o', async (options) => {
  const { runs, consumers, publish, idle } = await startLadder([10_000, 600_000, 86_400_000], options);
  for (const value of ['x', 'y', 'healthy']) await publish(value);
  await idle();
  expect(consumers.map((each) => each.makeDue())).toEqual([0, 0]);
  for (const attempts of [1, 2, 3]) {
    expect([runs.length, bed.kafka.records('g.dlq')]).toEqual([2 * attempts + 1, []]);
    expect(await bed.makeDue()).toBe(2);
    await idle();
  }
  expect([runs.length, bed.kafka.records('g.dlq').length, await bed.makeDue()]).toEqual([9, 2, 0]);
});

test('an event that reaches a retry topic after makeDue waits for its own delay', async () => {
  const { runs, publish, idle } = await startLadder([600_000]);
  await publish('early');
  await idle();
  await bed.makeDue();
  await publish('late');
  await idle();
  expect(runs.toSorted()).toEqual(['early', 'early', 'late']);
  expect(await bed.makeDue()).toBe(1);
});

test('makeDue ends the delay of retries that do not fit in memory', async () => {
  const { runs, publish, idle } = await startLadder([600_000], { fetchAheadBytes: 65_536 });
  for (let index = 0; index < 8; index++) await publish('large'.padEnd(100_000));
  await idle();
  expect(await bed.makeDue()).toBe(8);
  await idle();
  expect(runs).toHaveLength(16);
});

test('idle waits for a short retry delay, and passes the long one after it', async () => {
  const { runs, publish, idle } = await startLadder([200, 600_000]);
  await publish('x');
  await idle();
  expect([runs.length, await bed.makeDue()]).toEqual([2, 1]);
});
