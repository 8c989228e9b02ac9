import { expect, test } from 'vitest';
import type { GroupStatus } from './parts.ts';
import { groupProblems } from './problems.ts';

test('a blocked group comes first, however many groups of the cluster are abandoned', () => {
  const position = { topic: 'orders', partition: 0, offset: '7' };
  const idle = {
    lag: 1,
    isExact: true,
    ageMs: 0,
    retrying: 0,
    topics: [],
    missed: [],
    oldest: null,
    waitingKeys: [],
    crashing: [],
    repeatedStarts: [],
  };
  const blockage = { position, key: 'k', cause: 'error', code: 'E', since: new Date(0).toISOString() };
  const groups: GroupStatus[] = [
    { ...idle, group: 'a', members: 0, blocked: [] },
    { ...idle, group: 'b', members: 0, blocked: [] },
    { ...idle, group: 'c', members: 1, blocked: [blockage] },
  ];
  expect(groupProblems(groups).map(({ name }) => name)).toEqual(['c', 'a', 'b']);
});
