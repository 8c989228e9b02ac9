/** What a run left behind, read with plain SQL and from the broker's log. */
export interface PathEvidence {
  /** The orders that were sent, committed in the shop's database, or published before a failover lost them. */
  readonly orders: ReadonlySet<string>;
  /** Outbox records in the order of the log. The events of a series were published in alphabetical order. */
  readonly deliveries: readonly { readonly series: string; readonly event: string }[];
  /** The rows of the ledger, and of the bank. */
  readonly bookings: readonly string[];
  readonly payouts: readonly string[];
  readonly deadLetters: readonly string[];
  /** The orders that the provider has charged; `null` if the ledger makes no calls. */
  readonly charges: readonly string[] | null;
  /** The shop's reminders that must have an effect. */
  readonly reminders: readonly string[];
  /** When each delayed event was first stored in Kafka, and the earliest time at which it may be. */
  readonly delayed: readonly { readonly event: string; readonly storedMs: number; readonly dueMs: number }[];
}

/** The payouts that an order must cause. The last two are equal, so that only their number distinguishes them. */
export function payoutsOf(order: string): string[] {
  return [`${order} amount`, `${order} fee`, `${order} fee`];
}

/** The delayed payouts that an order must cause. */
export function interestOf(order: string): string[] {
  return /[037]$/.test(order) ? [`${order} interest`] : [];
}

/** Events keep their order and their time, each order is charged and booked once, and each payout is made once. */
export function auditPath(evidence: PathEvidence): string[] {
  const { orders, deliveries, bookings, payouts, deadLetters, charges, reminders, delayed } = evidence;
  const caused = [...orders].flatMap((order) => [...payoutsOf(order), ...interestOf(order)]);
  return [
    ...overtaken(deliveries),
    ...differences('booking', [...orders], bookings),
    ...differences('payout', [...caused, ...reminders], payouts),
    ...(charges === null ? [] : differences('charge', [...orders], charges)),
    ...delayed.flatMap(({ event, storedMs, dueMs }) =>
      storedMs < dueMs ? [`early: ${event}, by ${dueMs - storedMs} ms`] : [],
    ),
    ...deadLetters.map((letter) => `dead-lettered: ${letter}`),
  ];
}

/** Only first deliveries count: a relay's repeat may follow later records. */
function overtaken(deliveries: PathEvidence['deliveries']): string[] {
  return [...Map.groupBy(deliveries, ({ series }) => series).values()].flatMap((series) => {
    const firsts = [...new Set(series.map(({ event }) => event))];
    return firsts
      .slice(1)
      .flatMap((event, at) => (event < firsts[at]! ? `reordered: ${event} after ${firsts[at]}` : []));
  });
}

function differences(what: string, expected: readonly string[], found: readonly string[]): string[] {
  const count = (all: readonly string[], one: string): number => all.filter((each) => each === one).length;
  return [...new Set([...expected, ...found])].flatMap((effect) => {
    const [wanted, made] = [count(expected, effect), count(found, effect)];
    const fault = made < wanted ? 'lost' : wanted === 0 ? 'unexpected' : 'repeated';
    return made === wanted ? [] : [`${fault} ${what}: ${effect}, ${made} of ${wanted}`];
  });
}
