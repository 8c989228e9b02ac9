import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';
import { type KafkaCluster, startKafka } from '@sendonce/test-services';
import { listings } from '@sendonce/test-services/manual';
import { chromiumArguments, programs, provideProgram } from '@sendonce/test-services/programs';
import { chromium } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { examplesOf } from '../docs/examples.ts';
import { localLinksOf } from '../docs/links.ts';
import { entryPointsOf, type Manifest, publishedWorkspaces, repositoryRoot } from '../workspaces.ts';
import { describeBundlers } from './bundlers.testkit.ts';
import { installCommandOf } from './install-commands.ts';
import { itPublishes, itPublishesByHand } from './registry.testkit.ts';
import { run } from './run-program.ts';
import { sdkEntryPoints } from './sdk-entry-points.ts';

/**
 * Rehearses a release: in a copy of what is committed the versions are raised, then the packages are packed, installed in an empty project,
 * and used there as people use them. Only a registry on loopback sees our packages' names. The checks and the other tests do not run
 * in the copy, since a release runs them after it has raised the versions.
 */
const folder = mkdtempSync(join(tmpdir(), 'sendonce-release-'));
const copy = join(folder, 'copy');
const packed = join(folder, 'packed');
const project = join(folder, 'project');
const published = publishedWorkspaces();
const repository = 'https://example.org/somebody/their-copy';

/** The oldest Node that `engines` allows, and what people use around it, each as one version. */
const oldestNode = `node-${process.platform}-${process.arch}`;
const tools = {
  [oldestNode]: '26.0.0',
  '@electric-sql/pglite': '0.6.4',
  '@types/node': '26.6.13',
  bun: '1.5.0',
  deno: '2.9.10',
  esbuild: '0.28.2',
  jest: '30.5.2',
  typescript: '7.1.2',
  vitest: '5.1.2',
};

const inProject = (name: string) => join(project, 'node_modules', name);
const bin = (name: string) => inProject(join('.bin', name));

/** Where people run it: the newest Node of the repository, the oldest that is allowed, and two others. */
const runtimes: readonly [name: string, program: string, ...args: string[]][] = [
  ['the pinned Node', process.execPath],
  ['Node 26.0', inProject(join(oldestNode, 'bin', 'node'))],
  ['Bun', bin('bun')],
  ['Deno', bin('deno'), 'run', '-A'],
];

function write(file: string, text: string): string {
  const path = join(project, file);
  mkdirSync(join(path, '..'), { recursive: true });
  writeFileSync(path, text);
  return path;
}

/** A CommonJS test that reaches sockets, a native codec and the simulated runtime, with timers faked before anything loads. */
async function runJest(where: string, scope: string, node = process.execPath): Promise<void> {
  const root = join(where, 'jest');
  mkdirSync(root, { recursive: true });
  writeFileSync(join(root, 'package.json'), JSON.stringify({ jest: { fakeTimers: { enableGlobally: true } } }));
  const code = readFileSync(join(import.meta.dirname, 'jest-example.cjs'), 'utf8');
  writeFileSync(join(root, 'example.test.js'), code.replaceAll('@sendonce/', `${scope}/`));
  const jest = [join(where, 'node_modules/jest/bin/jest.js'), '--rootDir', root, '--detectOpenHandles'];
  const output = await run(node, jest, where);
  expect(output).toContain('4 passed');
  expect(output).not.toContain('open handle');
}

const entryPoints = published.flatMap(({ manifest }) =>
  entryPointsOf(manifest).map(({ subpath }) => `${manifest.name}${subpath.slice(1)}`),
);

/** A program that fails unless `import` and `require` load the same copy of each. */
const loadsOneCopy = (names: readonly string[]): string => `import { createRequire } from 'node:module';
for (const name of ${JSON.stringify(names)}) {
  const [imported, required] = [await import(name), createRequire(import.meta.url)(name)];
  const differs = Object.keys(required).find((key) => key in imported && imported[key] !== required[key]);
  if (differs) throw new Error(\`two copies of \${differs} in \${name}\`);
}`;

beforeAll(async () => {
  mkdirSync(project);
  await run('git', ['clone', '--quiet', repositoryRoot, copy], folder);
}, 600_000);
afterAll(() => rmSync(folder, { recursive: true, force: true }), 600_000);

