import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { PGlite } from '@electric-sql/pglite';
import { joined, outside } from '@sendonce/client';
import { startPostgres } from '@sendonce/test-services/databases';
import { drizzle } from 'drizzle-orm/node-postgres';
import { drizzle as onPGlite } from 'drizzle-orm/pglite';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { createTestBed } from '../src/index.ts';
import { checkParallelRoutes, type Orm, orms, startService, topics } from './orms.testkit.ts';

const server = await startPostgres();
afterAll(() => server.close());
const event = { topic: 'runs', value: 'a' };
const row = { run: 'a', leg: 'route' };

function useOrm(name: string, isJoined: boolean) {
  const bed = createTestBed({ topics, postgres: server.url });
  const service = { bed } as { bed: typeof bed; pool: Awaited<ReturnType<typeof bed.database>>; orm: Orm };
  beforeAll(async () => {
    service.pool = await bed.database();
    service.orm = await orms[name]!(service.pool, isJoined);
  });
  beforeEach(bed.reset);
  afterAll(async () => {
    await bed.reset();
    await service.orm.end?.();
    await bed.close();
  });
  return service;
}

describe.each(Object.keys(orms))('%s', (name) => {
  describe('joined', () => {
    const service = useOrm(name, true);

    test.each([false, true])('parallel routes commit or roll back with their events (reruns: %s)', async (reruns) => {
      const { bed, pool, orm } = service;
      await checkParallelRoutes(bed, orm, await startService(bed, pool, orm, reruns));
    });

    test.each(['publish', 'cancel'])(
      'a %s that omits the transaction fails idle, even if the route hides the error',
      async (method) => {
        const { bed, pool, orm } = service;
        const sendonce = await startService(bed, pool, orm);
        const route = orm.transaction(async (transaction) => {
          await orm.add(row, transaction);
          await (method === 'publish' ? sendonce.publish(event) : sendonce.cancel('a'));
        });
        await route.catch(() => {});
        await expect(bed.idle()).rejects.toMatchObject({
          code: 'MISTAKE_FOUND',
          message: expect.stringMatching(
            `sendonce.${method}, at .*orms.long.test.ts:\\d+.*\\{ transaction \\}.*outside`,
          ),
        });
        await bed.idle();
        expect(await orm.all()).toEqual([]);
      },
    );

    test('events after the transaction, in outside(), in sendonce.transaction or in a handler are no mistake', async () => {
      const { bed, pool, orm } = service;
      const sendonce = await bed.client({ postgres: orm.postgres ?? pool });
      const handle = async ({ offset }: { offset: unknown }) => {
        const run = String(offset);
        await orm.transaction(() => sendonce.publish({ ...event, partition: 1 }));
        await outside(async () => orm.add({ run, leg: 'log' }));
      };
      bed.kafka.createTopic('commands');
      await sendonce.consume({ groupId: 'g', topics: ['commands'], handle });
      await orm.transaction(async (transaction) => {
        await outside(() => sendonce.publish(event));
        await sendonce.cancel('a', { transaction });
      });
      await sendonce.transaction(() => orm.transaction(() => sendonce.publish(event)));
      await sendonce.publish({ topic: 'commands', value: 'a' });
      await bed.idle();
      expect(bed.kafka.records('runs')).toHaveLength(3);
      expect(await orm.all()).toHaveLength(1);
    });

    test("a reset ends the ORM's open transaction, and the ORM goes on working", async () => {
      const { bed, orm } = service;
      const [written, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      const open = orm.transaction(async (transaction) => {
        await orm.add(row, transaction);
        written.resolve();
        await resumed.promise;
      });
      const failed = expect(open).rejects.toThrow();
      await written.promise;
      await bed.reset();
      resumed.resolve();
      await failed;
      await orm.add(row);
      expect(await orm.all()).toHaveLength(1);
    });
  });

  describe('not joined', () => {
    const service = useOrm(name, false);

    test("a handler's write fails idle", async () => {
      const { bed, pool, orm } = service;
      await (await startService(bed, pool, orm)).publish(event);
      await expect(bed.idle()).rejects.toMatchObject({
        code: 'MISTAKE_FOUND',
        message: expect.stringMatching(/tried to do: send insert into .*legs.*, at .*orms.testkit.ts:\d+.*joined\(\)/i),
      });
    });

    test("a handler's read, its write in outside(), and a route's write meanwhile are no mistake", async () => {
      const { bed, pool, orm } = service;
      const sendonce = await bed.client({ postgres: orm.postgres ?? pool });
      const [started, routed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      const handle = async () => {
        await orm.all();
        await outside(async () => orm.add({ run: 'a', leg: 'log' }));
        started.resolve();
        await routed.promise;
      };
      await sendonce.consume({ groupId: 'g', topics: ['runs'], handle });
      await sendonce.publish(event);
      await started.promise;
      await orm.add(row);
      routed.resolve();
      await bed.idle();
      expect(await orm.all()).toHaveLength(2);
    });
  });
});

test('the set-ups pass under node:test, on a server that the bed starts', async () => {
  const args = [
    '--conditions=@sendonce/source',
    '--test-reporter=tap',
    join(import.meta.dirname, 'node-test-program.ts'),
  ];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  expect(stdout).toContain('# pass 14\n# fail 0');
}, 300_000);

test('the lines in the refusal of Drizzle on PGlite give a database that joins', async () => {
  const pglite = new PGlite();
  onTestFinished(() => pglite.close());
  const { message } = await (async () => joined(onPGlite({ client: pglite })))().catch((error) => error);
  const lines = (message as string).split('\n').filter((line) => /^ {2}(?!import)/.test(line));
  const body = `${lines.join('\n')} return { bed, pool, sendonce, db };`;
  const follow = (async () => {}).constructor('createTestBed', 'joined', 'drizzle', body);
  const { bed, pool, sendonce, db } = await follow(createTestBed, joined, drizzle);
  onTestFinished(() => bed.close());
  await pool.query('CREATE TABLE invoices (id text)');
  const failing = sendonce.transaction(async () => {
    await db.execute("INSERT INTO invoices VALUES ('a')");
    throw new Error('declined');
  });
  await expect(failing).rejects.toThrow('declined');
  expect((await pool.query('TABLE invoices')).rows).toEqual([]);
});
