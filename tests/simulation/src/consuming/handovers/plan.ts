import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { Rng } from '../../rng.ts';

/** The moments of a rebalance at which the application may seek or pause, in the order in which a partition's owner meets them. */
export const steps = [
  'join sent',
  'sync sent',
  'assignment received',
  'partitions-assigned',
  'committed offsets requested',
  'stored offsets requested',
  'log offsets requested',
  'first handler started',
  'rebalance announced',
  'close due',
  'drain begun',
  'handler drained',
  'last commit sent',
  'partitions-revoked',
] as const;
export type Step = (typeof steps)[number];

export const controls = ['seek forward', 'seek back', 'pause all', 'pause one'] as const;
export type Control = (typeof controls)[number];

export const deliveries = ['in order', 'in batches', 'shared transactions', 'concurrency', 'holdKeys'] as const;
export type Delivery = (typeof deliveries)[number];

/** What the application does at a step. With a `delayMaxMs` of 0 it acts synchronously, as a rebalance listener does. */
export interface Reaction {
  readonly step: Step;
  readonly control: Control;
  readonly delayMaxMs: number;
}

export interface HandoverPlan {
  readonly partitions: number;
  readonly groupProtocol: 'classic' | 'consumer';
  /** The probability that a member offers only an eager assignor. */
  readonly eagerShare: number;
  /** How many times a member starts or closes before the group is left alone. */
  readonly changes: number;
  /** Whether every change starts a member. */
  readonly isScalingUp: boolean;
  readonly delivery: Delivery;
  readonly concurrency: number;
  readonly maxConcurrentHandlers: number | undefined;
  /** Whether a deduplicator stores the effects and offsets in a database. */
  readonly storesOffsets: boolean;
  readonly handlerMinMs: number;
  readonly handlerMaxMs: number;
  readonly heartbeatIntervalMs: number;
  readonly drainTimeoutMs: number;
  readonly commitIntervalMs: number;
  /** The share of a partition's records that have the same record key. */
  readonly busyKeyShare: number;
  /** The share of records whose first attempts fail. */
  readonly failingShare: number;
  readonly reactions: readonly Reaction[];
}

/** Some faults need five or six choices to coincide. Half of the seeds therefore concentrate on one part of a handover. */
export function planHandovers(seed: number): HandoverPlan {
  const runtime = createSimulatedRuntime({ seed }).fork('handover plan');
  const rng = new Rng(() => runtime.random());
  return rng.chance(0.5) ? planAny(rng) : rng.pick([planEagerGroup, planDrains, planStarts])(rng);
}

/** Each member has partitions, and learns of a rebalance several times while it drains them. */
function planEagerGroup(rng: Rng): HandoverPlan {
  const plan = planAny(rng);
  return {
    ...plan,
    ...scalingUp(rng),
    handlerMinMs: plan.handlerMaxMs,
    groupProtocol: 'classic',
    eagerShare: 0.7,
    heartbeatIntervalMs: Math.round(plan.handlerMaxMs / rng.pick([2.4, 3.3])),
  };
}

/** Events wait for few slots when a drain begins. */
function planDrains(rng: Rng): HandoverPlan {
  return {
    ...planAny(rng, 'concurrency'),
    ...(rng.chance(0.6) && scalingUp(rng)),
    storesOffsets: false,
    maxConcurrentHandlers: rng.int(1, 3),
    reactions: [
      ...planReactions(rng, 2, steps.slice(steps.indexOf('close due')), 1_000),
      rng.pick<Reaction>([
        { step: 'handler drained', control: 'pause all', delayMaxMs: 10 },
        { step: 'close due', control: 'seek forward', delayMaxMs: 0 },
      ]),
    ],
  };
}

/** The application acts while the consumer compares the group's offsets with the database's. */
function planStarts(rng: Rng): HandoverPlan {
  const starting = steps.slice(steps.indexOf('partitions-assigned'), steps.indexOf('first handler started'));
  return { ...planAny(rng), storesOffsets: true, reactions: planReactions(rng, 2, starting, 30) };
}

function scalingUp(rng: Rng): Pick<HandoverPlan, 'isScalingUp' | 'changes' | 'partitions'> {
  const changes = rng.int(2, 4);
  return { isScalingUp: true, changes, partitions: changes };
}

function planReactions(rng: Rng, count: number, among: readonly Step[], longestDelayMs: number): Reaction[] {
  return Array.from({ length: count }, () => ({
    step: rng.pick(among),
    control: rng.pick(controls),
    delayMaxMs: rng.pick([0, 0, 10, longestDelayMs]),
  }));
}

function planAny(rng: Rng, delivery = rng.pick<Delivery>([...deliveries, 'concurrency', 'holdKeys'])): HandoverPlan {
  const groupProtocol = rng.pick(['classic', 'classic', 'consumer'] as const);
  const heartbeatIntervalMs = 1_000;
  const handlerMaxMs = heartbeatIntervalMs * rng.pick([0.6, 1.3, 2.4, 3.3]);
  const isConcurrent = delivery === 'concurrency' || (delivery === 'holdKeys' && rng.chance(0.5));
  const storesOffsets = delivery === 'shared transactions' || rng.chance(0.45);
  return {
    partitions: rng.int(1, 4),
    groupProtocol,
    eagerShare: groupProtocol === 'classic' ? rng.pick([0, 0.4]) : 0,
    changes: rng.int(3, 7),
    isScalingUp: false,
    delivery,
    concurrency: isConcurrent ? rng.int(2, 5) : 1,
    maxConcurrentHandlers: rng.pick([undefined, rng.int(1, 3)]),
    storesOffsets,
    handlerMinMs: handlerMaxMs * rng.pick([1, 1, 0.2]),
    handlerMaxMs,
    heartbeatIntervalMs,
    // Every handler fits into a drain, but a busy key's queue does not.
    drainTimeoutMs: Math.round(handlerMaxMs * rng.pick([4.3, 8.3, 12.3])),
    commitIntervalMs: rng.pick([0, 1_000, 5_000]),
    busyKeyShare: rng.pick([0, 0.5, 0.8]),
    failingShare: rng.pick([0, 0, 0.05]),
    reactions: planReactions(rng, rng.pick([0, 2, 4, 8]), steps, handlerMaxMs),
  };
}
