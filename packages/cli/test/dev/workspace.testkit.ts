/** A workspace with the services `shop` and `mail`, whose shell and `.env` files still name production. Production only counts connections. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { compileCache } from '@sendonce/test-services/node-processes';
import { until } from '@sendonce/test-services/until';
import { expect, onTestFinished } from 'vitest';
import { devFolderOf } from '../../src/dev/folder.ts';
import { listProcesses } from '../../src/dev/processes.ts';
import { runningDev } from '../../src/dev/running.ts';

export const node = [process.execPath, '--conditions=@sendonce/source'];
export const main = join(import.meta.dirname, '../../src/program/main.ts');

const events = `import { defineTopic } from '@sendonce/client';
import { z } from 'zod';
export const orders = defineTopic('orders', {
  key: (event) => event.id,
  events: { placed: z.object({ id: z.string(), card: z.string() }), due: z.object({ id: z.string() }) },
});`;

const service = `import { createClient } from '@sendonce/client';
import pg from 'pg';
import { orders } from './events.mjs';
const [groupId, job] = process.argv.slice(2);
const stopping = new Promise((stop) => process.on('SIGINT', stop).on('SIGTERM', stop));
const pool = new pg.Pool({ connectionString: process.env.SHOP_DB });
const client = await createClient({ postgres: pool, logger() {} });
await client.ensureTopics({ orders: { partitions: 2 } });
await client.consume({ groupId, topics: [orders], handle: ({ value }) => console.log('handled', value.type, value.id) });
if (job === 'first') {
  const reminder = orders.event('due', { id: 'one' }, { delayMs: 86_400_000, idempotencyKey: 'remind-one' });
  await client.publish([orders.event('placed', { id: 'one', card: 'secret-card' }), reminder]);
}
console.log('ready', JSON.stringify({ pid: process.pid, ...process.env }));
await stopping;
await client.close();
await pool.query('SELECT 1');
await pool.end();
console.log('closed cleanly');`;

/** A command that loads nothing, prints its variables and waits. */
export const idle = [
  process.execPath,
  '--eval',
  `console.log('ready', JSON.stringify({ pid: process.pid, ...process.env })); setInterval(() => {}, 1_000);`,
];

export type Ready = Readonly<Record<string, string>> & { readonly pid: number };

/** A process with a group of its own, as a shell's job has. */
export class Terminal {
  readonly child: ChildProcess;
  readonly ended: Promise<number | null>;
  out = '';
  /** Both of its outputs. */
  all = '';

  constructor([file, ...args]: readonly string[], cwd: string, env: NodeJS.ProcessEnv) {
    this.child = spawn(file!, args, { cwd, env, detached: true });
    this.ended = once(this.child, 'close').then(([code]) => code);
    this.child.stdout!.on('data', (text) => {
      this.out += text;
      this.all += text;
    });
    this.child.stderr!.on('data', (text) => (this.all += text));
  }

  count(text: string): number {
    return this.all.split(text).length - 1;
  }

  async prints(text: string, times = 1): Promise<void> {
    let hasEnded = false;
    void this.ended.then(() => (hasEnded = true));
    await until(() => hasEnded || this.count(text) >= times).catch(() => {});
    expect(this.count(text), `"${text}" in:\n${this.all}`).toBeGreaterThanOrEqual(times);
  }

  async ready(): Promise<Ready> {
    await this.prints('ready {');
    return until(() => JSON.parse(/ready (\{.*\})\r?\n/.exec(this.out)![1]!));
  }

  async result() {
    return { code: await this.ended, out: this.out, all: this.all };
  }

  async stop(signal: NodeJS.Signals = 'SIGINT') {
    this.child.kill(signal);
    return this.result();
  }
}

export function isOpen(port: string | number): Promise<boolean> {
  const socket = connect(Number(String(port).split(':').at(-1)), '127.0.0.1');
  return once(socket, 'connect').then(
    () => socket.destroy() !== null,
    () => false,
  );
}

export const isRunning = (pid: number): boolean => listProcesses().some((each) => each.pid === pid);

/** Starts a server that counts its connections. */
export async function startStandIn(port = 0) {
  const server = createServer((socket) => {
    standIn.contacts++;
    socket.destroy();
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const standIn = { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, contacts: 0 };
  return standIn;
}

export async function createWorkspace() {
  const top = realpathSync(mkdtempSync(join(tmpdir(), 'sendonce-dev-')));
  // Under root, Postgres runs as nobody.
  chmodSync(top, 0o755);
  const root = join(top, 'project');
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  const production = await startStandIn();
  const productionUrl = `postgres://app@${production.address}/production`;
  write('package.json', '{ "workspaces": ["shop", "mail"] }');
  symlinkSync(join(import.meta.dirname, '../../../../node_modules'), join(root, 'node_modules'));
  write('events.mjs', events);
  write('service.mjs', service);
  for (const name of ['shop', 'mail']) {
    write(`${name}/package.json`, '{ "name": "api" }');
    write(`${name}/.env`, `SHOP_DB=${productionUrl}\nKAFKA_SSL=true\n`);
  }

  // The folder's path is too long for a socket's address.
  const clean = {
    PATH: process.env.PATH,
    XDG_STATE_HOME: join(top, 'state'.repeat(12)),
    ...compileCache,
  };
  const careless = { ...clean, KAFKA_BROKERS: production.address, DATABASE_URL: productionUrl };
  const folder = devFolderOf(clean, root);
  const terminals: Terminal[] = [];
  const start = (argv: readonly string[], name = 'shop', env: NodeJS.ProcessEnv = careless): Terminal => {
    terminals.push(new Terminal(argv, join(root, name), env));
    return terminals.at(-1)!;
  };
  onTestFinished(async () => {
    await Promise.all(terminals.map((terminal) => terminal.stop('SIGTERM')));
    await until(async () => (await runningDev(clean, root)) === null);
    rmSync(top, { recursive: true, force: true, maxRetries: 10 });
    expect(production.contacts, 'connections to production').toBe(0);
  });

  const dev = (args: readonly string[], name?: string, env?: NodeJS.ProcessEnv): Terminal =>
    start([...node, main, 'dev', ...args], name, env);
  return {
    root,
    folder,
    production,
    productionUrl,
    careless,
    write,
    start,
    dev,
    service: (name: string, job = '', flags: readonly string[] = []): Terminal =>
      dev([...flags, '--config', '../events.mjs', '--', ...node, '--env-file=.env', '../service.mjs', name, job], name),
    /** Runs another command, in a shell that names no server. */
    sendonce(args: readonly string[], input = '') {
      const terminal = start([...node, main, ...args], 'shop', clean);
      terminal.child.stdin!.on('error', () => {}).end(input);
      return terminal.result();
    },
    /** The keeper, Postgres and whatever else is in the keeper's group. */
    servers() {
      const postgres = Number.parseInt(readFileSync(join(folder, 'data/postgres/data/postmaster.pid'), 'utf8'), 10);
      const all = listProcesses();
      const keeper = all.find(({ pid }) => pid === postgres)!.group;
      return { keeper, postgres, pids: all.filter(({ group }) => group === keeper).map(({ pid }) => pid) };
    },
  };
}

export async function untilEnded(pids: readonly number[]): Promise<void> {
  await until(() => expect(pids.filter(isRunning)).toEqual([]), { intervalMs: 50 });
}
