import { afterEach, expect, test, vi } from 'vitest';
import { ClusterView } from '../cluster/cluster-view.ts';
import { Recovery } from '../fetch/recovery.ts';
import { OngoingErrors } from '../observe/ongoing-errors.ts';
import { AssignedPartitions } from '../partition/assigned-partitions.ts';
import { Committer } from '../partition/committer.ts';
import { PartitionProgress } from '../progress/partition-progress.ts';
import { StartFinder } from '../start/start-finder.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';
import { FailureHandler } from '../work/failure-handler.ts';

afterEach(() => void vi.restoreAllMocks());

function bug(): never {
  throw new TypeError('a bug');
}

test.each([
  ['the fetch scheduler', () => vi.spyOn(Recovery.prototype, 'proceed').mockImplementationOnce(bug)],
  [
    'the start offset lookup',
    () => vi.spyOn(StartFinder.prototype, 'locate').mockImplementationOnce(async () => bug()),
  ],
  ['a wake-up', () => vi.spyOn(Committer.prototype, 'schedule').mockImplementationOnce(bug)],
  ['the metadata loop', () => vi.spyOn(ClusterView.prototype, 'faults', 'get').mockImplementationOnce(bug)],
  ['the progress check', () => vi.spyOn(OngoingErrors.prototype, 'remind').mockImplementationOnce(bug)],
  [
    'the end offset lookup',
    () =>
      vi
        .spyOn(PartitionProgress.prototype, 'noteEnds')
        .mockImplementationOnce(() => {})
        .mockImplementationOnce(bug),
  ],
])('H1 after an internal error in %s the consumer reports it and continues', async (_, inject) => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await group.send(numbers(3));
    inject();
    const consumer = await group.consume({ handle() {} });
    await group.pause(60_000);
    await group.send(numbers(3));
    await group.until(() => group.committed() === 6);
    const reason = expect.stringMatching(/internal error.*continues.*The error: TypeError/);
    expect(consumer.health()).toMatchObject({ canHandle: true, incidents: [{ name: 'the consumer', reason }] });
    expect(group.warnings).toEqual([expect.stringMatching(/internal error.*continues.*The error: a bug/)]);
  });
});

test('H1 an internal error that recurs fails readiness while it lasts, and is retried with a backoff', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await group.send(numbers(3));
    const consumer = await group.consume({ handle() {} });
    await group.until(() => group.committed() === 3);
    const broken = vi.spyOn(ClusterView.prototype, 'leaderAndEpochOf').mockImplementation(bug);
    await group.pause(30_000);
    expect(consumer.health()).toMatchObject({ canHandle: false, reason: expect.stringContaining('a bug in sendonce') });
    expect(broken.mock.calls.length).toBeLessThan(100);
    broken.mockRestore();
    await group.send(numbers(3));
    await group.pause(15_000);
    expect(consumer.health()).toMatchObject({ canHandle: true, blocked: [] });
    expect(group.committed()).toBe(6);
  });
});

test.each([1, 4])(
  'H1 an internal error in a worker stops the consumer and skips nothing (concurrency %i)',
  async (concurrency) => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      await group.send(numbers(5));
      vi.spyOn(FailureHandler.prototype, 'settle').mockImplementationOnce(async () => bug());
      const consumer = await group.consume({ concurrency, handle: ({ offset }) => offset === 2n && Promise.reject() });
      await group.pause(10_000);
      const reason = expect.stringMatching(/internal error.*has stopped.*The error: TypeError/);
      expect(consumer.health()).toMatchObject({ state: 'closed', canHandle: false, reason });
      expect(group.warnings).toEqual([expect.stringMatching(/internal error.*has stopped.*The error: a bug/)]);
      expect(group.committed()).toBe(2);
    });
  },
);

test('close() leaves the group in spite of an internal error', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const consumer = await group.consume({ handle() {} });
    await consumer.ready();
    vi.spyOn(AssignedPartitions.prototype, 'release').mockImplementationOnce(async function (this: AssignedPartitions) {
      for (const partition of this.list) partition.end();
      bug();
    });
    await consumer.close();
    expect(consumer.health().state).toBe('closed');
    const successor = await group.consume({ handle() {} });
    await group.pause(10_000);
    expect(successor.assignment).toHaveLength(1);
  });
});
