import { describe, expect, it } from 'vitest';
import type { MessageDeduplicator } from '../index.ts';
import { KillableProcess } from '../testkit/killable-process.testkit.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

/** A deduplicator that notes, whenever a handler has ended, whether it may claim the next message's key. */
function asking(answers: boolean[]): MessageDeduplicator<object, object> {
  return {
    async process(message, handler, at) {
      await handler(message, {});
      if (at.next !== undefined) answers.push(at.isNextDue!());
      return { status: 'processed' };
    },
    processBatch: () => Promise.reject(new Error('unused')),
    shareTransaction: () => Promise.reject(new Error('unused')),
  };
}

describe('the deduplicator is told not to claim the next key in advance', () => {
  it.each([
    [2, true],
    [1, false],
  ])('if another partition waits for the handler slot: with %i slots, the answer is %s', async (slots, isDue) => {
    const group = new SimulatedGroup(1, { topics: { payments: { partitions: 2 } } });
    const answers: boolean[] = [];
    await group.play(async () => {
      for (const partition of [0, 1]) await group.send(numbers(2), partition);
      await group.consume({ dedup: asking(answers), maxConcurrentHandlers: slots, handle: () => group.pause(1_000) });
      await group.pause(30_000);
    });
    expect(answers).toEqual([isDue, isDue]);
  });

  it('H3: while a suspect may kill the process, so that an innocent message does not wait for a lease', async () => {
    const group = new SimulatedGroup(1, { topics: { payments: {}, orders: {} } });
    const answers: boolean[] = [];
    await group.play(async () => {
      await group.send(['suspect']);
      const producer = await group.producer();
      for (const value of numbers(3)) await producer.send({ topic: 'orders', value });
      // Two owners die while they handle the message, which makes it a suspect.
      for (const _ of numbers(2)) {
        const process = new KillableProcess(Number.POSITIVE_INFINITY);
        let isDead = false;
        const schedule = (ms: number, callback: () => void) => group.runtime.schedule(ms, () => isDead || callback());
        const runtime = new Proxy(group.runtime, {
          get: (target, name) => (name === 'schedule' ? schedule : Reflect.get(target, name)?.bind?.(target)),
        });
        const transport = process.transport(group.cluster.transport());
        await group.consume({ transport, runtime, groupInstanceId: 'pod', handle: () => new Promise(() => {}) });
        await group.pause(10_000);
        group.consumers.pop();
        isDead = true;
        process.kill();
      }
      await group.consume({
        groupId: 'innocent',
        topics: ['orders'],
        dedup: asking(answers),
        handle: () => group.pause(20_000),
      });
      await group.pause(10_000);
      await group.consume({ groupInstanceId: 'pod', handle: () => group.pause(20_000) });
      await group.pause(90_000);
    });
    expect(answers).toEqual([false, true]);
  });
});
