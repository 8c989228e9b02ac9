import type { Result } from '../narration/script.ts';

/** What one payment has caused. */
export interface Effects {
  readonly events: number;
  readonly charges: number;
  readonly bookings: number;
}

/** Sums up a crash test, in which each payment has met one crash. `system` names what was tested. */
export function resultOf(system: string, payments: readonly Effects[]): Result {
  const count = (has: (effects: Effects) => boolean): number => payments.filter(has).length;
  const lost = count(({ charges, bookings }) => charges === 0 || bookings === 0);
  const charged = count(({ charges }) => charges > 1);
  const booked = count(({ bookings }) => bookings > 1);
  const isBad = lost + charged + booked > 0;
  const outcome = isBad
    ? `${lost} lost, ${charged} charged twice, ${booked} booked twice`
    : 'each charged once and booked once';
  return { text: `${payments.length} payments, each with a crash, ${system}: ${outcome}`, isBad };
}
