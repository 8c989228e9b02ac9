export const unitsMs = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000 };
const namesShown = 5;

export const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`;

/** The first few of `names`. */
export function listed(names: readonly string[]): string {
  const more = names.length - namesShown;
  return `${names.slice(0, namesShown).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

/** In its two largest units, such as `2d 12h`. */
export function durationText(ms: number): string {
  if (!Number.isFinite(ms)) return 'ever';
  let restMs = ms;
  const parts = Object.entries(unitsMs).flatMap(([unit, unitMs]) => {
    const count = Math.floor(restMs / unitMs);
    restMs %= unitMs;
    return count === 0 ? [] : [`${count}${unit}`];
  });
  return parts.slice(0, 2).join(' ') || '0s';
}

/** The age of the oldest item, where 0 means that there is none. */
export const ageText = (ms: number | null): string => (ms === null ? 'unknown' : ms === 0 ? '-' : durationText(ms));

/** Kafka leaves the others out of its responses, and gives no sign of them. */
export const coverageNote = 'This covers only the groups and topics that this user may describe.';
