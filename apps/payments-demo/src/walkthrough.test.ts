import { describe, expect, it } from 'vitest';
import { nobody } from './narration/reader.ts';
import type { ChapterHeading, Printer, ScriptItem } from './narration/script.ts';
import type { Scene } from './scenes/stage.ts';
import { runWalkthrough, type WalkthroughOptions } from './walkthrough.ts';

class RecordingPrinter implements Printer {
  readonly shown: (string | ScriptItem)[] = [];
  chapterStarts({ number, title }: ChapterHeading): void {
    this.shown.push(`${number} ${title}`);
  }
  item(item: ScriptItem): void {
    this.shown.push(item);
  }
  end(): void {
    this.shown.push('end');
  }
}

const scene = (title: string, play: Scene['play']): Scene => ({ title, play });

function run(scenes: Scene[], options: Partial<WalkthroughOptions> = {}) {
  const printer = new RecordingPrinter();
  const chapters = scenes.map((scene, index) => ({ ...scene, number: index + 1 }));
  const summary = runWalkthrough({ chapters, seed: 1, printer, reader: nobody, ...options });
  return { printer, summary };
}

describe('a walkthrough', () => {
  const first = scene('First', async (stage) => stage.check('a holds', true));
  const second = scene('Second', async (stage) => stage.checkEqual('b is two', 1n, 2n));

  it('shows every scene, and counts the checks that failed', async () => {
    const { printer, summary } = run([first, second]);
    expect(await summary).toEqual({ checks: 2, failedChecks: ['b is two'], results: [] });
    expect(printer.shown).toEqual([
      '1 First',
      { type: 'check', claim: 'a holds', held: true },
      '2 Second',
      { type: 'check', claim: 'b is two', held: false, detail: 'expected "2", saw "1"' },
      'end',
    ]);
  });

  it('keeps a result for the end, and fails if a bad outcome that a scene claims does not occur', async () => {
    const result = { text: 'one lost', isBad: true };
    const early = scene('Early', async (stage) => {
      stage.result(result);
      stage.checkBadOutcome('charged twice', 1, 2);
    });
    const { printer, summary } = run([early]);
    expect(await summary).toEqual({ checks: 1, failedChecks: ['charged twice'], results: [result] });
    expect(printer.shown).toMatchObject(['1 Early', { type: 'check', isBad: true }, 'end']);
  });

  it('asks the reader between two scenes, and says what comes', async () => {
    const asked: string[] = [];
    const reader = { ...nobody, turnPage: async (title: string) => void asked.push(title) };
    await run([first, second, first], { reader }).summary;
    expect(asked).toEqual(['Second', 'First']);
  });

  it('shows what a scene reports while it still plays', async () => {
    const isRead = Promise.withResolvers<void>();
    const slow: Scene = {
      title: 'Slow',
      hasOwnClock: true,
      play: async (stage) => {
        stage.event('this takes a while');
        await isRead.promise;
        stage.check('somebody read it meanwhile', true);
      },
    };
    const { summary } = run([slow], { reader: { ...nobody, read: async () => isRead.resolve() } });
    expect(await summary).toEqual({ checks: 1, failedChecks: [], results: [] });
  });

  it('a scene that throws has failed; what it showed before is still shown, and the next scene is played', async () => {
    const broken = scene('Broken', async (stage) => {
      stage.say('So far so good.');
      throw new TypeError('no such broker');
    });
    const { printer, summary } = run([broken, first]);
    expect(await summary).toEqual({ checks: 2, failedChecks: ['the scene came to its end'], results: [] });
    expect(printer.shown.slice(1, 3)).toEqual([
      { type: 'say', text: 'So far so good.' },
      { type: 'check', claim: 'the scene came to its end', held: false, detail: 'TypeError: no such broker' },
    ]);
  });

  it('a scene that waits for something that never happens has failed', async () => {
    const { summary } = run([scene('Hangs', () => new Promise(() => {}))]);
    expect((await summary).failedChecks).toEqual(['the scene came to its end']);
  });

  it('a walkthrough in which nothing was checked has failed', async () => {
    const { summary } = run([scene('Silent', async () => {})]);
    expect((await summary).failedChecks).toHaveLength(1);
  });

  it('a scene plays on virtual time: a day passes at once', async () => {
    const waiting = scene('Waiting', async (stage) => {
      await stage.wait(86_400_000);
      stage.checkEqual('a day passed', stage.runtime.monotonicMs(), 86_400_000);
    });
    expect((await run([waiting]).summary).failedChecks).toEqual([]);
  });
});
