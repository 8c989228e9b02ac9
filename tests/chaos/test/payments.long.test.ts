import { expect, test } from 'vitest';
import { runPaymentsChaos } from '../payments/run.ts';

test('a service written from the READMEs: two minutes in which everything fails, and each payment is booked whole and once', async () => {
  const report = await runPaymentsChaos({ seed: 7, minutes: 2, rate: 20, say: console.log });
  const { accepted, missing, appliedTwice, halfBooked, unknown, deadLettered } = report;
  expect(accepted).toBeGreaterThan(100);
  expect({ missing, appliedTwice, halfBooked, unknown, deadLettered }, JSON.stringify(report)).toEqual({
    missing: 0,
    appliedTwice: 0,
    halfBooked: 0,
    unknown: 0,
    deadLettered: 0,
  });
}, 900_000);
