import { expect, it } from 'vitest';
import { stepScript } from './call-scripts.ts';
import { keyScripts } from './key-scripts.ts';
import { sharedLease } from './lease-scripts.ts';
import { commandsIn, missingPermission, unsupportedCommand } from './permissions.ts';

const source = "\nredis.call('TIME')\nredis.call('SET', KEYS[1], '')";

it('no line of the Redis store’s Lua scripts calls two commands, so the line number in an error identifies the command', () => {
  const lines = Object.values({ ...keyScripts, stepScript })
    .concat(Object.values(sharedLease))
    .flatMap((script) => script.source.split('\n'));
  expect(lines.filter((line) => commandsIn(line).length > 1)).toEqual([]);
});

it.each([
  [
    '6.2',
    "ERR Error running script (call to f_1a): @user_script:2: @user_script: 2: The user executing the script can't run this command or subcommand",
  ],
  ['7.0', "ERR The user executing the script can't run this command or subcommand script: 1a, on @user_script:2."],
  [
    '8',
    "ERR ACL failure in script: User app has no permissions to run the 'time' command script: 1a, on @user_script:2.",
  ],
])(
  'when an ACL of Redis %s denies a command inside a Lua script, the store’s error names that command',
  (_, message) => {
    expect(missingPermission(new Error(message), source)).toContain('may not run TIME,');
  },
);

it('when Redis denies a command in a Lua script without giving a line number, the store’s error lists all of the script’s commands', () => {
  expect(missingPermission(new Error("can't run this command or subcommand"), source)).toContain('one of TIME, SET');
  expect(missingPermission(new Error('WRONGTYPE script: 1a, on @user_script:3.'), source)).toBeNull();
});

it('when Redis forbids a command in all scripts without giving a line number, the store’s error lists all of the script’s commands', () => {
  expect(unsupportedCommand(new Error('ERR This Redis command is not allowed from script'), source)).toBe(
    'ERR This Redis command is not allowed from script. The store needs a server that lets scripts call TIME, SET.',
  );
  expect(unsupportedCommand(new Error('WRONGTYPE script: 1a, on @user_script:3.'), source)).toBeNull();
});
