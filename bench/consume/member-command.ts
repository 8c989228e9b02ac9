import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { cacheFolder, provideGo } from '@sendonce/test-services';
import { type ConsumeSetup, subjects } from './subjects.ts';

const buildTimeoutMs = 240_000;
const franzGo = 'franz-go';

export const clientNames: readonly string[] = [...Object.keys(subjects), franzGo];

/**
 * How to start a client as a member of the group, in a process of its own. It prints what its best half second of so many seconds was, and ends; with 0
 * seconds it keeps running, and prints the value of each message. franz-go is built for that, and needs Go.
 */
export async function memberCommand(
  name: string,
  setup: ConsumeSetup,
  seconds: number,
): Promise<{ readonly command: string; readonly args: readonly string[] }> {
  const { bootstrap, topic, groupId } = setup;
  if (name === franzGo) return { command: await build(), args: [bootstrap.join(','), topic, groupId, `${seconds}`] };
  const flags = ['--conditions=@sendonce/source', '--disable-warning=TimeoutNegativeWarning'];
  const program = join(import.meta.dirname, 'run-subject.ts');
  return { command: process.execPath, args: [...flags, program, name, JSON.stringify(setup), `${seconds}`] };
}

async function build(): Promise<string> {
  const binary = join(cacheFolder, 'franz-go-member');
  await promisify(execFile)(await provideGo(), ['build', '-mod=mod', '-o', binary, '.'], {
    cwd: join(import.meta.dirname, franzGo),
    timeout: buildTimeoutMs,
  });
  return binary;
}
