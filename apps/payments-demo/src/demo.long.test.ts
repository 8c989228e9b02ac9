import { PassThrough } from 'node:stream';
import { stripVTControlCharacters } from 'node:util';
import { pickPorts } from '@sendonce/test-services';
import { describe, expect, it, vi } from 'vitest';
import { chosenChapters, runDemo } from './demo.ts';

// The first chapter starts a database.
vi.setConfig({ testTimeout: 120_000 });

const catchInterrupts = () => new AbortController().signal;

/** The demo as a pipe sees it. */
async function run(...args: string[]): Promise<{ status: number; stdout: string; stderr: string }> {
  const [stdin, stdout, stderr] = [new PassThrough(), new PassThrough(), new PassThrough()];
  const status = await runDemo({ args, stdin, stdout, stderr, catchInterrupts });
  return {
    status,
    stdout: String(stdout.read(stdout.readableLength) ?? ''),
    stderr: String(stderr.read(stderr.readableLength) ?? ''),
  };
}

describe('the demo', () => {
  it('at a narrow terminal fits, stops after each chapter until Enter is pressed, and Enter shows the rest of one at once', async () => {
    const stdin = Object.assign(new PassThrough(), { isTTY: true });
    const stdout = Object.assign(new PassThrough(), { isTTY: true, columns: 45 });
    let text = '';
    stdout.on('data', (piece: Buffer) => {
      text += stripVTControlCharacters(piece.toString('utf8'));
      setImmediate(() => stdin.write('\n'));
    });
    expect(await runDemo({ args: [], stdin, stdout, stderr: new PassThrough(), catchInterrupts })).toBe(0);
    expect(text.match(/Press Enter to continue: .*\w/g)).toEqual([
      'Press Enter to continue: The idempotent producer',
      'Press Enter to continue: The producer’s five mechanisms',
      'Press Enter to continue: The service restarts',
    ]);
    expect(text.split(/\r|\n|Press Enter to continue: .*\w/).filter((line) => line.length > 45)).toEqual([]);
  });

  it('shows the crashes without and with sendonce and then three chapters, plainly and without waiting when piped', async () => {
    const { status, stdout, stderr } = await run();
    expect(stdout).toMatch(
      /^\nChapter 1 .*Without sendonce.*With sendonce.*Chapter 2 .*Chapter 3 .*Chapter 4 .*All \d+ checks held\.\n.*--all/s,
    );
    const tables = stdout.match(/^( +\d){4}$/gm)?.map((row) => row.trim().split(/ +/).join(' '));
    expect(tables).toEqual(['1 0 0 0', '2 1 2 1', '3 1 2 2', '1 1 1 1', '2 1 1 1', '3 1 1 1']);
    expect(stdout).not.toMatch(/Chapter 5|Enter/);
    expect(stdout).not.toMatch(/^ +✓ .*(twice|lost|without it)/m);
    expect(stdout.slice(stdout.indexOf('The main result')).split('\n', 3)).toEqual([
      'The main result',
      '  ✗ 3 payments, each with a crash, without sendonce: 1 lost, 2 charged twice, 1 booked twice',
      '  ✓ 3 payments, each with a crash, with sendonce: each charged once and booked once',
    ]);
    const [trace = ''] = /\nFinally, this is the trace of a lost response.*?\n(?=\nChapter 4)/s.exec(stdout) ?? [];
    expect(trace).toMatch(/░.*failed.*█.*the retry.*█.*the handler/s);
    expect(stdout).toMatch(/npm run demo:traces\n$/);
    const linesWithoutTracing = stdout
      .replace(trace, '')
      .replace(/.*demo:traces\n$/, '')
      .split('\n').length;
    expect(stdout.split('\n').length - linesWithoutTracing).toBeLessThanOrEqual(15);
    // npm prints four lines of its own first.
    expect(linesWithoutTracing + 4).toBeLessThanOrEqual(170);
    expect(stdout).toBe(stripVTControlCharacters(stdout));
    expect([status, stderr]).toEqual([0, '']);
  });

  it.each([
    [{ all: true }, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13]],
    [{ all: false }, [1, 2, 3, 4]],
    [{ all: false, chapter: 8 }, [8]],
  ])('shows with %j the chapters %j', (chosen, numbers) => {
    expect(chosenChapters(chosen).map(({ number }) => number)).toEqual(numbers);
  });

  it('speaks JSON, one object a line', async () => {
    const { stdout } = await run('--json', '--chapter', '2');
    const items = stdout
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as { type: string });
    expect(items[0]).toMatchObject({ type: 'scene', chapter: 2 });
    expect(items.at(-1)).toMatchObject({ type: 'end', failedChecks: [] });
  });

  it.each([
    [['--chapter', '99'], /--chapter takes a whole number from 1 to 13/],
    [['--sede', '1'], /--sede/],
    [['--kafka', 'nowhere'], /--kafka takes HOST:PORT/],
  ])('responds to %j with what to write, on stderr, and status 2', async (args, message) => {
    const { status, stdout, stderr } = await run(...args);
    expect(stderr).toMatch(message);
    expect(stderr).toContain('Usage: npm run demo');
    expect([status, stdout]).toEqual([2, '']);
  });

  it('lists its chapters with --help', async () => {
    const { status, stdout } = await run('--help');
    expect(stdout).toMatch(/13 {2}Chaos run/);
    expect(status).toBe(0);
  });

  it('says in a sentence that a broker does not respond, and ends with status 1', async () => {
    const unused = `127.0.0.1:${await pickPorts(1)}`;
    const { status, stderr } = await run('--kafka', unused);
    expect(stderr).toMatch(new RegExp(`could not continue: .*${unused}.* --kafka start starts a broker\\.$`, 'ms'));
    expect(stderr).not.toMatch(/\n\s+at /);
    expect(status).toBe(1);
  });
});
