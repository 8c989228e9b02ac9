import type { Command } from 'commander';
import { hiddenWord, shellWord } from '../model/key-text.ts';

const secretFlags = ['sasl-password', 'sasl-token', 'ssl-passphrase'];
/** Matches a URL with a password, and PEM text, also in base64. */
const secretValue = /:\/\/.*:.*@|password=|-----BEGIN|LS0tLS1/is;

/** Returns a command and its parents, of which the last is the program. */
export function lineageOf(command: Command): Command[] {
  return [command, ...(command.parent ? lineageOf(command.parent) : [])];
}

/** Returns the value of a flag, or `undefined` unless the command line has given it to this command. */
export function givenValueOf(command: Command, name: string): unknown {
  const attribute = command.options.find((option) => option.name() === name)?.attributeName();
  return attribute && command.getOptionValueSource(attribute) === 'cli' ? command.getOptionValue(attribute) : undefined;
}

export const isSecret = (name: string, value: string): boolean => secretFlags.includes(name) || secretValue.test(value);

/** Returns a flag as the operator could paste it, unless its value is a secret. */
export function flagText(name: string, value: unknown): string {
  if (value === true) return `--${name}`;
  const text = String(value);
  return `--${name} ${isSecret(name, text) ? hiddenWord : shellWord(text)}`;
}

/** Returns a parsed command as the operator could paste it, without its secrets and without the flags in `omitted`. */
export function commandLineOf(command: Command, omitted: readonly string[] = []): string {
  const flags = command.options.flatMap((option) => {
    const name = option.name();
    const value = omitted.includes(name) ? undefined : givenValueOf(command, name);
    return value === undefined ? [] : flagText(name, value);
  });
  const start = command.parent ? commandLineOf(command.parent) : 'npx';
  return [start, command.name(), ...command.processedArgs.map(shellWord), ...flags].join(' ');
}
