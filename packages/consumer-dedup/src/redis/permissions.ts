import { messageOf } from '@sendonce/foundation';

// Before version 7.2, Redis does not say which command of a script the user may not run. It does give the script's line, and no line of
// the store's scripts calls more than one command.

const refusal = /can't run this command or subcommand|ACL failure in script: .*permissions to run/;
const unsupported = /command is not allowed from script|Unknown (\w+ )?command called from (Lua )?script/;
const advice = 'Allow the commands that docs/reference/permissions.md lists.';

/** Returns the commands that this Lua code calls. */
export function commandsIn(lua: string): string[] {
  return [...new Set(Array.from(lua.matchAll(/call\('([A-Z]+)'/g), ([, command]) => command!))];
}

/** Whether `error` is a script's failure with the message of {@link missingPermission}. */
export function isMissingPermission(error: unknown): boolean {
  return messageOf(error).endsWith(advice);
}

/** Returns a message that names the command if `error` says that the user may not run one of the script's commands, or else `null`. */
export function missingPermission(error: unknown, source: string): string | null {
  const message = messageOf(error);
  if (!refusal.test(message)) return null;
  const command = /run the '(\w+)' command/.exec(message)?.[1]?.toUpperCase() ?? failedCommand(message, source);
  return `NOPERM the Redis user may not run ${command ?? `one of ${commandsIn(source).join(', ')}`}, which a script calls. ${advice}`;
}

/** Returns a message that names the command if `error` says that the server offers it to no script, whatever the user, or else `null`. */
export function unsupportedCommand(error: unknown, source: string): string | null {
  const message = messageOf(error);
  if (!unsupported.test(message)) return null;
  const commands = failedCommand(message, source) ?? commandsIn(source).join(', ');
  return `${message.trim().replace(/\.$/, '')}. The store needs a server that lets scripts call ${commands}.`;
}

/** Returns the command on the line that an error's message names, or `null` if it names none. */
function failedCommand(message: string, source: string): string | null {
  const line = source.split('\n')[Number(/@user_script: ?(\d+)/.exec(message)?.[1]) - 1] ?? '';
  return commandsIn(line)[0] ?? null;
}
