import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { rolldown } from 'rolldown';
import { describe, expect, test } from 'vitest';
import { nestPackages, newProject, rightReport, root, useService } from './layouts.testkit.ts';

const reportOf = useService();

function withOwnNest(project: string): string {
  for (const name of nestPackages)
    cpSync(join(root, 'node_modules', name), join(project, 'node_modules', name), { recursive: true });
  return project;
}

/**
 * Puts the service, the strategy and every copy of Nest into a minified bundle, except for the exact names in `externals`. Each import that
 * the bundler meets is added to `imports`.
 */
async function bundled(
  project: string,
  externals: readonly string[] = [],
  imports = new Set<string>(),
): Promise<string> {
  const isBundled = (id: string): boolean =>
    !externals.includes(id) && [...nestPackages, '@sendonce/nestjs'].some((name) => id.startsWith(name));
  await using bundle = await rolldown({
    input: join(project, 'main.mjs'),
    platform: 'node',
    external: (id) => {
      imports.add(id);
      return /^[@a-z]/.test(id) && !isBundled(id);
    },
    resolve: { conditionNames: ['@sendonce/source', 'node', 'import', 'default'] },
    logLevel: 'silent',
  });
  const dir = join(project, 'out');
  await bundle.write({ dir, entryFileNames: 'main.mjs', chunkFileNames: '[name].mjs', minify: true });
  return join(dir, 'main.mjs');
}

describe('a service gets the same results, and no warning,', () => {
  test('with one copy of Nest', async () => {
    expect(await reportOf(join(newProject(), 'main.mjs'))).toEqual(rightReport);
  });

  test('with its own copy of Nest', async () => {
    expect(await reportOf(join(withOwnNest(newProject()), 'main.cjs'))).toEqual(rightReport);
  });

  test('with its own copy of Nest, if it adds a handler by hand and wraps addHandler', async () => {
    expect(await reportOf(join(withOwnNest(newProject()), 'main.mjs'), { MEDDLE: '1' })).toEqual(rightReport);
  });

  test('in a bundle with one copy of Nest, even if it adds a handler by hand and wraps addHandler', async () => {
    expect(await reportOf(await bundled(newProject()), { MEDDLE: '1' })).toEqual(rightReport);
  });
});

test('a bundle that names Nest as external works, and needs none of the optional packages of Nest’s transports', async () => {
  const imports = new Set<string>();
  const file = await bundled(newProject(), nestPackages, imports);
  expect(['pg', 'amqplib', 'mqtt'].filter((name) => imports.has(name))).toEqual(['pg']);
  expect(await reportOf(file)).toEqual(rightReport);
});

describe.each(['at once', 'later'])('a strategy that creates ours %s when it listens gets the same results', (WRAP) => {
  test.each<[string, () => string | Promise<string>]>([
    ['with its own copy of Nest', () => join(withOwnNest(newProject()), 'main.mjs')],
    ['in a bundle with one copy of Nest', () => bundled(newProject())],
    ['in a bundle that names Nest as external', () => bundled(newProject(), nestPackages)],
  ])('%s', async (_, build) => {
    expect(await reportOf(await build(), { WRAP })).toEqual(rightReport);
  });
});

describe('a bundle with two copies of Nest', () => {
  test.each([{}, { WRAP: 'later' }])('is refused at the start, with the remedy: %j', async (variables) => {
    expect(await reportOf(await bundled(withOwnNest(newProject())), variables)).toEqual({
      refusal: expect.stringMatching(/^ConfigError: .*cannot reach the copy of Nest.*resolve @nestjs.* to one copy/),
    });
  });

  test('starts without deduplication, and its handlers get their payloads', async () => {
    expect(await reportOf(await bundled(withOwnNest(newProject())), { NO_DEDUP: '1' })).toMatchObject({
      warnings: [],
      payloads: Array(3).fill({ id: 1 }),
    });
  });
});
