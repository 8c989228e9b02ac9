/** The orders that each ledger names, once for each entry. */
export interface PayoutsEvidence {
  readonly orders: readonly string[];
  /** The bank's ledger. */
  readonly payments: readonly string[];
  readonly bookings: readonly string[];
  readonly refunds: readonly string[];
}

/** Each order has one payment, which is booked, or one refund. */
export function auditPayouts({ orders, payments, bookings, refunds }: PayoutsEvidence): string[] {
  return [...new Set([...orders, ...payments, ...refunds])].flatMap((order) => {
    const countIn = (ledger: readonly string[]): number => ledger.filter((each) => each === order).length;
    const [paid, booked, refunded] = [countIn(payments), countIn(bookings), countIn(refunds)];
    const wanted = countIn(orders);
    if (paid + refunded === wanted && booked === paid) return [];
    const fault = paid + refunded > wanted || booked > paid ? 'repeated' : 'lost';
    return `${fault}: ${order} has ${paid} payments, ${booked} bookings and ${refunded} refunds`;
  });
}
