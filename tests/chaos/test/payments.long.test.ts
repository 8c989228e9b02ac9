import { expect, test } from 'vitest';
import { runPaymentsChaos } from '../payments/run.ts';

test('a service on the client charges and books each payment once while everything fails in turn', async () => {
  const report = await runPaymentsChaos({ seed: 7, minutes: 1, rate: 20, say: console.log });
  const { findings, figures } = report;
  console.log(JSON.stringify(report));
  expect(findings).toEqual({});
  expect(figures.accepted).toBeGreaterThan(500);
  expect(figures.replayed).toBeGreaterThan(0);
  // The kills hit the crash window, and the audit catches the planted bugs.
  expect(figures.repeatedChargeRequests).toBeGreaterThan(0);
  expect(figures.brokenChargedTwiceInDeploys).toBeGreaterThan(0);
  expect(figures.brokenChargedTwiceInFaults).toBeGreaterThan(0);
}, 900_000);
