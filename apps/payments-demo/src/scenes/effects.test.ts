import { expect, it } from 'vitest';
import { resultOf } from './effects.ts';

it.each([
  [1, 1, 'each charged once and booked once', false],
  [0, 0, '1 lost, 0 charged twice, 0 booked twice', true],
  [2, 1, '0 lost, 1 charged twice, 0 booked twice', true],
  [1, 2, '0 lost, 0 charged twice, 1 booked twice', true],
])('the main result counts a payment with %i charges and %i bookings', (charges, bookings, outcome, isBad) => {
  const once = { events: 1, charges: 1, bookings: 1 };
  expect(resultOf('with sendonce', [once, { events: 1, charges, bookings }])).toEqual({
    text: `2 payments, each with a crash, with sendonce: ${outcome}`,
    isBad,
  });
});
