import { expect, it } from 'vitest';
import { deprecatedImports } from './deprecated-imports.ts';

const problemsOf = (path: string, specifier: string): string[] =>
  deprecatedImports({ path, source: `import { a } from '${specifier}';` });

it.each(['apps/payments-demo/src/main.ts', 'packages/outbox/examples/relay.ts'])(
  '%s, which users copy, may import a supported subpath but no internal one',
  (path) => {
    expect(problemsOf(path, '@sendonce/producer-core/transport')).toEqual([]);
    expect(problemsOf(path, '@sendonce/postgres')).toEqual([
      expect.stringContaining(`${path}:1: @sendonce/postgres is deprecated for users`),
    ]);
  },
);

it('an example project may import no internal subpath of the package sendonce', () => {
  const path = 'examples/invoicing/src/shop.ts';
  expect(problemsOf(path, 'sendonce/transport-memory')).toEqual([]);
  expect(problemsOf(path, 'sendonce/postgres')).toEqual([expect.stringContaining('is deprecated for users')]);
});

it('a package must import shared code from its owner, not through a subpath that remains for earlier releases', () => {
  const path = 'packages/consumer/src/fetch.test.ts';
  expect(problemsOf(path, '@sendonce/kafka-protocol/record-batch')).toEqual([]);
  expect(problemsOf(path, '@sendonce/producer-core/record-batch')).toEqual([
    expect.stringContaining('import @sendonce/kafka-protocol/record-batch'),
  ]);
});
