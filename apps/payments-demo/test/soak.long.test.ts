import { expect, it } from 'vitest';
import { checksOf } from '../src/soak/checks.ts';
import { soak } from '../src/soak/soak.ts';

const durationMs = 120_000;

it('while brokers, consumers, the API and the databases are killed in turn, every accepted payment is applied exactly once', async () => {
  const lines: string[] = [];
  const report = await soak({ durationMs, paymentsPerSecond: 40, say: (line) => lines.push(line) });
  const failed = checksOf(report).filter(({ held }) => !held);
  expect(failed, lines.join('\n')).toEqual([]);
  expect(new Set(report.faults.map(({ name }) => name)).size).toBe(7);
  expect(report.payments).toBeGreaterThan(1_000);
}, 900_000);
