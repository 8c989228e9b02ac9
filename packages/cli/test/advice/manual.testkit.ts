/** Runs the manual's shell blocks as an operator would. */
import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { kafkaToolArgs } from '@sendonce/test-services';
import { onTestFinished } from 'vitest';

/** Runs a preview from the runbook for `group`, and then the command that it prints. Both must exit with `exitCode`. */
export async function followRewind(
  listing: string,
  group: string,
  environment: Record<string, string>,
  exitCode = 0,
): Promise<void> {
  const run = (command: string) => runScript(`set +e\n${command}\ntest $? = ${exitCode}`, environment);
  const preview = await run(listing.replace('billing', group));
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
