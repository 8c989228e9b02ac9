import { describe, expect, test } from 'vitest';
import { Observer } from '../observe/observer.ts';
import { resolveOptions } from '../options.ts';
import { guaranteesOf } from '../status/guarantees.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';
import { ChurnWatch, type ClosedProducer } from './churn.ts';

interface Life extends Partial<ClosedProducer> {
  readonly createdAtMs: number;
  readonly closedAtMs: number;
}

/** Returns the warnings after 30 producers, which by default share a cluster and a clock. */
function warningsAfter(lifeOf: (index: number) => Life): string[] {
  const warnings: string[] = [];
  const observer = new Observer(
    {},
    { info: () => {}, warn: (message) => warnings.push(message) },
    {
      clientId: 'payments',
      guarantees: guaranteesOf(resolveOptions({ transport: new ScriptedTransport() })),
      stats: () => expect.unreachable(),
    },
  );
  const churn = new ChurnWatch();
  let nowMs = 0;
  const runtime = { monotonicMs: () => nowMs };
  for (let index = 0; index < 30; index++) {
    const life = lifeOf(index);
    nowMs = life.closedAtMs;
    churn.closed({ runtime, clusterId: 'main', ...life }, observer);
  }
  return warnings;
}

const brief = (index: number): Life => ({ createdAtMs: index * 1_000, closedAtMs: index * 1_000 + 10 });

describe('C16: the warning about producer churn', () => {
  test.for<[string, (index: number) => string | undefined]>([
    ['one cluster', () => 'main'],
    ['three clusters in turn', (index) => `cluster-${index % 3}`],
    ['a cluster whose ID is unknown', () => undefined],
  ])(
    'when many short-lived producers of %s close, sendonce warns once, gives their count and suggests createProducerPool',
    ([, idOf]) => {
      const warnings = warningsAfter((index) => ({ ...brief(index), clusterId: idOf(index) }));
      expect(warnings).toHaveLength(1);
      expect(warnings[0]).toContain('10 producers');
      expect(warnings[0]).toContain('createProducerPool');
    },
  );

  test.for<[string, (index: number) => Life]>([
    ['live long', (index) => ({ createdAtMs: 0, closedAtMs: 100_000 + index })],
    ['are created rarely', (index) => brief(index * 100)],
    ['each have a cluster of their own', (index) => ({ ...brief(index), clusterId: `cluster-${index}` })],
    ['each run in a simulation of their own', () => ({ ...brief(0), runtime: { monotonicMs: () => 10 } })],
  ])('sendonce does not warn about producers that %s', ([, lifeOf]) => {
    expect(warningsAfter(lifeOf)).toEqual([]);
  });
});
