/** Reads the manual, and runs its shell blocks as an operator would. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { kafkaToolArgs } from '@sendonce/test-services';
import { onTestFinished } from 'vitest';

/** Returns the text under a heading of a page in `docs/reference`, up to the next heading. */
export function sectionOf(page: string, heading: string): string {
  const text = readFileSync(join(import.meta.dirname, '../../../../docs/reference', page), 'utf8');
  const section = text.split(/^##+ /m).find((each) => each.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`${page} has no section "${heading}".`);
  return section;
}

export function blocksOf(page: string, heading: string): string[] {
  const blocks = sectionOf(page, heading).matchAll(/```(?:sh|sql)\n(.*?)```/gs);
  return Array.from(blocks, ([, block]) => block!);
}

/** Runs the preview under a heading of the runbook for `group`, and then the command that it prints. Both must exit with `exitCode`. */
export async function followRewind(
  heading: string,
  group: string,
  environment: Record<string, string>,
  exitCode = 0,
): Promise<void> {
  const run = (command: string) => runScript(`set +e\n${command}\ntest $? = ${exitCode}`, environment);
  const preview = await run(blocksOf('runbook.md', heading)[0]!.replace('billing', group));
  await run(/npx sendonce .*/.exec(preview)![0]);
}

/** Runs a script in an empty folder, and returns what it has printed. */
export async function runScript(script: string, environment: Record<string, string>): Promise<string> {
  const tool = [...(await kafkaToolArgs()), 'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand'];
  const cwd = await mkdtemp(join(tmpdir(), 'runbook-'));
  onTestFinished(() => rm(cwd, { recursive: true }));
  const main = join(import.meta.dirname, '../../src/program/main.ts');
  const local = script
    .replaceAll('kafka-consumer-groups.sh', `java '${tool.join("' '")}'`)
    .replaceAll('npx sendonce', `'${process.execPath}' --conditions=@sendonce/source '${main}'`);
  return (await promisify(execFile)('bash', ['-ec', local], { cwd, env: { ...process.env, ...environment } })).stdout;
}
