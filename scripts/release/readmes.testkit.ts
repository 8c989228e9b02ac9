/** Follows the READMEs word for word, in projects that `npm init` has made. The tarballs must be packed. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createProducer, ensureTopics } from '@sendonce/producer-core';
import { startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, it, onTestFinished } from 'vitest';
import { publishedWorkspaces, readManifest, repositoryRoot } from '../workspaces.ts';
import { forTestsOnly, installCommandOf, programsOf } from './install-commands.ts';
import { cleanEnvironment, run } from './run-program.ts';

const readmeOf = (folder: string): string => readFileSync(join(repositoryRoot, folder, 'README.md'), 'utf8');
const packages = (...names: string[]): string[] => names.map((name) => `packages/${name}`);
const folders = publishedWorkspaces().map(({ folder }) => folder);
const npmSettings = { npm_config_audit: 'false', npm_config_prefer_offline: 'true' };

/** Returns a new project in which the install commands of these folders' READMEs have run, in this order. */
async function projectAfter(readmes: readonly string[]): Promise<string> {
  const project = mkdtempSync(join(tmpdir(), 'sendonce-readme-'));
  onTestFinished(() => rmSync(project, { recursive: true, force: true }));
  // Under root, `sendonce dev` runs Postgres as another user, whose files are in the project too.
  chmodSync(project, 0o755);
  await run('npm', ['init', '--yes'], project);
  for (const folder of readmes) {
    const command = installCommandOf(readmeOf(folder)).command.replaceAll('CLONE', '"$CLONE"');
    await run('bash', ['-c', command], project, { ...npmSettings, CLONE: repositoryRoot });
  }
  return project;
}

/** The README of the command installs `sendonce`, which does not mix with the separate packages. */
const separate = folders.filter((folder) => folder !== 'packages/cli');
/** The two long orders have each pair of READMEs both ways round. In the short ones, no other package keeps the producer as its peer. */
const orders: Readonly<Record<string, readonly string[]>> = {
  'the Kafka transport, then the in-memory one': packages('transport-kafka', 'transport-memory'),
  'the in-memory transport, then the Kafka one': packages('transport-memory', 'transport-kafka'),
  'every separate package': separate,
  'every separate package, backwards': separate.toReversed(),
  'sendonce, then its command': ['.', 'packages/cli'],
};

/** These READMEs show a part of an application, which other tests run. */
const withExcerpts = packages('kafkajs', 'nestjs', 'otel');
/** The programs that run until they are stopped, each with what it prints once it has handled an event. */
const services: Readonly<Record<string, string>> = { 'service.mjs': 'invoicing order-', 'ledger.mjs': '20.00 EUR' };

async function sendPayment(kafka: MemoryCluster): Promise<void> {
  await ensureTopics({ transport: kafka.transport(), topics: { payments: {} } });
  await using producer = await createProducer({ transport: kafka.transport() });
  await producer.send({ topic: 'payments', value: '20.00 EUR' });
}

async function newDatabase(): Promise<NodeJS.ProcessEnv> {
  const postgres = await startPostgres({ own: true });
  onTestFinished(() => postgres.close());
  const { hostname, port, username } = new URL(postgres.url);
  return { PGHOST: hostname, PGPORT: port, PGUSER: username };
}

/** Runs a command until it has printed `words`, and then interrupts its whole process group, as Ctrl+C does. */
async function runUntil(words: string, command: string, cwd: string, variables: NodeJS.ProcessEnv): Promise<void> {
  const child = spawn('bash', ['-c', command], { cwd, env: { ...cleanEnvironment(), ...variables }, detached: true });
  const closed = once(child, 'close');
  onTestFinished(() => void (child.exitCode ?? child.signalCode ?? process.kill(-child.pid!, 'SIGKILL')));
  let output = '';
  const printed = new Promise((resolve) => {
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => {
        output += text;
        if (output.includes(words)) resolve(null);
      });
  });
  await Promise.race([printed, closed]);
  expect(output).toContain(words);
  process.kill(-child.pid!, 'SIGINT');
  await closed;
}

export function describeReadmes(): void {
  describe('the READMEs', { timeout: 600_000 }, () => {
    it.each(Object.entries(orders))('leave production all that a service imports: %s', async (_, readmes) => {
      const project = await projectAfter(readmes);
      const { dependencies = {}, devDependencies = {} } = readManifest(project);
      await run('npm', ['ci', '--omit=dev'], project, npmSettings);

      const needed = Object.keys({ ...dependencies, ...devDependencies }).filter(
        (name) => !forTestsOnly.includes(name) && !name.startsWith('@types/'),
      );
      const imports = needed.map((name) => `import '${name}';`).join('');
      await run(process.execPath, ['--input-type=module', '--eval', imports], project);
      expect(Object.keys(dependencies)).toEqual(expect.arrayContaining(needed));
      const installed = readdirSync(join(project, 'node_modules'), { recursive: true });
      for (const name of forTestsOnly) expect(installed).not.toContain(name);
    });

    const withPrograms = ['.', ...folders].filter(
      (folder) => !withExcerpts.includes(folder) && /^```[jt]s$/m.test(readmeOf(folder)),
    );
    it.each(withPrograms)('have programs that run as they are shown: %s', async (folder) => {
      const project = await projectAfter([folder]);
      const kafka = createMemoryCluster();
      const address = await kafka.listen();
      onTestFinished(() => address.close());
      if (folder === 'packages/consumer') await sendPayment(kafka);
      const database = folder === 'packages/outbox' ? await newDatabase() : {};
      const variables = { ...database, XDG_STATE_HOME: join(project, 'state') };

      for (const { file, command, code } of programsOf(readmeOf(folder))) {
        writeFileSync(join(project, file), code.replaceAll('localhost:9092', address.brokers[0]!));
        const words = services[file];
        if (words === undefined) await run('bash', ['-c', command], project, variables);
        else await runUntil(words, command, project, variables);
      }
    });
  });
}
