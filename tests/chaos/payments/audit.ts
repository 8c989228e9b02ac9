import type { Usage } from './instance.ts';
import { notApproved } from './payment.ts';
import type { Operation, ProviderRequest } from './provider.ts';

/** What a run left behind. Lists of payments hold their IDs. */
export interface Evidence {
  readonly accepted: readonly string[];
  /** Those accepted while there were only orderly deploys, and the provider ignored keys. */
  readonly acceptedInDeploys: readonly string[];
  /** The records of the topic `payments`. */
  readonly stored: readonly string[];
  /** How many of them another application has sent again. */
  readonly resent: number;
  readonly entries: readonly { payment: string; charge: string; account: string; amount: number }[];
  readonly balances: readonly { account: string; amount: number }[];
  readonly receipts: readonly string[];
  readonly requests: readonly ProviderRequest[];
  /** For each replayed payment, how many requests the provider had got in all by then. */
  readonly replayed: ReadonlyMap<string, number>;
  readonly deadLetterErrors: readonly string[];
  /** With keys in Redis, each kill of the service or Redis may repeat one mail in each partition. */
  readonly maxRepeatedMails: number;
  readonly usage: readonly { readonly before: Usage; readonly after: Usage }[];
  /** Wrong responses, crashed processes and work that was left waiting. */
  readonly incidents: readonly string[];
}

/** A process that leaks under this load grows by more in two minutes. */
const maxHeapGrowthBytes = 32 * 1024 * 1024;
/** At rest an instance has 130 to 190: the connections of four consumers, a producer and a pool, and their timers. */
export const maxHandles = 250;

/** The payments for which the provider did something more than once: of those in the deploys, and of the others. */
export function repeatsOf(
  { requests, acceptedInDeploys }: Evidence,
  operation: Operation,
): { readonly inDeploys: string[]; readonly inFaults: string[] } {
  const all = repeated(effectsOf(requests, operation).map(({ payment }) => payment));
  return { inDeploys: all.filter((id) => acceptedInDeploys.includes(id)), inFaults: absent(all, acceptedInDeploys) };
}

/** What went wrong, with the cases of each kind. Empty if each payment was charged, booked, receipted and mailed once. */
export function audit(evidence: Evidence): Record<string, readonly unknown[]> {
  const { accepted, stored, resent, entries, balances, receipts, requests, replayed, usage } = evidence;
  const paymentsOf = (all: readonly { readonly payment: string }[]): string[] => all.map(({ payment }) => payment);
  const [charges, mails] = [effectsOf(requests, 'charge'), effectsOf(requests, 'mail')];
  const chargeIds = new Set(charges.map(({ payment, id }) => `${payment} ${id}`));
  const [chargedTwice, mailedTwice] = [repeatsOf(evidence, 'charge'), repeatsOf(evidence, 'mail')];
  const [debits, credits] = [-1, 1].map((sign) => paymentsOf(entries.filter(({ amount }) => amount * sign > 0)));
  const amounts = [...entries, ...balances.map(({ account, amount }) => ({ account, amount: -amount }))];
  const findings = {
    'not stored': absent(accepted, stored),
    'not charged': absent(accepted, paymentsOf(charges)),
    'not booked': absent(accepted, paymentsOf(entries)),
    'without a receipt': absent(accepted, receipts),
    'not mailed': absent(accepted, paymentsOf(mails)),
    'never accepted': absent([...stored, ...paymentsOf([...entries, ...requests]), ...receipts], accepted),
    'charged twice': chargedTwice.inFaults,
    'charged twice in an orderly deploy': chargedTwice.inDeploys,
    'mailed twice in an orderly deploy': mailedTwice.inDeploys,
    'called again by a replay': paymentsOf(
      requests.filter(({ operation, payment }, at) => operation === 'charge' && at >= (replayed.get(payment) ?? NaN)),
    ),
    'booked twice': [...new Set([...repeated(debits!), ...repeated(credits!)])],
    'booked with another charge': paymentsOf(
      entries.filter((each) => !chargeIds.has(`${each.payment} ${each.charge}`)),
    ),
    'debit and credit differ': unbalanced(Map.groupBy(entries, ({ payment }) => payment)),
    'wrong balance': unbalanced(Map.groupBy(amounts, ({ account }) => account)),
    'receipted twice': repeated(receipts),
    'mailed twice too often': mailedTwice.inFaults.length > evidence.maxRepeatedMails ? mailedTwice.inFaults : [],
    'dead-lettered': evidence.deadLetterErrors.filter((error) => !error.includes(notApproved)),
    'no duplicate to catch': resent > 0 && stored.length - new Set(stored).size >= resent ? [] : [resent],
    'memory grew': usage.filter(({ before, after }) => after.heapBytes - before.heapBytes > maxHeapGrowthBytes),
    'handles leaked': usage.filter(({ after }) => after.handles > maxHandles),
    incidents: evidence.incidents,
  };
  return Object.fromEntries(Object.entries(findings).filter(([, cases]) => cases.length > 0));
}

/** One request for each charge or mail. */
function effectsOf(requests: readonly ProviderRequest[], operation: Operation): ProviderRequest[] {
  return [...new Map(requests.filter((each) => each.operation === operation).map((each) => [each.id, each])).values()];
}

function absent(wanted: readonly string[], found: readonly string[]): string[] {
  const present = new Set(found);
  return [...new Set(wanted)].filter((id) => !present.has(id));
}

function repeated(ids: readonly string[]): string[] {
  return [...Map.groupBy(ids, (id) => id)].flatMap(([id, { length }]) => (length > 1 ? [id] : []));
}

function unbalanced(groups: ReadonlyMap<string, readonly { readonly amount: number }[]>): string[] {
  return [...groups].flatMap(([name, rows]) => (rows.reduce((sum, { amount }) => sum + amount, 0) === 0 ? [] : [name]));
}