describe('before the first release', () => {
  const others = [
    `jest@${tools.jest}`,
    '@opentelemetry/api',
    '@nestjs/common',
    '@nestjs/core',
    '@nestjs/microservices',
    'reflect-metadata',
    'rxjs',
  ];

  async function installAndUse(name: string, install: readonly string[], scope: string): Promise<string> {
    const where = join(folder, name);
    const client = scope === 'sendonce' ? scope : '@sendonce/client';
    const put = (file: string, text: string): string => {
      writeFileSync(
        join(where, file),
        text.replaceAll("'@sendonce/client'", `'${client}'`).replaceAll('@sendonce/', `${scope}/`),
      );
      return file;
    };
    mkdirSync(where);
    put('package.json', '{}');
    await run(install[0]!, [...install.slice(1), ...others], where);
    expect(await run(process.execPath, [put('try.ts', listings.clientExample())], where)).toContain('order-1');
    const names = scope === '@sendonce' ? entryPoints : sdkEntryPoints().map(({ specifier }) => specifier);
    await run(process.execPath, [put('all.mjs', loadsOneCopy([client, ...names]))], where);
    expect(await run(join(where, 'node_modules/.bin/sendonce'), ['--help'], where)).toContain('doctor');
    await runJest(where, scope);
    return where;
  }

  it('one command in a fresh clone builds tarballs that install under npm and pnpm', async () => {
    await run('npm', ['run', 'tarballs'], copy);
    const all = readdirSync(join(copy, 'tarballs')).map((name) => join(copy, 'tarballs', name));
    const whole = all.find((file) => /sendonce-[\d.]+\.tgz$/.test(file))!;
    const tarballs = all.filter((file) => file !== whole);
    expect(tarballs).toHaveLength(published.length);
    await installAndUse('npm', ['npm', 'install', ...tarballs], '@sendonce');
    const pnpm = ['npx', '--yes', 'pnpm@12.31.0', 'add', '--ignore-scripts'];
    await installAndUse('pnpm', [...pnpm, ...tarballs], '@sendonce');
    await installAndUse('npm-whole', ['npm', 'install', whole], 'sendonce');
    await installAndUse('pnpm-whole', [...pnpm, whole], 'sendonce');
  }, 2_400_000);

  describeBundlers(join(folder, 'bundlers'), () => globSync(join(copy, 'tarballs/sendonce-[0-9]*.tgz'))[0]!);

  it('an install from git gives the client, sendonce/producer-core and the others, with their types', async () => {
    const compiler = [`typescript@${tools.typescript}`, `@types/node@${tools['@types/node']}`];
    const where = await installAndUse('git', ['npm', 'install', `git+${pathToFileURL(copy)}`, ...compiler], 'sendonce');
    renameSync(join(where, 'try.ts'), join(where, 'try.mts'));
    writeFileSync(
      join(where, 'try.cts'),
      "export { createClient } from 'sendonce'; export { createProducer } from 'sendonce/producer-core';",
    );
    const tsc = ['node_modules/typescript/bin/tsc', '--noEmit', '--strict', '--target', 'es2024', '--types', 'node'];
    await run(process.execPath, [...tsc, '--module', 'nodenext', 'try.mts'], where);
    await run(process.execPath, [...tsc, '--module', 'node16', 'try.cts'], where);
  }, 2_400_000);
});

