import { expect, test } from 'vitest';
import { resolveOptions } from '../options.ts';
import { createSimulatedRuntime } from '../testing/index.ts';
import { CoordinatedTransport } from './scripted-coordinator.testkit.ts';
import { TransactionTimeout } from './transaction-timeout.ts';

test.each([
  { wantedMs: 300_000, what: 'repeated slow responses', waitMs: 10_000 },
  { wantedMs: 60_000, what: 'pauses of the process', pauseMs: 10_000 },
  { wantedMs: 60_000, what: 'requests that time out', waitMs: 10_000, fails: true },
  { wantedMs: 60_000, what: 'slow responses on only one occasion', waitMs: 10_000, rounds: 1 },
])(
  'when transactionTimeoutMs is unset, the producer chooses a transaction timeout of $wantedMs ms after $what',
  async ({ wantedMs, waitMs = 0, pauseMs = 0, fails, rounds = 2 }) => {
    const simulated = createSimulatedRuntime({ seed: 1 });
    let pausedMs = 0;
    const runtime = {
      monotonicMs: () => simulated.monotonicMs() + pausedMs,
      wallClockMs: () => simulated.wallClockMs() + pausedMs,
      random: () => simulated.random(),
      schedule: simulated.schedule.bind(simulated),
      cancel: simulated.cancel.bind(simulated),
      endOfTurn: simulated.endOfTurn.bind(simulated),
    };
    const transport = new CoordinatedTransport(2);
    const timeout = new TransactionTimeout(resolveOptions({ transport, runtime, transactionalId: 'billing-1' }));
    for (let round = 0; round < rounds; round++) {
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      timeout.measure(promise);
      timeout.measure(promise);
      pausedMs += pauseMs;
      await simulated.advance(waitMs);
      (fails ? reject : resolve)();
      await simulated.settle();
    }
    expect(timeout.wantedMs).toBe(wantedMs);
  },
);
