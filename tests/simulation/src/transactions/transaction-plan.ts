import { SimulatedRuntime } from '@sendonce/producer-core/testing';
import type { ProfileName } from '../plan.ts';
import { Rng } from '../rng.ts';

/** Requests that a fault affects: what transactions are made of. */
export const faultedApis = [
  'produce',
  'initProducerId',
  'addPartitionsToTxn',
  'addOffsetsToTxn',
  'txnOffsetCommit',
  'endTxn',
  'endTxn',
  'findCoordinator',
] as const;

export const transactionFaults = [
  'loseRequest',
  'loseReply',
  'delay',
  'holdBack',
  'reset',
  'refuse',
  'kill',
  'killOver',
  'pause',
  'moveLeader',
  'slowMarkers',
  'changeVersion',
] as const;

export type TransactionFault = (typeof transactionFaults)[number];

export interface TransactionPlan {
  readonly seed: number;
  readonly transactionVersion: 1 | 2;
  readonly profile: ProfileName;
  readonly brokers: number;
  readonly partitions: number;
  readonly latencyMaxMs: number;
  /** Each of processes that follow one another, or overlap where one is frozen. */
  readonly applications: number;
  readonly durationMs: number;
  readonly faultGapsMs: Readonly<Partial<Record<TransactionFault, number>>>;
  readonly producer: {
    readonly requestTimeoutMs: number;
    readonly deliveryTimeoutMs: number;
    readonly transactionTimeoutMs: number;
    readonly maxBlockMs: number;
    readonly metadataMaxAgeMs: number;
    readonly retryBackoffMs: number;
    readonly lingerMs: number;
  };
  readonly recordsMax: number;
  /** Processes are members of a group, each with a transactional id of its own. Else they share one, and the group has no members. */
  readonly hasMembers: boolean;
  /** How long a process lives on average. */
  readonly lifetimeMs: number;
  /** Near the last one, transactions soon continue with another producer id. */
  readonly firstProducerEpoch: number;
}

/** How long a request may outlive its connection. */
export const heldBackMaxMs = 8_000;

/** What the seed stands for. The run's own chances are drawn from other streams. */
export function transactionPlanOf(seed: number, profile?: ProfileName): TransactionPlan {
  const rng = new Rng(new SimulatedRuntime({ seed }).fork('transaction plan').random);
  const brokers = rng.pick([1, 3, 3]);
  const drawnProfile = rng.pick(['kafka-4', 'redpanda', 'tutorial'] as const);
  const requestTimeoutMs = rng.scale(200, 1_500);
  const gaps: Partial<Record<TransactionFault, number>> = {};
  for (const fault of transactionFaults) {
    const gapMs = rng.scale(100, 4_000);
    const needsOthers = fault === 'moveLeader' && brokers === 1;
    if (rng.chance(fault === 'changeVersion' ? 0.1 : 0.4) && !needsOthers) gaps[fault] = gapMs;
  }
  return {
    seed,
    transactionVersion: rng.pick([1, 2]),
    profile: profile ?? drawnProfile,
    brokers,
    partitions: rng.pick([1, 2, 4]),
    latencyMaxMs: rng.pick([1, 5, 40]),
    applications: rng.pick([1, 1, 2]),
    durationMs: rng.scale(2_000, 20_000),
    faultGapsMs: gaps,
    producer: {
      requestTimeoutMs,
      deliveryTimeoutMs: requestTimeoutMs + rng.scale(100, 6_000),
      transactionTimeoutMs: rng.scale(1_000, 20_000),
      maxBlockMs: rng.scale(500, 5_000),
      metadataMaxAgeMs: rng.pick([1_000, 300_000]),
      retryBackoffMs: rng.scale(2, 100),
      lingerMs: rng.pick([0, 5]),
    },
    recordsMax: rng.pick([1, 4, 12]),
    lifetimeMs: rng.scale(200, 10_000),
    hasMembers: rng.chance(0.4),
    firstProducerEpoch: rng.chance(0.2) ? rng.int(32_740, 32_766) : 0,
  };
}
