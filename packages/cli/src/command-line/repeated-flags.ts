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

/** Other commands take several of these. So a repeat is meant as a list, and a run with only the last would do part of the work. */
const listedElsewhere: readonly string[] = ['postgres', 'topic'];

/**
 * Has `command` refuse or warn when a flag that takes one value is given again. As in most commands, a later setting overrides an earlier
 * one. No message quotes a value, since it may be a password.
 */
export function checkRepeat(command: Command, flag: string): void {
  let count = 0;
  command.on(`option:${flag}`, () => {
    if (++count !== 2) return;
    if (listedElsewhere.includes(flag)) command.error(`error: This command takes one --${flag}. Run it once for each.`);
    command.configureOutput().writeErr?.(`warning: This command takes one value, and uses the last --${flag}.\n`);
  });
}

/** Checks the repeats of each flag that takes one value, in `command` and in the commands that it has so far. */
export function checkRepeats(command: Command): void {
  for (const option of command.options)
    if (option.required && !isRepeatable(option)) checkRepeat(command, option.name());
  command.commands.forEach(checkRepeats);
}
