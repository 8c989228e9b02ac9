import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { cacheFolder, provideGo } from '@sendonce/test-services';
import { sourceFlags } from '../side-by-side/builds.ts';
import { type ConsumeSetup, subjects } from './subjects.ts';

const buildTimeoutMs = 240_000;
export const franzGo = 'franz-go';
export const subjectProgram: string = join(import.meta.dirname, 'run-subject.ts');

export const clientNames: readonly string[] = [...Object.keys(subjects), franzGo];

/** Returns the command that starts a client as a member of the group, which prints each value until it is killed. franz-go needs Go. */
export async function memberCommand(
  name: string,
  setup: ConsumeSetup,
): Promise<{ readonly command: string; readonly args: readonly string[] }> {
  const { bootstrap, topic, groupId } = setup;
  if (name === franzGo) return { command: await build(), args: [bootstrap.join(','), topic, groupId] };
  return { command: process.execPath, args: [...sourceFlags, subjectProgram, name, JSON.stringify(setup)] };
}

async function build(): Promise<string> {
  const binary = join(cacheFolder, 'franz-go-member');
  await promisify(execFile)(await provideGo(), ['build', '-mod=mod', '-o', binary, '.'], {
    cwd: join(import.meta.dirname, franzGo),
    timeout: buildTimeoutMs,
  });
  return binary;
}
