import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { createSimulatedRuntime } from '../testing/index.ts';
import { CallbackDeadline } from './deadline.ts';
import { DeadlineQueue } from './deadline-queue.ts';

describe('DeadlineQueue, which runs a producer’s deadlines on one timer', () => {
  test('when a deadline’s callback throws, the queue passes the error to onError and still runs the callbacks of later deadlines', async () => {
    const runtime = createSimulatedRuntime({ seed: 1 });
    const seen: unknown[] = [];
    const queue = new DeadlineQueue(runtime, (error) => seen.push(error));
    const bug = new Error('a bug');
    const throwing = new CallbackDeadline(() => {
      throw bug;
    });
    queue.set(throwing, runtime.monotonicMs() + 1);
    queue.set(new CallbackDeadline(() => seen.push('later')), runtime.monotonicMs() + 2);
    await runtime.advance(10);
    expect(seen).toEqual([bug, 'later']);
  });

  test('after deadlines are removed or rescheduled, the queue runs each remaining deadline’s callback at its due time', async () => {
    const command = fc.record({ entry: fc.nat(19), atMs: fc.nat(1_000), isRemoved: fc.boolean() });
    await fc.assert(
      fc.asyncProperty(fc.array(command, { maxLength: 200 }), async (commands) => {
        const runtime = createSimulatedRuntime({ seed: 1 });
        const queue = new DeadlineQueue(runtime);
        const due: { entry: number; atMs: number }[] = [];
        const entries = Array.from({ length: 20 }, (_, entry) => {
          const deadline: CallbackDeadline = new CallbackDeadline(() =>
            due.push({ entry, atMs: runtime.monotonicMs() - startMs }),
          );
          return deadline;
        });
        const startMs = runtime.monotonicMs();
        const expected = new Map<number, number>();
        for (const { entry, atMs, isRemoved } of commands) {
          if (isRemoved) {
            queue.remove(entries[entry]!);
            expected.delete(entry);
          } else {
            queue.set(entries[entry]!, startMs + atMs);
            expected.set(entry, atMs);
          }
          expect(queue.size).toBe(expected.size);
        }
        await runtime.advance(2_000);
        expect(new Map(due.map(({ entry, atMs }) => [entry, atMs]))).toEqual(expected);
        expect(due.map(({ atMs }) => atMs)).toEqual(due.map(({ atMs }) => atMs).sort((a, b) => a - b));
        expect(queue.size).toBe(0);
      }),
      { numRuns: 200 },
    );
  });

  test('a deadline’s callback may set further deadlines, and a closed queue runs no callbacks', async () => {
    const runtime = createSimulatedRuntime({ seed: 1 });
    const queue = new DeadlineQueue(runtime);
    const calls: string[] = [];
    const second = new CallbackDeadline(() => calls.push('second'));
    const third = new CallbackDeadline(() => calls.push('third'));
    queue.set(
      new CallbackDeadline(() => {
        calls.push('first');
        queue.set(second, runtime.monotonicMs());
        queue.set(third, runtime.monotonicMs() + 10);
      }),
      runtime.monotonicMs() + 5,
    );
    await runtime.advance(6);
    expect(calls).toEqual(['first', 'second']);
    queue.close();
    queue.set(new CallbackDeadline(() => calls.push('late')), runtime.monotonicMs());
    await runtime.advance(100);
    expect(calls).toEqual(['first', 'second']);
  });
});
