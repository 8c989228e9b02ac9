export interface Order {
  readonly id: number;
  readonly key: string;
  readonly at: number;
  /** Whether later orders may overtake this one, because it goes through a retry topic or is delayed. */
  readonly isLate: boolean;
}

export interface Effect {
  readonly job: string;
  readonly id: number;
}

export const flawless = { lost: 0, doubled: 0, reordered: 0, unwanted: 0, chargedTwice: 0 };
export type Count = typeof flawless;

/** Compares the rows of a job, in the order in which they were written, and its charges with the orders that should each have one. */
export function countOf(wanted: readonly Order[], rows: readonly Effect[], charges: readonly Effect[]): Count {
  const ids = [...new Set(rows.map(({ id }) => id))];
  const handled = ids.flatMap((id) => wanted.find((order) => order.id === id) ?? []);
  const ordered = handled.filter(({ isLate }) => !isLate);
  const isOvertaken = ({ key, id }: Order, index: number): boolean =>
    ordered.slice(0, index).some((other) => other.key === key && other.id > id);
  return {
    lost: wanted.length - handled.length,
    doubled: rows.length - ids.length,
    reordered: ordered.filter(isOvertaken).length,
    unwanted: ids.length - handled.length,
    chargedTwice: charges.length - new Set(charges.map(({ id }) => id)).size,
  };
}

export function sumOf(counts: readonly Count[]): Count {
  const sum = { ...flawless };
  for (const count of counts) for (const name of Object.keys(sum) as (keyof Count)[]) sum[name] += count[name];
  return sum;
}
