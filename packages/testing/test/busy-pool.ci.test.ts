/** `pg` calls back in the async context of whoever freed or opened a connection. A write must still count as that of the code that asked for it. */
import { outside } from '@sendonce/client';
import { Pool } from 'pg';
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { createTestBed } from '../src/index.ts';

const bed = createTestBed({ topics: { a: {} } });
const postgres = await bed.database();
await postgres.query('CREATE TABLE log (n int)');
const insert = 'INSERT INTO log VALUES (1)';
const mistake = {
  code: 'MISTAKE_FOUND',
  message: expect.stringMatching(/INSERT INTO log on another connection, at .*busy-pool/),
};
let other: Pool;

beforeEach(async () => {
  await bed.reset();
  other = new Pool({ connectionString: postgres.url, max: 1 });
});
afterEach(() => other.end());
afterAll(bed.close);

async function handleOne(handle: () => unknown): Promise<void> {
  const sendonce = await bed.client({ postgres, logger() {} });
  await sendonce.consume({ groupId: 'g', topics: ['a'], handle });
  await sendonce.publish({ topic: 'a', value: 'x' });
}

test("a route's write that waits for a handler's connection is no mistake", async () => {
  const [taken, queued, written] = Array.from({ length: 3 }, () => Promise.withResolvers<void>());
  await handleOne(async () => {
    const connection = await other.connect();
    taken!.resolve();
    await queued!.promise;
    connection.release();
    await written!.promise;
  });
  await taken!.promise;
  const write = other.query(insert);
  queued!.resolve();
  await write.then(() => written!.resolve());
  await expect(bed.idle()).resolves.toBeUndefined();
});

test("a route's write in a callback, on a connection that a running handler has opened, is no mistake", async () => {
  const [opened, written] = [Promise.withResolvers<void>(), Promise.withResolvers<unknown>()];
  await handleOne(async () => {
    await other.query('SELECT');
    opened.resolve();
    await written.promise;
  });
  await opened.promise;
  void other.query('SELECT', () => other.query(insert, written.resolve));
  await expect(bed.idle()).resolves.toBeUndefined();
});

test("a write in outside() that waits for the handler's read is no mistake", async () => {
  await handleOne(() => Promise.all([other.query('SELECT'), outside(() => other.query(insert))]));
  await expect(bed.idle()).resolves.toBeUndefined();
});

test.each([
  ['query', () => other.query(insert)],
  [
    "connect's callback",
    () => new Promise((end) => other.connect((_, client, release) => end(client!.query(insert).finally(release)))),
  ],
])("a handler's write through %s, which waits for a route's connection, is a mistake", async (_, write) => {
  const held = await other.connect();
  const queued = Promise.withResolvers<void>();
  await handleOne(() => Promise.all([write(), queued.resolve()]));
  await queued.promise;
  held.release();
  await expect(bed.idle()).rejects.toMatchObject(mistake);
});

test('a write that a handler does not await is a mistake, even if it gets its connection after the commit', async () => {
  const held = await other.connect();
  let write: Promise<unknown> | undefined;
  await handleOne(() => {
    write = other.query(insert);
  });
  const error = await bed.idle().catch((thrown) => thrown);
  held.release();
  await write;
  expect(error).toMatchObject(mistake);
});

test('a write by a queue that an ended handler has started is no mistake', async () => {
  const job = Promise.withResolvers<string>();
  let worker: Promise<unknown> | undefined;
  await handleOne(() => {
    worker = job.promise.then((sql) => other.query(sql));
  });
  await bed.idle();
  job.resolve(insert);
  await worker;
  await expect(bed.idle()).resolves.toBeUndefined();
});
