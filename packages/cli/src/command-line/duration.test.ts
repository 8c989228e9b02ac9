import { expect, test } from 'vitest';
import { readTimeoutSeconds } from './duration.ts';

test.for(Object.entries({ '30': 30, '45s': 45, '2 min': 120, '1h30m': 5_400, '0.2s': 1 }))(
  '--timeout %s is %d seconds',
  ([given, seconds]) => expect(readTimeoutSeconds(given)).toBe(seconds),
);

test.for(['0', '0s', '1M', '500ms', '4w', 'soon'])('--timeout %s is refused', (given) => {
  expect(() => readTimeoutSeconds(given)).toThrow(/--timeout must be a whole number.* or a duration/);
});
