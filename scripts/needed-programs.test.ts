import { join } from 'node:path';
import { expect, it } from 'vitest';
import { programsNeededBy } from './needed-programs.ts';
import { repositoryRoot } from './workspaces.ts';

const servers = { KAFKA_BROKERS: 'kafka:9092', POSTGRES_URL: 'postgres://db', REDIS_URL: 'redis://cache' };

it.each([
  ['a unit test needs nothing', 'scripts/test-counts.ci.test.ts', {}, []],
  ['a test kit’s server counts', 'packages/client/test/releases.ci.test.ts', {}, ['java', 'mvn', 'postgres']],
  [
    'other test code counts',
    'packages/consumer-dedup/test/conformance.ci.test.ts',
    {},
    expect.arrayContaining(['redis-server']),
  ],
  ['a running server replaces a program', 'packages/client/test/releases.ci.test.ts', servers, []],
  [
    'a test’s own server is never replaced',
    'scripts/docs/services.long.test.ts',
    servers,
    ['java', 'mvn', 'postgres', 'redis-server'],
  ],
])('%s', (_, file, env, expected) => {
  expect(programsNeededBy(join(repositoryRoot, file), env).map(({ names }) => names[0])).toEqual(expected);
});
