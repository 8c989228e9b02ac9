import type { Course } from './plan.ts';

export interface Order {
  readonly name: string;
  /** The record key. */
  readonly account: string | null;
  readonly partition: number;
  readonly offset: number;
  readonly course: Course;
  /** Whether an operator has skipped it. */
  readonly isSkipped: boolean;
  /** Whether its deduplication key has expired at some time. */
  readonly isExpired: boolean;
}

export interface Outcome {
  readonly order: string;
  readonly kind: 'effect' | 'dead letter' | 'skip';
  readonly atMs: number;
}

/**
 * `crash` includes a freeze, and a database error during a revocation, which then makes no commit. `rollback` lasts while the group has a member
 * without `holdKeys`.
 */
export interface Disruption {
  readonly kind: 'crash' | 'failover' | 'rollback';
  readonly fromMs: number;
  toMs: number;
}

export interface HoldingEvidence {
  /** In the order of the log. */
  readonly orders: readonly Order[];
  /** The effects are those that the database has in the end, in the order of their transactions. */
  readonly outcomes: readonly Outcome[];
  readonly disruptions: readonly Disruption[];
}

/** By then, a running member has committed an outcome to Kafka. */
export const commitMs = 4_000;
/** By then, a running member has noticed a failover. */
const noticeMs = 12_000;

/** Each order has one outcome, of a kind that fits it, and each account's effects are in order. `faultsOf` excuses the documented limits. */
export function auditHolding(evidence: HoldingEvidence): string[] {
  const byOrder = Map.groupBy(evidence.outcomes, ({ order }) => order);
  return [
    ...evidence.orders.flatMap((order) => {
      const outcomes = (byOrder.get(order.name) ?? []).toSorted((one, other) => one.atMs - other.atMs);
      return faultsOf(order, outcomes, evidence.disruptions);
    }),
    ...overtaken(evidence),
  ];
}

/** The orders without an outcome, apart from those that `isFailing` and the later ones of their accounts. */
export function stalled({ orders, outcomes }: HoldingEvidence, isFailing: (order: Order) => boolean): Order[] {
  const finished = new Set(outcomes.map(({ order }) => order));
  const held = new Set<string | null>();
  return orders.filter((order) => {
    if (finished.has(order.name)) return false;
    if (isFailing(order)) held.add(order.account ?? order.name);
    return !held.has(order.account ?? order.name);
  });
}

/** Whether a crash may have kept this outcome from being committed to Kafka. */
export function mayBeUncommitted({ atMs }: Outcome, disruptions: readonly Disruption[]): boolean {
  return occurred('crash', atMs - 100, atMs + commitMs, disruptions);
}

function faultsOf(order: Order, outcomes: readonly Outcome[], disruptions: readonly Disruption[]): string[] {
  const { name, course, isSkipped, isExpired } = order;
  if (outcomes.length === 0) return [`lost: ${name}`];
  return outcomes.flatMap((outcome, index) => {
    const { kind, atMs } = outcome;
    if (kind !== 'effect' && !isSkipped && course !== 'invalid' && (course !== 'fatal' || kind !== 'dead letter'))
      return `unexpected ${kind}: ${name}`;
    const earlier = outcomes[index - 1];
    if (earlier === undefined) return [];
    const isRolledBack = occurred('rollback', earlier.atMs, atMs, disruptions);
    // Both void what the group's commit says about the messages after its offset.
    const isReadAgain = isRolledBack || occurred('failover', earlier.atMs - noticeMs, atMs, disruptions);
    if (kind === 'effect' && earlier.kind === 'effect')
      return isExpired && isReadAgain ? [] : `repeated effect: ${name}`;
    // Only a member with `holdKeys` looks for skips before a message has failed.
    if (kind === 'effect') return isRolledBack ? [] : `effect after a skip: ${name}`;
    return isReadAgain || mayBeUncommitted(earlier, disruptions) ? [] : `repeated ${kind}: ${name}`;
  });
}

/** An order counts with its first effect, and a skipped one has no turn. */
function overtaken({ orders, outcomes }: HoldingEvidence): string[] {
  const effects = outcomes.flatMap(({ order, kind }) => (kind === 'effect' ? order : []));
  const ordered = orders.filter(({ name, account, isSkipped }) => account && !isSkipped && effects.includes(name));
  return [...Map.groupBy(ordered, ({ account }) => account).values()].flatMap((series) =>
    series.slice(1).flatMap(({ name }, at) => {
      const before = series[at]!.name;
      return effects.indexOf(name) < effects.indexOf(before) ? `reordered: ${before} after ${name}` : [];
    }),
  );
}

function occurred(kind: Disruption['kind'], fromMs: number, toMs: number, all: readonly Disruption[]): boolean {
  return all.some((each) => each.kind === kind && each.fromMs <= toMs && each.toMs >= fromMs);
}
