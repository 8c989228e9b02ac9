/** Follows the steps that `joined` gives for a Prisma client that cannot join, with the version of Prisma that they install. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, connect as connectTo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { TLSSocket } from 'node:tls';
import { joined } from '@sendonce/client';
import { oldestLibraries } from '@sendonce/test-services/oldest-libraries';
import { generatePrismaClient } from '@sendonce/test-services/prisma';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { start, useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { usePrisma } from './generated-services-suite.testkit.ts';

const requireOldest = await oldestLibraries();
const { PrismaPg } = requireOldest('@prisma/adapter-pg');
const { PrismaNeon } = requireOldest('@prisma/adapter-neon');
const newDatabase = useDatabases();
const prismaClient = usePrisma('Prisma', requireOldest);
const unusedUrl = 'postgres://127.0.0.1/unused';

function refusalOf(prisma): string {
  try {
    joined(prisma);
  } catch (error) {
    return (error as Error).message;
  }
  throw new Error('The client has joined.');
}

function open(config: object) {
  const prisma = joined(new (prismaClient())({ adapter: new PrismaPg(config) }));
  onTestFinished(() => prisma.$disconnect());
  return prisma;
}

/** Puts TLS with a self-signed certificate in front of a database. Postgres answers a client's request for TLS with the letter S. */
async function behindTls(url: string) {
  const folder = mkdtempSync(join(tmpdir(), 'sendonce-prisma-tls-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const request = 'req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -subj /CN=localhost';
  execFileSync('openssl', request.split(' '), { cwd: folder, stdio: 'ignore' });
  const [key, cert] = ['key', 'cert'].map((name) => readFileSync(join(folder, name)));
  const { hostname, port } = new URL(url);
  const server = createServer((socket) =>
    socket.once('data', () => {
      socket.write('S');
      const secure = new TLSSocket(socket, { isServer: true, key, cert });
      pipeline(secure, connectTo(Number(port), hostname), secure, () => {});
    }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const host = `localhost:${(server.address() as AddressInfo).port}`;
  return { url: Object.assign(new URL(url), { host }).href, certificateFile: join(folder, 'cert') };
}

describe('the steps from the Rust engine', () => {
  let steps: string;
  beforeAll(async () => {
    const { PrismaClient, remove } = await generatePrismaClient(requireOldest, 'library');
    const prisma = new PrismaClient({ datasourceUrl: unusedUrl });
    steps = refusalOf(prisma);
    // The client starts to load its engine, which is not installed.
    await prisma._engine.libraryInstantiationPromise.catch(() => {});
    return remove;
  });

  it('keep a timestamptz unchanged outside UTC, in a handler and outside one', async () => {
    const { name, url, pool, connect } = await newDatabase();
    await pool.query(`ALTER DATABASE ${name} SET timezone = 'Europe/Berlin'; CREATE TABLE times (at timestamptz)`);
    const options = /options: '(.+?)' .*pass to createClient those options too/.exec(steps)?.[1];
    const prisma = open({ connectionString: url, options });
    const { sendonce, warnings } = await start(connect({ options }));
    const at = new Date('2026-06-01T12:00:00Z');
    const write = () => prisma.$executeRaw`INSERT INTO times VALUES (${at})`;

    await write();
    await sendonce.consume({ groupId: 'billing', topics: ['orders'], handle: async () => void (await write()) });
    await sendonce.publish({ topic: 'orders', value: 'placed' });
    await sendonce.idle();

    expect((await pool.query('TABLE times')).rows).toEqual([{ at }, { at }]);
    expect(await prisma.$queryRaw`TABLE times`).toEqual([{ at }, { at }]);
    expect(warnings).toEqual([]);
  });

  it('say where P2002 has its columns', async () => {
    const { url, pool } = await newDatabase();
    await pool.query(
      `CREATE TABLE legs (run text, leg text, PRIMARY KEY (run, leg)); INSERT INTO legs VALUES ('a', 'b')`,
    );
    const creating = open({ connectionString: url }).leg.create({ data: { run: 'a', leg: 'b' } });
    const error = await creating.catch((thrown) => thrown);

    expect([error.code, error.meta.target]).toEqual(['P2002', undefined]);
    expect(error).toHaveProperty(/P2002.* are in (\S+)/.exec(steps)![1]!, ['run', 'leg']);
  });

  it('give two ways to a server with a self-signed certificate', async () => {
    const { url, certificateFile } = await behindTls((await newDatabase()).url);
    const queryWith = (parameters: string) =>
      open({ connectionString: `${url}?${parameters}` }).$queryRaw`SELECT 1 AS one`;
    const [, trusting, accepting] = /add (\S+) to trust.* (\S+) to accept any/.exec(steps)!;

    await expect(queryWith('sslmode=require')).rejects.toThrow('self-signed certificate');
    expect(await queryWith(`sslmode=require&${trusting!.replace('FILE', certificateFile)}`)).toEqual([{ one: 1 }]);
    expect(await queryWith(accepting!)).toEqual([{ one: 1 }]);
  });
});

it('a client with Neon’s adapter is told to change only its adapter, within its version of Prisma', () => {
  const steps = refusalOf(new (prismaClient())({ adapter: new PrismaNeon({ connectionString: unusedUrl }) }));

  expect(steps).toMatch(/has @prisma\/adapter-neon.*npm install @prisma\/adapter-pg@6\.19\.0\n.*timezone=UTC/s);
  expect(steps).not.toMatch(/Rust|engineType/);
});
