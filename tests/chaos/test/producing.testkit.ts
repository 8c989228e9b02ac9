import { expect } from 'vitest';
import { runChaos, startChaosCluster } from '../run.ts';
import { countSpans } from '../span-count.ts';

const rate = 100;
const longestRecoveryMs = 10_000;

const sum = (counts: Readonly<Record<string, number>>, kinds: readonly string[]) =>
  kinds.reduce((total, kind) => total + (counts[kind] ?? 0), 0);

/** A chaos run on three real brokers of its own, default options and telemetry on: every record acknowledged, stored once, in order, and every span ended. */
export async function expectExactlyOnce(seed: number, minutes: number): Promise<void> {
  const cluster = await startChaosCluster();
  try {
    const spans = countSpans();
    const report = await runChaos(cluster, { client: 'sendonce', seed, minutes, rate, hooks: spans.hooks });
    const { acknowledged, duplicates, lost, disorder, failedNotStored, failedUnknown, pending } = report.audit;
    const what = `npm run producing -w tests/chaos -- --seed ${seed} --minutes ${minutes} --rate ${rate}: ${JSON.stringify(report)}`;
    expect({ acknowledged, duplicates, lost, disorder, failedNotStored, failedUnknown, pending }, what).toEqual({
      acknowledged: minutes * 60 * rate,
      duplicates: 0,
      lost: 0,
      disorder: 0,
      failedNotStored: 0,
      failedUnknown: 0,
      pending: 0,
    });
    expect(report.recoveryMs, what).toBeLessThan(report.setupWaitMs + longestRecoveryMs);
    expect(spans.ended, `of ${spans.started} spans`).toBe(spans.started);
    expect(spans.byName.get('send'), what).toBe(minutes * 60 * rate);
    expect(spans.byName.get('attempt'), what).toBeGreaterThan(spans.byName.get('produce')!);
    // Faults were injected.
    expect(sum(report.faults, ['frozen', 'killed']), what).toBeGreaterThan(0);
    expect(sum(report.faults, ['lose-request', 'lose-reply']), what).toBeGreaterThan(0);
    expect(
      sum(report.faults, ['reset-in-request', 'reset-in-reply', 'reset-after-request', 'connections reset']),
      what,
    ).toBeGreaterThan(0);
  } finally {
    await cluster.stop();
  }
}
