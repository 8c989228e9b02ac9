import { listFromText, text } from '@sendonce/foundation/option-reader';
import type { Command, Option } from 'commander';

/** Reads a flag that may be repeated, and whose values may also be separated by commas. */
export const readList = (given: string, earlier: readonly string[] = []): string[] => [
  ...earlier,
  ...listFromText(text(given, 'A name')),
];

/** Reads a flag that may be repeated, and whose values may contain commas. */
export const readEach = (given: string, earlier: readonly string[] = []): string[] => [...earlier, given];

export const isRepeatable = ({ parseArg }: Option): boolean => parseArg === readList || parseArg === readEach;

/** Other commands take several of these, so their warning says what this command has only one of. */
const nouns: Readonly<Record<string, string>> = { postgres: 'database', topic: 'topic' };

/**
 * Has `command` write a warning when a flag that takes one value is given again. Scripts append a flag to override an earlier one, so a
 * repeat is not refused. The warning quotes no value, since it may be a password.
 */
export function warnOfRepeat(command: Command, flag: string): void {
  const warning = `warning: This command takes one ${nouns[flag] ?? 'value'}, and uses the last --${flag}.\n`;
  let count = 0;
  command.on(`option:${flag}`, () => {
    if (++count === 2) command.configureOutput().writeErr?.(warning);
  });
}

/** Has each flag that takes one value warn if it is repeated, in `command` and in the commands that it has so far. */
export function warnOfRepeats(command: Command): void {
  for (const option of command.options)
    if (option.required && !isRepeatable(option)) warnOfRepeat(command, option.name());
  command.commands.forEach(warnOfRepeats);
}
