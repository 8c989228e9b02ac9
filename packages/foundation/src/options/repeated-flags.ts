/** The part of a command of the `commander` package that {@link warnOfRepeatedFlag} uses. */
interface FlagEmitter {
  on(event: string, listener: () => void): unknown;
}

/**
 * Has `command` write a warning when a flag that takes one value is given again. Scripts append a flag to override an earlier one, so a
 * repeat is not refused. The warning quotes no value, since it may be a password.
 */
export function warnOfRepeatedFlag(
  command: FlagEmitter,
  flag: string,
  write: (text: string) => void,
  noun = 'value',
): void {
  let count = 0;
  command.on(`option:${flag}`, () => {
    if (++count === 2) write(`warning: This command takes one ${noun}, and uses the last --${flag}.\n`);
  });
}
