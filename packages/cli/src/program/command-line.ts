import type { Command } from 'commander';
import { hiddenWord, shellWord } from '../model/key-text.ts';

const secretFlags = ['sasl-password', 'sasl-token', 'ssl-passphrase'];
/** Matches a URL with a password, and PEM text, also in base64. */
const secretValue = /:\/\/.*:.*@|password=|-----BEGIN|LS0tLS1/is;

/** Returns a parsed command as the operator could paste it, without its secrets and without the flags in `omitted`. */
export function commandLineOf(command: Command, omitted: readonly string[] = []): string {
  const flags = command.options.flatMap((option) => {
    const [name, attribute] = [option.name(), option.attributeName()];
    if (command.getOptionValueSource(attribute) !== 'cli' || omitted.includes(name)) return [];
    if (option.isBoolean()) return `--${name}`;
    const value = String(command.getOptionValue(attribute));
    return `--${name} ${secretFlags.includes(name) || secretValue.test(value) ? hiddenWord : shellWord(value)}`;
  });
  const start = command.parent ? commandLineOf(command.parent) : 'npx';
  return [start, command.name(), ...command.processedArgs.map(shellWord), ...flags].join(' ');
}
