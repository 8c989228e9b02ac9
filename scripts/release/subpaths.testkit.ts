/** Checks which subpaths the tarball offers, in a project that has installed it with TypeScript 5, which still has `node10`. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { listings } from '@sendonce/test-services/manual';
import { expect, it } from 'vitest';
import { run } from './run-program.ts';
import { builtModules } from './sdk-entry-points.ts';

/** The modules that the manual offers: every subpath that its section names, aliases included. */
export function listedSpecifiers(): string[] {
  return [...new Set(listings.supportedSubpaths().match(/(?<=`)sendonce[\w/-]*(?=`)/g))];
}

/** Each function's result has a type that its own subpath does not export, and that a user's declarations must name. */
const inferring: Readonly<Record<string, string>> = {
  'transport-kafka': "m.createKafkaTransport({ brokers: ['kafka'] })",
  'transport-kafka/settings': 'm.readKafkaSettings()',
  'transport-memory': 'm.createMemoryCluster().transport()',
  'consumer-dedup/redis': 'm.redisStore(null!)',
};

export function itExportsListedSubpaths(project: string, node: string): void {
  const listed = listedSpecifiers();
  const internal = [
    ...Array.from(builtModules().keys(), (name) => name.slice(1)).filter((name) => !listed.includes(name)),
    'sendonce/packages/cli/dist/program/main',
    'sendonce/packages/postgres/dist/index',
  ];

  it.each([
    ['module', 'import.meta.resolve'],
    ['commonjs', 'require.resolve'],
  ])('resolves only the listed subpaths at run time, in a %s program', async (type, resolve) => {
    const program = `const outcomeOf = (name) => {
      try { return ${resolve}(name) && 'resolved'; } catch (error) { return error.code; }
    };
    console.log(JSON.stringify(Object.fromEntries(process.argv.slice(1).map((name) => [name, outcomeOf(name)]))));`;
    const output = await run(node, [`--input-type=${type}`, '--eval', program, ...listed, ...internal], project);
    expect(JSON.parse(output)).toEqual({
      ...Object.fromEntries(listed.map((name) => [name, 'resolved'])),
      ...Object.fromEntries(internal.map((name) => [name, 'ERR_PACKAGE_PATH_NOT_EXPORTED'])),
    });
  });

  function typeCheck(file: string, module: string, resolution: string, lines: readonly string[]): Promise<string> {
    const folder = join(project, 'types');
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, file), lines.join('\n'));
    const options = `--strict --skipLibCheck --target es2022 --types node --module ${module} --moduleResolution ${resolution}`;
    const output = '--declaration --emitDeclarationOnly --outDir out';
    return run(node, ['../node_modules/typescript/bin/tsc', ...`${options} ${output}`.split(' '), file], folder);
  }

  it.each([
    ['mts', 'node16', 'node16'],
    ['cts', 'node16', 'node16'],
    ['ts', 'esnext', 'bundler'],
    ['ts', 'commonjs', 'node10'],
  ])(
    'has types for only the listed subpaths, in a .%s file with module %s and resolution %s',
    async (extension, module, resolution) => {
      await typeCheck(`subpaths.${extension}`, module, resolution, [
        ...listed.map((name, index) => `export * as listed${index} from '${name}';`),
        ...internal.map((name, index) => `// @ts-expect-error\nexport * as internal${index} from '${name}';`),
        "import { SendonceError } from 'sendonce';",
        '// @ts-expect-error: the class comes from an internal subpath, and would be `any` if that were not found.',
        'SendonceError.missing;',
      ]);
    },
    120_000,
  );

  it.each(Object.entries(inferring))(
    'lets the declarations of a program that imports only sendonce/%s name its inferred types',
    async (subpath, call) => {
      const lines = [`import * as m from 'sendonce/${subpath}';`, `export const inferred = ${call};`];
      await typeCheck('inferred.mts', 'node16', 'node16', lines);
      await typeCheck('inferred.cts', 'node16', 'node16', lines);
    },
    120_000,
  );
}
