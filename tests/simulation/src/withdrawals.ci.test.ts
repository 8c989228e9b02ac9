import { expect, test } from 'vitest';
import { withRelays, withRelaysAndNoFailure } from './lease-focus.ts';
import { runRange } from './seed-range.ts';

const count = Number(process.env.PROPERTY_RUNS ?? 15);

test.each([
  { mode: 'clean', faults: 'every kind of fault', focus: withRelays },
  { mode: 'wire', faults: 'every kind of fault', focus: withRelays },
  { mode: 'clean', faults: 'faults that fail no send', focus: withRelaysAndNoFailure },
  { mode: 'wire', faults: 'faults that fail no send', focus: withRelaysAndNoFailure },
] as const)(
  'C21: a relay withdraws its records, and the application’s keep every guarantee, under $faults ($mode)',
  async ({ mode, focus }) => {
    const { failed, coverage } = await runRange({ from: 0, count, mode, focus, failuresMax: 3 });
    expect(failed).toEqual([]);
    const reached = ['not-stored', 'unknown'].map((status) => `outcome: ${status} (DeliveryError WITHDRAWN)`);
    expect([...coverage.counts.keys()]).toEqual(
      expect.arrayContaining([
        ...reached,
        'event: epoch-bumped (withdrawn)',
        'lease: wait',
        'lease: suspend',
        'lease: a connection was reset',
        'lease: an epoch was continued',
      ]),
    );
  },
  600_000,
);
