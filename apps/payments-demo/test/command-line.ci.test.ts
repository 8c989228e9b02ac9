import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, expect, it } from 'vitest';

// What only a process can show. The rest is in src/demo.long.test.ts and src/start/run.test.ts.

type Started = ChildProcess & { stdout: NodeJS.ReadableStream; stderr: NodeJS.ReadableStream };

function start(file: string, ...args: string[]): Started {
  const path = join(import.meta.dirname, '../src', file);
  return spawn(process.execPath, ['--conditions=@sendonce/source', path, ...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
  }) as Started;
}

describe('the demo as a command', () => {
  it('stops at once on Ctrl-C, in the middle of a scene', async () => {
    const child = start('main.ts', '--chapter', '1');
    const closed = once(child, 'close');
    const stderr = text(child.stderr);
    await once(child.stdout, 'data');
    child.kill('SIGINT');
    // What shells show as status 130.
    expect(await closed).toEqual([null, 'SIGINT']);
    expect(await stderr).toBe('');
  });

  it('ends quietly when its reader has seen enough', async () => {
    const child = start('main.ts', '--all');
    const closed = once(child, 'close');
    const stderr = text(child.stderr);
    await once(child.stdout, 'data');
    (child.stdout as NodeJS.ReadableStream & { destroy: () => void }).destroy();
    expect(await closed).toEqual([null, 'SIGPIPE']);
    expect(await stderr).toBe('');
  });
});
