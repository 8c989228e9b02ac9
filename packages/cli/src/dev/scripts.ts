/** Finds what a command runs through the scripts of a package. */
import { manifestIn } from '@sendonce/testing/internal';

export type Scripts = Readonly<Record<string, unknown>>;

const scriptRunner = /\b(?:npm|pnpm|yarn|bun)\b|\s--run\b/;

export const scriptsIn = (folder: string): Scripts => Object(manifestIn(folder)?.scripts);

export const wordsOf = (command: string): string[] => command.split(/[\s&|;,="']+/);

/** Returns the command, and each script that it may run, directly or through another. */
export function withScripts(command: string, scripts: Scripts): string[] {
  const commands = new Set([command]);
  for (const each of commands) {
    if (!scriptRunner.test(each)) continue;
    for (const word of wordsOf(each)) if (Object.hasOwn(scripts, word)) commands.add(String(scripts[word]));
  }
  return [...commands];
}
