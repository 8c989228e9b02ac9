import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { pickPorts, startKafka } from '@sendonce/test-services';
import { startPostgres } from '@sendonce/test-services/databases';
import { expect, it, onTestFinished } from 'vitest';
import { examplesOf } from '../docs/examples.ts';
import { flags } from '../docs/run-example.testkit.ts';
import { repositoryRoot } from '../workspaces.ts';
import { run } from './run-program.ts';
import { startServer } from './server.testkit.ts';

const install = ['install', '--no-audit', '--no-fund'];
const read = (...path: string[]): string => readFileSync(join(...path), 'utf8');

/** Starts a registry on loopback that knows no other registry. Returns the variables that make npm use it, without the user's own tokens. */
async function startRegistry(folder: string): Promise<NodeJS.ProcessEnv> {
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'package.json'), '{}');
  await run('npm', [...install, '--ignore-scripts', 'verdaccio@6.8.0'], folder);
  const address = `127.0.0.1:${(await pickPorts(1))[0]}`;
  const config = { storage: 'storage', listen: address, packages: { '**': { access: '$all', publish: '$all' } } };
  writeFileSync(join(folder, 'config.yaml'), JSON.stringify(config));
  // npm publishes only with a token, though this registry asks for none.
  writeFileSync(join(folder, 'npmrc'), `//${address}/:_authToken=rehearsal\n`);
  const url = `http://${address}/`;
  await startServer(['node_modules/verdaccio/bin/verdaccio', '--config', join(folder, 'config.yaml')], folder, url);
  return {
    npm_config_registry: url,
    npm_config_userconfig: join(folder, 'npmrc'),
    npm_config_cache: join(folder, 'cache'),
  };
}

/** The part of the release rehearsal that publishes the tarball of `sendonce` from `checkout`, with the workflow's own command. */
export function itPublishes(folder: string, checkout: string): void {
  it('is published to a registry on loopback, from which npm install sendonce runs the README’s examples', async () => {
    const registry = await startRegistry(join(folder, 'registry'));
    expect((await run('npm', ['config', 'get', 'registry'], checkout, registry)).trim()).toBe(
      registry.npm_config_registry,
    );
    const workflow = read(checkout, '.github/workflows/release.yml');
    const publish = ['-ec', /name: Publish sendonce\n +run: \|\n((?: {10}.*\n)+)/.exec(workflow)![1]!];
    expect(await run('bash', publish, checkout, registry)).toContain('+ sendonce@');
    expect(await run('bash', publish, checkout, registry), 'a repeated run').not.toContain('+ sendonce@');

    // Other packages come from the usual registry first, since this one has only sendonce.
    const project = join(folder, 'project');
    const { version, repository, dependencies, optionalDependencies } = JSON.parse(read(checkout, 'package.json'));
    mkdirSync(project);
    writeFileSync(join(project, 'package.json'), JSON.stringify({ dependencies, optionalDependencies }));
    await run('npm', [...install, 'pg', 'zod'], project);
    await run('npm', [...install, 'sendonce'], project, registry);
    const installed = JSON.parse(read(project, 'node_modules/sendonce/package.json'));
    expect(installed).toMatchObject({ version, dependencies, repository: { url: repository.url } });

    const kafka = await startKafka();
    onTestFinished(() => kafka.stop());
    const postgres = await startPostgres({ own: true });
    onTestFinished(() => postgres.close());
    const { hostname, port, username, password, pathname } = new URL(postgres.url);
    const env = {
      KAFKA_BROKERS: kafka.bootstrap.join(),
      PGHOST: hostname,
      PGPORT: port,
      PGUSER: username,
      PGPASSWORD: password,
      PGDATABASE: pathname.slice(1),
    };
    const services = pathToFileURL(join(repositoryRoot, 'scripts/docs/example-services.ts'));
    const examples = examplesOf(read(project, 'node_modules/sendonce/README.md')).filter(
      ({ runs }) => runs !== 'never',
    );
    expect(examples[0]!.code).toContain('createClient');
    for (const { code } of examples) {
      // The hidden checks load this repository's sources. They come second, so that the installed copy supplies what copies share.
      writeFileSync(
        join(project, 'example.mts'),
        `import 'sendonce';\nimport * as services from '${services}';\n${code}`,
      );
      await run(process.execPath, [...flags, 'example.mts'], project, env);
    }
  }, 600_000);
}
