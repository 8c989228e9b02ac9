import { PassThrough } from 'node:stream';
import { Command } from 'commander';
import { expect, test } from 'vitest';
import { runProgram } from '../src/command-line/parser.ts';
import { defineProgram } from '../src/program/run.ts';
import { outputOf, sendonce } from './command.testkit.ts';
import { writeConfig } from './config.testkit.ts';

const withChildren = (command: Command): Command[] => [command, ...command.commands.flatMap(withChildren)];
const pathOf = (command: Command): string[] => (command.parent ? [...pathOf(command.parent), command.name()] : []);
/** This command has refused repeated flags in every release. It does so in its action, which finds no brokers here otherwise. */
const refusing = 'dead-letters';

/** Parses a command line with the real definitions, and returns the flags' values instead of running the command. */
async function parse(args: readonly string[]) {
  const program = new Command('sendonce');
  const output = await outputOf(
    (argv, surroundings) =>
      runProgram(program, argv, surroundings, (setExitCode) => {
        defineProgram(program, surroundings, setExitCode);
        for (const each of withChildren(program))
          if (each.commands.length === 0 && each.name() !== refusing) each.action(() => {});
      }).catch(() => 2),
    [...args],
  );
  return { ...output, values: Object.assign({}, ...withChildren(program).map((each) => each.opts())) };
}

const definitions = new Command('sendonce');
const idle = { environment: {}, stdout: new PassThrough(), stderr: new PassThrough(), interrupt: AbortSignal.abort() };
defineProgram(definitions, idle, () => {});
const flags = withChildren(definitions).flatMap((command) =>
  command.options.filter((option) => !option.isBoolean() && !option.negate).map((option) => ({ command, option })),
);

const operandsOf: Readonly<Record<string, string[]>> = {
  '': ['outbox', 'status'],
  outbox: ['status'],
  calls: ['list'],
  find: ['ann'],
  tail: ['orders'],
  send: ['orders'],
  'outbox run-now': ['remind-7'],
  lag: ['billing'],
  pause: ['billing'],
  resume: ['billing'],
  skip: ['billing', 'orders:0:0'],
  rewind: ['billing', '--since', '1d'],
  [refusing]: ['replay', 'billing.dlq'],
};

function valuesFor(flag: string, placeholder: string): string[] {
  if (flag === 'env-file') return ['a.env', 'b.env'].map((name) => writeConfig(name, 'SHOP=open'));
  if (placeholder === 'file')
    return ['a.mjs', 'b.mjs'].map((name) => writeConfig(name, `export default { schema: 'shop' };`));
  // These are no addresses, so a command that runs connects to nothing.
  if (flag === 'brokers') return ['127.0.0.1:first', '127.0.0.1:second'];
  if (flag === 'accept' && placeholder === 'risk') return ['unread', 'twice'];
  if (flag === 'compression') return ['gzip', 'lz4'];
  if (placeholder === 'time') return ['2026-03-01T12:00Z', '2026-03-02T12:00Z'];
  if (placeholder === 'duration') return ['1h', '2h'];
  return /^(seconds|bytes|number|count|n|port)$/.test(placeholder) ? ['11', '22'] : ['first', 'second'];
}

test('the walk finds the flags of the program, its commands and theirs', () => {
  expect(flags.map(({ command, option }) => [...pathOf(command), option.long].join(' '))).toEqual(
    expect.arrayContaining(['--env-file', 'doctor --redis', 'outbox verify --brokers', 'broker --port']),
  );
});

test.each(withChildren(definitions).map((command) => [['sendonce', ...pathOf(command)].join(' '), command] as const))(
  '%s uses both values of each repeated flag, or says that it does not',
  async (_, command) => {
    const path = pathOf(command);
    for (const { option } of flags.filter((each) => each.command === command)) {
      const [first, second] = valuesFor(option.name(), /<(.*)>/.exec(option.flags)![1]!);
      const operands = operandsOf[path.join(' ')] ?? [];
      const run = (...values: string[]) =>
        parse([
          ...path,
          ...values.flatMap((value) => [option.long!, value]),
          ...(operands.includes(option.long!) ? operands.slice(0, 1) : operands),
        ]);
      const [once, twice] = [await run(second!), await run(first!, second!)];
      const [onceValue, twiceValue] = [once, twice].map(({ values }) => values[option.attributeName()]);
      if (command.name() !== refusing) expect(once, option.flags).toMatchObject({ code: 0, err: '' });
      const isList = Array.isArray(twiceValue) && twiceValue.length === 2;
      const isRefused = !isList && command.name() !== refusing && ['postgres', 'topic'].includes(option.name());
      expect(twice.code, option.flags).toBe(isRefused ? 2 : once.code);
      if (isRefused) {
        expect(twice.err).toContain(`error: This command takes one ${option.long}. Run it once for each.`);
      } else if (isList) {
        expect([twiceValue, twice.err], option.flags).toEqual([[first, second], once.err]);
      } else if (command.name() === refusing && option.name() !== 'config') {
        expect(twice.err).toMatch(new RegExp(`^Error: ${option.long} is given twice`));
      } else {
        expect(twiceValue, option.flags).toEqual(onceValue);
        const warning = new RegExp(`^warning: This command takes one \\w+, and uses the last ${option.long}\\.\\n`);
        expect(twice.err).toMatch(warning);
        expect(twice.err.replace(warning, ''), option.flags).toBe(once.err);
      }
    }
  },
);

test('a --config before the command and another after it names the one that is used', async () => {
  const [first, second] = valuesFor('config', 'file');
  expect(await parse(['--config', first!, 'status', '--config', second!])).toMatchObject({
    code: 0,
    err: `warning: This command takes one --config, and uses ${second}.\n`,
  });
  expect(await parse(['--config', first!, 'status', '--config', first!])).toMatchObject({ code: 0, err: '' });
});

test('dead-letters refuses a repeated flag', async () => {
  expect(await sendonce('dead-letters list billing.dlq --key a --key b')).toMatchObject({
    code: 2,
    err: expect.stringContaining('--key is given twice'),
  });
});

test('broker warns of a repeated flag, and of a topic that is given with different partitions', async () => {
  const broker = (args: string) => sendonce(`broker ${args}`, {}, AbortSignal.abort());
  expect(await broker('--port 1 --port 0 --topic a:2,b --topic a:3 --topic b')).toMatchObject({
    code: 0,
    err:
      'warning: This command takes one value, and uses the last --port.\n' +
      'warning: The topic "a" is given with different partitions, and the last --topic is used.\n',
  });
});
