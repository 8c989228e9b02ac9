import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { describe, expect, test } from 'vitest';
import { eventually, type Library } from './cluster.testkit.ts';
import { libraries, range, startGroup } from './consumers.testkit.ts';

const times = Number.POSITIVE_INFINITY;

/** Starts a consumer that has handled three messages and has committed none. */
async function start(library: Library) {
  const group = await startGroup(library);
  await group.send(range(0, 3));
  const consumer = await group.member({ retry: { retries: times } });
  const handled = await group.collect(consumer, { autoCommit: false });
  await eventually(() => handled).toEqual([0, 1, 2]);
  const commit = (offset: number) => consumer.commitOffsets([{ topic: 'one', partition: 0, offset: String(offset) }]);
  return { ...group, consumer, commit };
}

describe.each(Object.entries(libraries))('%s', (_, library) => {
  test.each(['stop', 'disconnect'] as const)('%s() keeps the commits that were not awaited', async (method) => {
    const { consumer, commit, committed } = await start(library);
    const commits = [1, 2, 3].map(commit);
    await consumer[method]();
    expect(committed()).toBe(3);
    await Promise.all(commits);
  });
});

test.each(['refuses', 'never answers'])('disconnect() returns although the coordinator %s a commit', async (how) => {
  const { cluster, consumer, commit, committed } = await start(libraries.alias);
  const match = { api: 'offsetCommit', times } as const;
  await commit(1);
  if (how === 'refuses') cluster.faults.injectError(protocolErrorCodes.COORDINATOR_LOAD_IN_PROGRESS, match);
  else cluster.faults.loseRequest(match);
  await Promise.all([commit(3), consumer.disconnect()]);
  expect(committed()).toBe(1);
});
