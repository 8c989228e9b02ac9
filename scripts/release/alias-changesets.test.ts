import { readChangesets } from '@changesets/read';
import { expect, it } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';
import { aliasProblems } from './alias-changesets.ts';

const problemsOf = (bumps: Record<string, string>): string[] =>
  aliasProblems({
    id: 'change',
    releases: Object.entries(bumps).map(([name, type]) => ({ name: `@sendonce/${name}`, type })),
  });

it('each pending changeset releases the KafkaJS alias if it changes code that the alias bundles', async () => {
  expect((await readChangesets(repositoryRoot)).flatMap(aliasProblems)).toEqual([]);
});

it.each(['foundation', 'kafka-protocol', 'producer-core', 'transport-kafka', 'consumer'])(
  'a changeset for %s is refused unless it releases the alias too',
  (name) => {
    expect(problemsOf({ [name]: 'minor' })).toEqual([
      `.changeset/change.md: @sendonce/kafkajs bundles @sendonce/${name}; add "@sendonce/kafkajs": patch`,
    ]);
    expect(problemsOf({ [name]: 'minor', kafkajs: 'patch' })).toEqual([]);
  },
);

it('a changeset for packages that the alias does not bundle need not name it', () => {
  expect(problemsOf({ client: 'minor', 'consumer-dedup': 'patch', 'transport-memory': 'patch' })).toEqual([]);
});

it('a major release of the alias is refused, since its dependants require KafkaJS 2', () => {
  expect(problemsOf({ kafkajs: 'major' })).toEqual([expect.stringContaining('must stay at 2.x')]);
});
