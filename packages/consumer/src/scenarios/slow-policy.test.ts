import { expect, test } from 'vitest';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const deadLetterTopic = 'payments.failed';
const delays = [{ topic: 'payments.retry', afterMs: 1_000 }];
const general = 'onFailure has not returned. Check that the topic it writes to exists and accepts writes.';

test.each([
  [{ deadLetterTopic }, 'Check that topic "payments.failed" exists and accepts writes.'],
  [{ deadLetterTopic, delays }, 'Check that topics "payments.retry", "payments.failed" exist and accept writes.'],
  [{ delays }, general],
  [{}, general],
])('H1: health() says which topics to check if a failure policy with %j does not return', async (declared, advice) => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    group.cluster.createTopic('payments.retry', {});
    await group.send(['bad']);
    const slowPolicy = async () => {
      await group.pause(20_000);
      return { outcome: 'skipped' } as const;
    };
    const consumer = await group.consume({
      handle: () => Promise.reject(new Error('no such account')),
      onFailure: Object.assign(slowPolicy, declared),
    });
    await group.pause(10_000);
    expect(consumer.health().reason).toContain(advice);
    await group.until(() => group.committed() === 1);
  });
});