describe('the release', () => {
  it('has versions, a changelog, and a lock file that fits them', async () => {
    if (!existsSync(join(copy, 'node_modules'))) await run('npm', ['ci'], copy);
    const bumps = published.map(({ manifest }) => `"${manifest.name}": patch\n`).join('');
    writeFileSync(join(copy, '.changeset/rehearsal.md'), `---\n${bumps}---\n\nRehearsal.\n`);
    await run('npm', ['run', 'version-packages'], copy);
    await run('npm', ['ci'], copy);
    for (const { folder, manifest } of published) {
      const { version } = JSON.parse(readFileSync(join(copy, folder, 'package.json'), 'utf8')) as Manifest;
      expect(version, folder).not.toBe(manifest.version);
    }
    expect(readFileSync(join(copy, 'CHANGELOG.md'), 'utf8')).toContain('- Rehearsal.');
  }, 2_400_000);

  itPublishesByHand(join(folder, 'by-hand'), copy, repository);

  it('is packed with its repository, and links that lead there', async () => {
    await run('node', ['scripts/release/for-publication.ts', repository], copy);
    await run('npm', ['run', 'tarballs'], copy);
    // As the workflow packs them, but for the list of what is to be published: that one asks the registry.
    const releases = published.map(({ folder, manifest: { name } }) => {
      const { version } = JSON.parse(readFileSync(join(copy, folder, 'package.json'), 'utf8')) as Manifest;
      return { kind: 'publish', name, version };
    });
    const plan = join(folder, 'publish-plan.json');
    writeFileSync(plan, JSON.stringify({ version: 1, plan: [releases] }));
    await run('npx', ['changeset', 'pack', '--from-publish-plan', plan, '--out-dir', packed], copy);
    const files = readdirSync(join(packed, 'packages')).map((name) => join(packed, 'packages', name));
    expect(files).toHaveLength(published.length);
    write('package.json', JSON.stringify({ name: 'project', private: true, type: 'module' }));
    const wanted = Object.entries(tools).map(([name, version]) => `${name}@${version}`);
    await run('npm', ['install', '--no-audit', '--no-fund', ...files, ...wanted], project);
    for (const { folder, manifest } of published) {
      const installed = inProject(manifest.name);
      expect(JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8'))).toMatchObject({
        repository: { url: `git+${repository}.git`, directory: folder },
      });
      // To headings of the page itself, and to nothing else.
      const links = localLinksOf(readFileSync(join(installed, 'README.md'), 'utf8')).map(({ target }) => target);
      expect(links.filter((target) => target !== '')).toEqual([]);
    }
  }, 2_400_000);

  it.each(published)(
    'installs in an empty project by the command in $folder/README.md, with all that its examples import',
    async ({ folder: own, manifest }) => {
      const readme = readFileSync(join(copy, own, 'README.md'), 'utf8');
      const { command, modules } = installCommandOf(readme, copy);
      const where = join(folder, 'readmes', own);
      mkdirSync(where, { recursive: true });
      writeFileSync(join(where, 'package.json'), '{}');
      await run('bash', ['-c', command.replaceAll('CLONE', '"$CLONE"')], where, { CLONE: copy });

      const node = (code: string) => run(process.execPath, ['--input-type=module', '--eval', code], where);
      const installedAs: Record<string, string> = { '@sendonce/cli': 'sendonce', '@sendonce/kafkajs': 'kafkajs' };
      await node(loadsOneCopy([installedAs[manifest.name] ?? manifest.name, ...modules]));
      for (const { code, runs } of examplesOf(readme)) if (runs === 'alone') await node(code);
      for (const name of Object.keys(manifest.bin ?? {}))
        await run(join(where, 'node_modules/.bin', name), ['--help'], where);
    },
    300_000,
  );

  itPublishes(join(folder, 'published'), copy);
});

