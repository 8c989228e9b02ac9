/** What a run left behind, read with plain SQL and from the broker's log. */
export interface PathEvidence {
  /** The orders that were sent, committed in the shop's database, or published before a failover lost them. */
  readonly orders: ReadonlySet<string>;
  /** The rows of the ledger, and of the bank. */
  readonly bookings: readonly string[];
  readonly payouts: readonly string[];
  readonly deadLetters: readonly string[];
}

/** The payouts that an order must cause. The last two are equal, so that only their number distinguishes them. */
export function payoutsOf(order: string): string[] {
  return [`${order} price`, `${order} fee`, `${order} fee`];
}

/** Each order is booked once, and each of its payouts is made once. */
export function auditPath({ orders, bookings, payouts, deadLetters }: PathEvidence): string[] {
  return [
    ...differences('booking', [...orders], bookings),
    ...differences('payout', [...orders].flatMap(payoutsOf), payouts),
    ...deadLetters.map((letter) => `dead-lettered: ${letter}`),
  ];
}

function differences(what: string, expected: readonly string[], found: readonly string[]): string[] {
  const count = (all: readonly string[], one: string): number => all.filter((each) => each === one).length;
  return [...new Set([...expected, ...found])].flatMap((effect) => {
    const [wanted, made] = [count(expected, effect), count(found, effect)];
    return made === wanted ? [] : [`${made < wanted ? 'lost' : 'repeated'} ${what}: ${effect}, ${made} of ${wanted}`];
  });
}
