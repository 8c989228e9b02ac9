import type { StoreOwners } from '@sendonce/foundation';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { expect, onTestFinished, test } from 'vitest';
import { Condition } from '../time/condition.ts';
import { NewGroup, renewEveryMs } from './new-group.ts';

/** Starts `billing` as a new group. Each group has a cluster ID of its own, so that they meet only in the store, as two processes do. */
async function play(
  billingRunsForMs: number,
  mailStartsAfterMs: number,
): Promise<{ outcome: unknown; waitMs: number }> {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const sleep = (ms: number): Promise<void> => new Condition(runtime).wait(ms);
  const [readers, announced, firstAt] = [[] as string[], new Map<string, number>(), new Map<string, number>()];
  const owners: StoreOwners = {
    readers: async () => [...readers],
    async announceNew(groupId, isFirst) {
      const nowMs = runtime.monotonicMs();
      if (isFirst) firstAt.set(groupId, nowMs);
      return new Map([...announced.set(groupId, nowMs)].filter(([group]) => nowMs - firstAt.get(group)! < 600_000));
    },
  };
  async function start(groupId: string): Promise<NewGroup> {
    const group = new NewGroup({
      groupId,
      isFromGiven: false,
      owners,
      sleep,
      runsBeside: () => false,
      ask: (request) => request(),
    });
    onTestFinished(() => group.close());
    await group.check(groupId, []);
    readers.push(groupId);
    return group;
  }
  async function runBilling(): Promise<void> {
    const billing = await start('billing');
    for (let ms = renewEveryMs; ms <= billingRunsForMs; ms += renewEveryMs)
      await sleep(renewEveryMs).then(() => billing.renew());
  }
  async function startMail(): Promise<{ outcome: unknown; waitMs: number }> {
    await sleep(mailStartsAfterMs);
    const startMs = runtime.monotonicMs();
    const outcome = await start('mail').then(
      () => 'started',
      ({ fields }) => fields,
    );
    return { outcome, waitMs: runtime.monotonicMs() - startMs };
  }
  const both = Promise.all([runBilling(), startMail()]);
  await runtime.runUntilSettled(both, { untilMs: 3_600_000 });
  return (await both)[1];
}

test.each([
  ['runs, and is nine minutes old', 900_000, 541_000, 'started', 5_000],
  ['runs, and is over ten minutes old', 900_000, 601_000, ['from'], 12_000],
  ['has just stopped', 10_000, 11_000, ['from'], 12_000],
  ['has stopped long ago', 10_000, 700_000, ['from'], 0],
])('a new group starts beside another one that %s', async (_, runsForMs, afterMs, expected, longestMs) => {
  const { outcome, waitMs } = await play(runsForMs, afterMs);
  expect(outcome).toEqual(expected);
  expect(waitMs).toBeLessThanOrEqual(longestMs);
});
