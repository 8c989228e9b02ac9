import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { pickPorts, startKafka } from '@sendonce/test-services';
import { startPostgres } from '@sendonce/test-services/databases';
import { listings } from '@sendonce/test-services/manual';
import { expect, it, onTestFinished } from 'vitest';
import { examplesOf } from '../docs/examples.ts';
import { flags } from '../docs/run-example.testkit.ts';
import { publishedWorkspaces, readManifest, repositoryRoot } from '../workspaces.ts';
import { run } from './run-program.ts';
import { startServer } from './server.testkit.ts';

const install = ['install', '--no-audit', '--no-fund'];
const read = (...path: string[]): string => readFileSync(join(...path), 'utf8');
const packageFolders = ['.', ...publishedWorkspaces().map(({ folder }) => folder)];

/**
 * Starts a registry on loopback that knows no other registry, and returns the variables that log npm in to it.
 *
 * With them, npm cannot publish elsewhere from `checkout`. They replace the user's and the machine's configuration, so npm has no other
 * token. They name this registry for our scope too. They also make it the proxy for every other host, so a stray request ends here.
 */
async function startRegistry(folder: string, checkout: string) {
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'package.json'), '{}');
  await run('npm', [...install, '--prefer-offline', '--ignore-scripts', 'verdaccio@6.10.4'], folder);
  const address = `127.0.0.1:${(await pickPorts(1))[0]}`;
  const config = {
    storage: 'storage',
    listen: address,
    auth: { htpasswd: { file: 'htpasswd' } },
    uplinks: {},
    packages: { '**': { access: '$all', publish: '$authenticated', unpublish: '$authenticated' } },
  };
  writeFileSync(join(folder, 'config.yaml'), JSON.stringify(config));
  const url = `http://${address}/`;
  await startServer(['node_modules/verdaccio/bin/verdaccio', '--config', join(folder, 'config.yaml')], folder, url);
  const signedUp = await fetch(`${url}-/user/org.couchdb.user:owner`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ name: 'owner', password: 'rehearsal' }),
  });
  const { token } = (await signedUp.json()) as { token: string };
  writeFileSync(join(folder, 'npmrc'), `//${address}/:_authToken=${token}\n`);
  writeFileSync(join(folder, 'global-npmrc'), `@sendonce:registry=${url}\n`);
  const variables = {
    npm_config_registry: url,
    npm_config_userconfig: join(folder, 'npmrc'),
    npm_config_globalconfig: join(folder, 'global-npmrc'),
    npm_config_cache: join(folder, 'cache'),
    npm_config_proxy: url,
    npm_config_https_proxy: url,
    npm_config_noproxy: '127.0.0.1',
  };
  for (const setting of ['registry', '@sendonce:registry'])
    expect((await run('npm', ['config', 'get', setting], checkout, variables)).trim()).toBe(url);
  for (const own of packageFolders) expect(read(checkout, own, 'package.json')).not.toMatch(/[":]registry":/);
  return variables;
}

/** The part of the release rehearsal that runs `npm run release` in `checkout`, whose changesets are applied. It commits there. */
export function itPublishesByHand(folder: string, checkout: string, repository: string): void {
  async function commit(): Promise<void> {
    const settings = ['user.name=Rehearsal', 'user.email=rehearsal@example.org', 'commit.gpgsign=false'];
    await run('git', ['add', '--all'], checkout);
    await run('git', [...settings.flatMap((each) => ['-c', each]), 'commit', '--message=Rehearse'], checkout);
  }

  it('is published whole by npm run release, with pages whose commands install from the registry', async () => {
    const registry = await startRegistry(join(folder, 'registry'), checkout);
    const url = registry.npm_config_registry;
    const manifests = packageFolders.map((own) => readManifest(join(checkout, own)));
    /** Resolves to the names of the packages that were uploaded. */
    async function release(args: readonly string[], variables = {}): Promise<string[]> {
      const output = await run('npm', ['run', 'release', '--', ...args], checkout, { ...registry, ...variables });
      return output.match(/(?<=^\+ )\S+(?=@)/gm) ?? [];
    }

    const changeset = join(checkout, '.changeset/late.md');
    writeFileSync(changeset, '---\n"@sendonce/cli": patch\n---\n\nLate.\n');
    await expect(release([repository])).rejects.toThrow('Commit or discard');
    await commit();
    await expect(release([repository])).rejects.toThrow('Run npm run version-packages');
    rmSync(changeset);
    await commit();
    const loggedOut = { npm_config_userconfig: join(folder, 'no-npmrc') };
    await expect(release([repository], loggedOut)).rejects.toThrow('Run npm login');
    expect(await release([repository, '--dry-run'])).toEqual([]);

    expect(await release([repository])).toEqual(manifests.map(({ name }) => name));
    await expect(release([`${repository}-2`])).rejects.toThrow('published from another repository');
    // An interrupted run leaves the registry without the last package.
    const last = manifests.at(-1)!.name;
    await run('npm', ['unpublish', last, '--force'], checkout, registry);
    expect(await release([repository])).toEqual([last]);
    expect(await run('git', ['status', '--porcelain'], checkout)).toBe('');

    const project = join(folder, 'project');
    mkdirSync(project);
    writeFileSync(join(project, 'package.json'), '{}');
    writeFileSync(join(project, '.npmrc'), `@sendonce:registry=${url}\naudit=false\nprefer-offline=true\n`);
    for (const { name, version } of manifests) {
      const { readme, versions } = JSON.parse(await (await fetch(`${url}${name}`)).text());
      expect(versions[version], name).toMatchObject({
        repository: { url: `git+${repository}.git` },
        keywords: expect.arrayContaining([expect.any(String)]),
      });
      expect(readme, name).not.toMatch(/not on npm|CLONE|tarballs/);
      const [command] = /^npm install .*sendonce.*(\nnpm install .*)*/m.exec(readme)!;
      // Only a scope can have a registry of its own, so `itPublishes` installs the unscoped package in another way.
      if (!command.split(' ').includes('sendonce')) await run('bash', ['-ec', command], project);
    }
    const loads = "require('@sendonce/client').createClient.name + require('kafkajs/package.json').name";
    expect(await run(process.execPath, ['--print', loads], project)).toBe('createClient@sendonce/kafkajs\n');
  }, 1_800_000);
}

/** The part of the release rehearsal that publishes the tarball of `sendonce` from `checkout`, with the workflow's own command. */
export function itPublishes(folder: string, checkout: string): void {
  it('is published to a registry on loopback, from which npm install sendonce runs the README’s examples', async () => {
    const registry = await startRegistry(join(folder, 'registry'), checkout);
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
    expect(examples[0]!.code).toContain(listings.firstExample());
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
