/** However `sendonce dev` ends, no process stays behind, and the next start works. */
import { expect, test } from 'vitest';
import { shellWord } from '../../src/model/key-text.ts';
import { createWorkspace, idle, isRunning, main, node, untilEnded } from './workspace.testkit.ts';

const watched = [...node, '--watch', '--env-file=.env', '../service.mjs', 'shop'];

/** `script` gives the command a terminal, whose keyboard is its input. */
function inTerminal(argv: readonly string[]): string[] {
  const line = `exec ${argv.map(shellWord).join(' ')}`;
  return process.platform === 'linux' ? ['script', '-qefc', line, '/dev/null'] : ['script', '-q', '/dev/null', ...argv];
}

test('Ctrl-C in a terminal reaches the service once, and its servers outlast a shell that ends first', async () => {
  const { start, write, servers } = await createWorkspace();
  write(
    'shop/slow.mjs',
    `import pg from 'pg';
    const alive = setInterval(() => {}, 1_000);
    process.once('SIGINT', async () => {
      const pool = new pg.Pool();
      await pool.query('SELECT pg_sleep(0.5)');
      await pool.end();
      console.log('closed cleanly');
      clearInterval(alive);
    });
    console.log('ready', JSON.stringify({ pid: process.pid }));`,
  );
  const terminal = start(
    inTerminal([...node, main, 'dev', '--', 'sh', '-c', `${shellWord(process.execPath)} slow.mjs & wait`]),
  );
  const { pid } = await terminal.ready();
  const { pids } = servers();
  terminal.child.stdin!.write('\x03');
  expect((await terminal.result()).all).toContain('closed cleanly');
  await untilEnded([...pids, pid]);
});

test('a closed terminal leaves nothing behind', async () => {
  const { start, servers } = await createWorkspace();
  const terminal = start(inTerminal([...node, main, 'dev', '--', ...watched]));
  const { pid } = await terminal.ready();
  const { pids } = servers();
  terminal.child.kill('SIGKILL');
  await untilEnded([...pids, pid]);
});

test.for(['SIGTERM', 'SIGHUP', 'SIGKILL'] as const)(
  '%s to dev alone lets a watched service close before its servers',
  async (signal) => {
    const { dev, servers } = await createWorkspace();
    const terminal = dev(['--', ...watched]);
    const { pid } = await terminal.ready();
    const { pids } = servers();
    expect((await terminal.stop(signal)).out).toContain('closed cleanly');
    await untilEnded([...pids, pid]);
  },
);

test('a service that ignores SIGTERM is killed', async () => {
  const { dev } = await createWorkspace();
  const terminal = dev([
    '--no-postgres',
    '--',
    ...idle.slice(0, -1),
    `process.on('SIGTERM', () => {}); ${idle.at(-1)}`,
  ]);
  const { pid } = await terminal.ready();
  expect((await terminal.stop('SIGTERM')).code).toBe(137);
  expect(isRunning(pid)).toBe(false);
});

test('a service is ended if its watcher has gone, but a process with its own group is left alone', async () => {
  const { dev, write } = await createWorkspace();
  write(
    'shop/watcher.cjs',
    `const start = (detached) => require('node:child_process').spawn('sleep', ['600'], { detached, stdio: 'ignore' }).pid;
    process.on('SIGINT', () => process.kill(process.pid, 'SIGKILL'));
    console.log('ready', JSON.stringify({ pid: start(false), browser: start(true) }));`,
  );
  const terminal = dev(['--no-postgres', '--', process.execPath, 'watcher.cjs']);
  const { pid, browser } = await terminal.ready();
  await terminal.stop('SIGTERM');
  const running = [pid, Number(browser)].map(isRunning);
  process.kill(Number(browser));
  expect(running).toEqual([false, true]);
});

test.for([
  ['keeper', /Their process was killed/],
  ['postgres', /Postgres has ended/],
] as const)(
  'if the %s is killed, dev says so and ends the rest, and the data opens again',
  async ([victim, message]) => {
    const { service, servers } = await createWorkspace();
    const shop = service('shop', 'first');
    const { pid } = await shop.ready();
    await shop.prints('handled placed one');
    const before = servers();
    process.kill(before[victim], 'SIGKILL');
    expect(await shop.result()).toMatchObject({ code: 1, all: expect.stringMatching(message) });
    await service('mail').prints('handled placed one');
    await untilEnded([...before.pids, pid]);
  },
);

test('six that start at once after a killed keeper share one new keeper', async () => {
  const { dev, servers } = await createWorkspace();
  const first = dev(['--', ...idle]);
  await first.ready();
  process.kill(servers().keeper, 'SIGKILL');
  await first.ended;
  const all = await Promise.all(
    Array.from({ length: 6 }, () => dev(['--database', 'shared', '--', ...idle], 'mail').ready()),
  );
  expect(new Set(all.map((each) => `${each.SENDONCE_DEV} ${each.DATABASE_URL}`)).size).toBe(1);
});

test('dev ends with its command’s exit code, and names a command that does not exist', async () => {
  const { dev } = await createWorkspace();
  expect((await dev(['--no-postgres', 'sh', '-c', 'exit 7']).result()).code).toBe(7);
  expect(await dev(['--no-postgres', '--', 'no such program']).result()).toMatchObject({
    code: 2,
    all: expect.stringMatching(/Error: Cannot run the command: .*no such program ENOENT/),
  });
});

test('without a command, dev runs the servers until it is interrupted', async () => {
  const { dev, servers } = await createWorkspace();
  const terminal = dev([]);
  await terminal.prints('Stop with Ctrl-C');
  const { pids } = servers();
  expect((await terminal.stop()).code).toBe(0);
  await untilEnded(pids);
});

test('Ctrl-C while the module of --config hangs ends everything', async () => {
  const { dev, write, servers } = await createWorkspace();
  write(
    'shop/hanging.mjs',
    `console.log('ready', JSON.stringify({ pid: process.pid })); await new Promise(() => setInterval(() => {}, 1_000));`,
  );
  const terminal = dev(['--config', 'hanging.mjs', '--', ...idle]);
  const { pid } = await terminal.ready();
  const { pids } = servers();
  expect((await terminal.stop()).code).toBe(130);
  await untilEnded([...pids, pid]);
});
