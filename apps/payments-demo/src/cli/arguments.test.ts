import { describe, expect, it } from 'vitest';
import { helpText, readArguments, UsageError } from './arguments.ts';

describe('arguments', () => {
  it('none at all means the story, at the reader’s pace', () => {
    expect(readArguments([], 9)).toEqual({ help: false, all: false, fast: false, json: false, seed: 2026 });
  });

  it('all of them are understood', () => {
    expect(readArguments(['--fast', '--json', '--scene', '3', '--seed=7'], 9)).toEqual({
      help: false,
      all: false,
      fast: true,
      json: true,
      scene: 3,
      seed: 7,
    });
    expect(readArguments(['--chapter', '3'], 9).chapter).toBe(3);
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
    ['a chapter together with a scene', ['--chapter', '1', '--scene', '1'], /--chapter and --scene .*give one of them/],
    ['a scene that does not exist', ['--scene', '10'], /--scene takes a whole number from 1 to 9, not "10"/],
    ['a scene that is no number', ['--scene', 'chaos'], /not "chaos"/],
    ['a negative scene', ['--scene=-1'], /not "-1"/],
    ['a scene without its number', ['--scene'], /--scene needs a value/],
    ['a seed that is no whole number', ['--all', '--seed', '1.5'], /--seed takes a whole number/],
    ['a seed beyond what a number holds', ['--all', '--seed', '9007199254740992'], /--seed takes/],
    ['a broker without a port', ['--kafka', 'localhost'], /--kafka takes HOST:PORT/],
    ['a broker with port 0', ['--kafka', 'localhost:0'], /--kafka/],
    ['a broker with a port beyond 65535', ['--kafka', 'localhost:65536'], /--kafka/],
    ['a broker given as URL', ['--kafka', 'kafka://localhost:9092'], /--kafka/],
    ['two brokers', ['--kafka', 'a:1,b:2'], /--kafka/],
    ['a scene together with a broker', ['--kafka', 'start', '--scene', '1'], /--scene and --kafka .*give one of them/],
    ['every scene together with one', ['--all', '--scene', '1'], /--all and --scene .*give one of them/],
  ])('%s is refused with a message that says what to write', (_what, args, message) => {
    expect(() => readArguments(args, 9)).toThrow(UsageError);
    expect(() => readArguments(args, 9)).toThrow(message);
  });

  it('the help lists every scene', () => {
    expect(helpText(['First', 'Second'], 1)).toMatch(/1 {2}First\n\s+2 {2}Second/);
  });
});

it('--scene 0 is the first scene, and --seed alone shows all scenes', () => {
  expect(readArguments(['--scene', '0'], 9)).toMatchObject({ scene: 1, all: false });
  expect(readArguments(['--seed', '7'], 9)).toMatchObject({ seed: 7, all: true });
});