describe('the packages in an empty project', () => {
  const pages = ['README.md', ...published.map(({ folder }) => `${folder}/README.md`)];
  const examples = pages.flatMap((page) =>
    examplesOf(readFileSync(join(repositoryRoot, page), 'utf8'))
      .filter(({ runs }) => runs === 'alone')
      .map(({ code, line }) => [`${page}:${line}`, code] as const),
  );
  const example = listings.producerExample();
  /** The producer's example, for where a module can't await at its top. */
  const [imports, body] = [/^import.*$/gm, /^(?!import).*$/gm].map((lines) => example.match(lines)!.join('\n'));
  const wrapped = `${imports}\nasync function main() {\n${body}\n}\nvoid main();\n`;
  const says = 'sent twice, stored once';
  const assertNativeChecksums = `process.on('exit', () => {
  if (!Object.keys(require.cache).some((file) => file.includes('crc32'))) throw new Error('checksums in JavaScript');
});`;

  describe.each(runtimes)('%s', (_, program, ...args) => {
    it.each(examples)(
      'runs the example of %s word for word',
      async (_, code) => {
        await run(program, [...args, write('example.mjs', code)], project);
      },
      60_000,
    );

    it('probes a schema, with or without promise hooks', async () => {
      const code = `import { withRejectionsHandled } from '@sendonce/foundation';
if ((await withRejectionsHandled(async () => 1)) !== 1) throw new Error('the result is lost');`;
      await run(program, [...args, write('probe.mjs', code)], project);
    }, 60_000);

    it('loads every entry point, by import and by require', async () => {
      const list = JSON.stringify(entryPoints);
      await run(program, [...args, write('import.mjs', loadsOneCopy(entryPoints))], project);
      await run(program, [...args, write('require.cjs', `for (const name of ${list}) require(name);`)], project);
    }, 60_000);
  });

  it.each(runtimes.slice(0, 2))('the broker as a program, %s', async (_, program) => {
    const broker = spawn(program, [bin('sendonce'), 'broker', '--topic', 'payments:3', '--port', '0'], {
      cwd: project,
    });
    const [line] = await once(createInterface(broker.stdout), 'line');
    expect(line).toMatch(/127\.0\.0\.1:\d+$/);
    const replay = ['replay', 'payments', '--brokers', line.split(' ').at(-1)];
    expect(await run(program, [bin('sendonce'), 'dead-letters', ...replay], project)).toContain('Replayed 0 of 0');
    broker.kill('SIGINT');
    expect(await once(broker, 'exit')).toEqual([0, null]);
  });

  it.each([
    ['ES modules', 'module', 'nodenext', example],
    ['CommonJS, decided by package.json', 'commonjs', 'nodenext', wrapped],
    ['CommonJS, without require(esm)', 'commonjs', 'node16', wrapped],
    ['CommonJS, asked for', 'commonjs', 'commonjs', wrapped],
  ])(
    'TypeScript: %s',
    async (name, type, module, code) => {
      const location = `typescript-${name.replaceAll(/\W+/g, '-')}`;
      write(`${location}/package.json`, JSON.stringify({ type }));
      const file = write(`${location}/example.ts`, code);
      const options = ['--strict', '--target', 'es2023', '--module', module, '--types', 'node'];
      await run(process.execPath, [inProject('typescript/bin/tsc'), ...options, file], project);
      expect(await run(process.execPath, [file.replace('.ts', '.js')], project)).toContain(says);
    },
    60_000,
  );

  const test = (body: string) => `${imports}\ntest('the example', async () => {\n${body}\n});\n`;

  it('Vitest', async () => {
    write('vitest/example.test.js', `import { test } from 'vitest';\n${test(body!)}`);
    await run(process.execPath, [inProject('vitest/vitest.mjs'), 'run', '--root', 'vitest'], project);
  }, 60_000);

  it.each(runtimes.slice(0, 2))(
    'Jest without a flag, with fake timers, %s',
    (_, node) => runJest(project, '@sendonce', node),
    60_000,
  );

  it.each([
    ['packages left outside', listings.bundleWithoutPackages(), 'mjs', example],
    ['everything in one file', listings.bundleWhole(), 'cjs', `${wrapped}${assertNativeChecksums}`],
  ])(
    'an esbuild bundle, %s',
    async (_, command, extension, code) => {
      const [, file, ...options] = command.split(/\s+/);
      write(`bundle/${file}`, code);
      const out = join(project, 'bundle', `out.${extension}`);
      const wanted = options.filter((option) => !option.startsWith('--outfile'));
      await run(bin('esbuild'), [join(project, 'bundle', file!), ...wanted, `--outfile=${out}`], project);
      expect(await run(process.execPath, [out], project)).toContain(says);
    },
    60_000,
  );

  it('an esbuild bundle, in a browser', async () => {
    const [, file, ...options] = listings.bundleForBrowser().split(/\s+/);
    write(`browser/${file}`, example);
    write('browser/buffer.ts', readFileSync(join(repositoryRoot, 'apps/explainer/src/page/buffer.ts'), 'utf8'));
    await run(bin('esbuild'), [file!, ...options], join(project, 'browser'));
    const browser = await chromium.launch({
      executablePath: provideProgram(programs.chromium),
      args: chromiumArguments,
    });
    try {
      const tab = await browser.newPage();
      const said = tab.waitForEvent('console', (message) => message.text().includes(says));
      const failed = tab.waitForEvent('pageerror').then((error) => Promise.reject(error));
      const content = readFileSync(join(project, 'browser/page.js'), 'utf8');
      await Promise.all([Promise.race([said, failed]), tab.addScriptTag({ content, type: 'module' })]);
    } finally {
      await browser.close();
    }
  }, 60_000);
});

describe('with a real Kafka', () => {
  let kafka: KafkaCluster;
  beforeAll(async () => {
    kafka = await startKafka();
    await kafka.createTopic({ topic: 'payments' });
  });
  afterAll(() => kafka?.stop());

  it.each(runtimes.slice(0, 2))(
    'the Kafka transport’s example, with another address, stores its record: %s',
    async (_, program) => {
      const code = listings.kafkaTransportExample().replace('localhost:9092', kafka.bootstrap[0]!);
      const before = await kafka.readAll('payments');
      expect(await run(program, [write('kafka.mjs', code)], project)).toContain('stored once');
      expect(await kafka.readAll('payments')).toHaveLength(before.length + 1);
    },
    60_000,
  );
});
