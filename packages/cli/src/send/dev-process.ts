/**
 * Sends an event with a definition that a `sendonce dev` has announced. A new process loads that module, so that it reads the definition as
 * it is after the last edit, and runs as it does in its service: in the same folder, with the same loader, and with the development
 * servers in its variables, since a module may connect.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { ConfigError } from '@sendonce/foundation';
import { programArguments } from '../dev/programs.ts';
import type { Defined } from '../model/defined.ts';
import { exitCodes, type Session } from '../model/session.ts';

/** What `send --json` prints. */
export interface Sent {
  readonly topic: string;
  readonly idempotencyKey: string;
  readonly isValidated: boolean;
}

/** `flags` are those of `send`, by their names on the command line. A tombstone's `value` is empty. */
export async function sendInProcess(
  { file, folder, variables }: Defined,
  topic: string,
  value: string,
  flags: Readonly<Record<string, string | boolean | readonly string[] | undefined>>,
  { environment, timeoutMs, interrupt }: Session,
): Promise<Sent> {
  const all: typeof flags = {
    ...flags,
    config: file,
    brokers: environment.KAFKA_BROKERS,
    timeout: String(timeoutMs / 1_000),
  };
  const options = Object.entries(all).flatMap(([name, given]) =>
    [given ?? []].flat().map((each) => (each === true ? `--${name}` : `--${name}=${each}`)),
  );
  const child = spawn(process.execPath, [...programArguments('command'), 'send', '--json', ...options, '--', topic], {
    cwd: folder,
    env: { ...process.env, ...variables },
    signal: interrupt,
  });
  // A process that fails early does not read its input.
  child.stdin.on('error', () => {}).end(value);
  const [[code], out, err] = await Promise.all([once(child, 'close'), text(child.stdout), text(child.stderr)]);
  // The module may print lines of its own, or end the process.
  const result = out.match(/\{"topic":.*"isValidated":\w+\}$/gm)?.at(-1);
  if (code === exitCodes.done && result !== undefined) return JSON.parse(result);
  const message =
    [...err.matchAll(/^error: (.*)/gim)].at(-1)?.[1] ??
    `The module ${file} has ended the process that sends: ${err.trim().slice(-500)}`;
  throw code === exitCodes.invalid ? new ConfigError(message, []) : new Error(message);
}
