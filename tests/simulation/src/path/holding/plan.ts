import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { Rng } from '../../rng.ts';

/**
 * What an order's handler does. `flaky` fails twice, and `waiting` until its cause is fixed. `poison` fails and `fatal` kills its process,
 * both until an operator has skipped the order. `invalid` can never succeed, and `dependent` needs the provider of `outage.ts`.
 */
export type Course = 'good' | 'flaky' | 'waiting' | 'poison' | 'fatal' | 'invalid' | 'dependent';

export type Fault =
  | 'deploy'
  | 'scale'
  | 'crash'
  | 'freeze'
  | 'failover'
  | 'failover and crash'
  | 'failover between owners'
  | 'expiry'
  | 'skip'
  | 'fix'
  | 'rollback';

export interface OutagePlan {
  /** How many times all members are killed during the outage. */
  readonly kills: number;
}

export interface HoldingPlan {
  readonly partitions: number;
  readonly members: number;
  readonly accounts: number;
  readonly groupProtocol: 'classic' | 'consumer';
  readonly hasCalls: boolean;
  readonly hasDeadLetterTopic: boolean;
  readonly breakChance: number;
  /** What each order's course is drawn from. */
  readonly courses: readonly Course[];
  readonly hasFatalOrder: boolean;
  readonly faults: readonly Fault[];
  readonly outage: OutagePlan | null;
}

const orderly: readonly Fault[] = ['deploy', 'scale', 'expiry', 'skip', 'fix'];
const crashes: readonly Fault[] = ['crash', 'freeze'];
const failovers: readonly Fault[] = ['failover', 'failover and crash', 'failover between owners'];

/** A seed has only some kinds of fault, since each kind excuses repeats that would hide those of another. */
export function planHolding(seed: number, hasEarlierRelease: boolean): HoldingPlan {
  const runtime = createSimulatedRuntime({ seed }).fork('plan');
  const rng = new Rng(() => runtime.random());
  const hasDeadLetterTopic = rng.chance(0.7);
  const hasCrashes = rng.chance(0.5);
  const kinds = [...orderly, ...(hasCrashes ? crashes : []), ...(rng.chance(0.6) ? [...failovers, ...failovers] : [])];
  if (rng.chance(0.2) || hasEarlierRelease) kinds.push('rollback', 'rollback', 'rollback');
  return {
    partitions: rng.int(1, 2),
    members: rng.int(1, 2),
    accounts: rng.int(5, 10),
    groupProtocol: rng.pick(['classic', 'classic', 'consumer'] as const),
    hasCalls: rng.chance(0.5),
    hasDeadLetterTopic,
    breakChance: rng.pick([0, 0.03]),
    courses: [
      ...Array.from({ length: 12 }, (): Course => 'good'),
      ...(['flaky', 'flaky', 'waiting', 'poison'] as const),
      ...(hasDeadLetterTopic ? (['invalid', 'invalid'] as const) : []),
    ],
    hasFatalOrder: hasCrashes && rng.chance(0.5),
    faults: Array.from({ length: 7 }, () => rng.pick(kinds)),
    outage: rng.chance(0.15) ? { kills: rng.pick([0, 3, 3, 5]) } : null,
  };
}
