import { PassThrough } from 'node:stream';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { JsonPrinter } from './json-printer.ts';
import type { Printer, ScriptItem } from './script.ts';
import { TextPrinter } from './text-printer.ts';

const script: ScriptItem[] = [
  { type: 'say', text: 'Three payments are sent.' },
  { type: 'event', text: 'the reply is lost' },
  { type: 'picture', rows: [{ tone: 'notebook', text: 'broker: known already' }] },
  { type: 'table', title: 'The log', columns: ['offset'], rows: [[40n]] },
  { type: 'check', claim: 'stored once', held: true, detail: 'not shown' },
  { type: 'check', claim: 'charged twice', held: true, isBad: true },
  { type: 'check', claim: 'in order', held: false, detail: 'expected 1, saw 2' },
];
const results = [
  { text: 'without: one lost', isBad: true },
  { text: 'with: none lost', isBad: false },
];

function printed(makePrinter: (stream: PassThrough) => Printer, stream = new PassThrough()): string {
  const printer = makePrinter(stream);
  printer.chapterStarts({ number: 2, title: 'A scene' });
  for (const item of script) printer.item(item);
  printer.end({ checks: 3, failedChecks: ['in order'], results });
  return String(stream.read(stream.readableLength));
}

describe('text', () => {
  it('is plain where the stream is no terminal', () => {
    expect(printed((stream) => new TextPrinter(stream))).toBe(
      [
        '',
        'Chapter 2 · A scene',
        '═══════════════════',
        '',
        'Three payments are sent.',
        '  » the reply is lost',
        '  broker: known already',
        '',
        '  The log',
        '  offset',
        '      40',
        '',
        '  ✓ stored once',
        '  ✗ charged twice',
        '  ! CHECK FAILED in order: expected 1, saw 2',
        '',
        'The main result',
        '  ✗ without: one lost',
        '  ✓ with: none lost',
        '',
        '1 of 3 checks FAILED:',
        '  in order',
        '',
      ].join('\n'),
    );
  });

  it('has colours on a terminal', () => {
    onTestFinished(() => void vi.unstubAllEnvs());
    for (const name of ['NO_COLOR', 'FORCE_COLOR', 'NODE_DISABLE_COLORS']) vi.stubEnv(name, undefined);
    const terminal = Object.assign(new PassThrough(), { isTTY: true, columns: 80, getColorDepth: () => 24 });
    expect(printed((stream) => new TextPrinter(stream), terminal)).toContain('\u001b[');
  });

  it('keeps to the width of a narrow terminal', () => {
    const stream = Object.assign(new PassThrough(), { columns: 32 });
    new TextPrinter(stream).item({ type: 'say', text: 'word '.repeat(30) });
    const lines = String(stream.read(stream.readableLength)).split('\n');
    expect(Math.max(...lines.map((line) => line.length))).toBeLessThan(32);
    expect(lines.length).toBeGreaterThan(4);
  });
});

describe('JSON', () => {
  it('is one object a line, with its scene, and offsets as text', () => {
    const lines = printed((stream) => new JsonPrinter(stream))
      .trimEnd()
      .split('\n');
    expect(lines.map((line) => JSON.parse(line))).toEqual([
      { chapter: 2, type: 'scene', title: 'A scene' },
      { chapter: 2, ...script[0] },
      { chapter: 2, ...script[1] },
      { chapter: 2, ...script[2] },
      { chapter: 2, ...script[3], rows: [['40']] },
      { chapter: 2, ...script[4] },
      { chapter: 2, ...script[5] },
      { chapter: 2, ...script[6] },
      { chapter: null, type: 'end', checks: 3, failedChecks: ['in order'], results },
    ]);
  });
});
