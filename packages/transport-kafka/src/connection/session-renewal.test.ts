import { expect, test } from 'vitest';
import { renewAfterMs } from './session-renewal.ts';

test.each([
  ['12 hours', 43_200_000, 10_000, [0.95, 0.9, 0.85]],
  ['ten times the reauthentication threshold', 100_000, 10_000, [0.9, 0.85, 0.8]],
  ['less than the reauthentication threshold', 1_000, 10_000, [0.8, 0.75, 0.7]],
])(
  'the transport renews a SASL session at a random time well before the session expires (session lifetime: %s)',
  (_, lifetimeMs, thresholdMs, shares) => {
    expect([0, 0.5, 1].map((random) => renewAfterMs(lifetimeMs, thresholdMs, random) / lifetimeMs)).toEqual(shares);
  },
);
