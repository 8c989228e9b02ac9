import { describe, expect, it } from 'vitest';
import { helpText, readArguments, UsageError } from './arguments.ts';

describe('arguments', () => {
  it('none at all means the story, at the reader’s pace', () => {
    expect(readArguments([], 9)).toEqual({ help: false, all: false, fast: false, json: false, seed: 2026 });
  });

  it('all of them are understood', () => {
    expect(readArguments(['--fast', '--json', '--chapter', '3', '--seed=7'], 9)).toEqual({
      help: false,
      all: false,
      fast: true,
      json: true,
      chapter: 3,
      seed: 7,
    });
    expect(readArguments(['--all'], 9).all).toBe(true);
    expect(readArguments(['-h'], 9).help).toBe(true);
  });

  it.each(['start', '127.0.0.1:9092', 'broker.example:65535', '[::1]:9092'])('--kafka %s is an address', (address) => {
    expect(readArguments(['--kafka', address], 9).kafka).toBe(address);
  });

  it.each([
    ['an unknown option', ['--fats'], /--fats/],
    ['a word that belongs to no option', ['fast'], /fast/],
    ['a chapter that does not exist', ['--chapter', '0'], /--chapter takes a whole number from 1 to 9, not "0"/],
    ['a chapter beyond the last', ['--chapter', '10'], /--chapter takes a whole number from 1 to 9, not "10"/],
    ['a chapter that is no number', ['--chapter', 'chaos'], /not "chaos"/],
    ['a negative chapter', ['--chapter=-1'], /not "-1"/],
    ['a chapter without its number', ['--chapter'], /--chapter needs a value/],
    ['a seed that is no whole number', ['--all', '--seed', '1.5'], /--seed takes a whole number/],
    ['a seed beyond what a number holds', ['--all', '--seed', '9007199254740992'], /--seed takes/],
    ['a broker without a port', ['--kafka', 'localhost'], /--kafka takes HOST:PORT/],
    ['a broker with port 0', ['--kafka', 'localhost:0'], /--kafka/],
    ['a broker with a port beyond 65535', ['--kafka', 'localhost:65536'], /--kafka/],
    ['a broker given as URL', ['--kafka', 'kafka://localhost:9092'], /--kafka/],
    ['two brokers', ['--kafka', 'a:1,b:2'], /--kafka/],
    [
      'a chapter together with a broker',
      ['--kafka', 'start', '--chapter', '1'],
      /--chapter and --kafka .*give one of them/,
    ],
    ['every chapter together with one', ['--all', '--chapter', '1'], /--all and --chapter .*give one of them/],
  ])('%s is refused with a message that says what to write', (_what, args, message) => {
    expect(() => readArguments(args, 9)).toThrow(UsageError);
    expect(() => readArguments(args, 9)).toThrow(message);
  });

  it('the help lists every chapter', () => {
    expect(helpText(['First', 'Second'], 1)).toMatch(/1 {2}First\n\s+2 {2}Second/);
  });
});

it('--seed alone shows all chapters', () => {
  expect(readArguments(['--seed', '7'], 9)).toMatchObject({ seed: 7, all: true });
});
