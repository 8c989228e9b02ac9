import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { Dice } from '../dice.ts';

/**
 * - `calm`: members come and go in order, and partitions move between brokers. Each message must be handled exactly once.
 * - `rough`: processes die and freeze, brokers die, requests get lost. Each must be handled at least once.
 */
export type ConsumingMode = 'calm' | 'rough';

export const consumingFaults = [
  'loseRequest',
  'loseReply',
  'delayRequest',
  'delayReply',
  'resetBefore',
  'resetAfter',
  'killBroker',
  'pauseBroker',
  'moveLeader',
  'addPartitions',
] as const;
export type ConsumingFault = (typeof consumingFaults)[number];

const harmless: readonly ConsumingFault[] = ['moveLeader', 'addPartitions'];

/** What becomes of a member after a while. */
export const fates = ['close', 'kill', 'freeze', 'stay'] as const;
export type MemberFate = (typeof fates)[number];

/** How a member handles its messages. */
export type Style = 'in order' | 'by key' | 'in batches';

export interface ConsumingPlan {
  readonly seed: number;
  readonly mode: ConsumingMode;
  readonly brokers: number;
  readonly partitions: number;
  /** Members that there are at once, at most. */
  readonly seats: number;
  readonly durationMs: number;
  /** Between messages. */
  readonly sendGapMs: number;
  /** As many as can be handled in a few minutes. */
  readonly messagesMax: number;
  readonly keys: number;
  /** How long a member lives on average. */
  readonly lifeMs: number;
  readonly fates: readonly MemberFate[];
  readonly style: Style;
  readonly groupProtocol: 'auto' | 'classic' | 'consumer';
  readonly handlingMaxMs: number;
  /** Of each try. */
  readonly failing: number;
  readonly sessionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  readonly drainTimeoutMs: number;
  readonly commitIntervalMs: number;
  readonly fetchAheadBytes: number;
  /** Mean time between faults of each kind; those that are missing don't happen. */
  readonly faultGapsMs: Partial<Record<ConsumingFault, number>>;
}

export function planConsuming(seed: number, mode: ConsumingMode): ConsumingPlan {
  const runtime = createSimulatedRuntime({ seed }).fork('consuming plan');
  const dice = new Dice(() => runtime.random());
  const kinds = (mode === 'calm' ? harmless : consumingFaults).filter(() => dice.chance(0.4));
  const sessionTimeoutMs = dice.int(3_000, 10_000);
  // Now and then longer than the session: the member must live all the same.
  const handlingMaxMs = dice.pick([0, 0, 5, 50, 50, 500, 500, 12_000]);
  const style = dice.pick<Style>(['in order', 'in order', 'by key', 'in batches']);
  return {
    seed,
    mode,
    brokers: dice.int(1, 3),
    partitions: dice.int(1, 4),
    seats: dice.int(1, 4),
    durationMs: dice.int(10_000, 60_000),
    sendGapMs: dice.scale(2, 500),
    keys: dice.int(1, 12),
    lifeMs: dice.scale(1_000, 30_000),
    fates: mode === 'calm' ? ['close'] : fates.filter(() => dice.chance(0.6)),
    style,
    groupProtocol: dice.pick(['classic', 'classic', 'consumer', 'auto']),
    handlingMaxMs,
    messagesMax: Math.min(2_000, Math.ceil(200_000 / (handlingMaxMs + 1))),
    // One that fails when its partition is given up is left to the next owner, with those behind it that were done already.
    failing: mode === 'calm' && style === 'by key' ? 0 : dice.pick([0, 0, 0.05, 0.3]),
    sessionTimeoutMs,
    heartbeatIntervalMs: dice.int(200, sessionTimeoutMs / 3),
    // By key several have to end, one after the other.
    drainTimeoutMs: style === 'by key' ? 120_000 : 15_000,
    commitIntervalMs: dice.pick([0, 100, 1_000, 5_000]),
    fetchAheadBytes: dice.pick([1, 1_000, 64_000_000]),
    faultGapsMs: Object.fromEntries(kinds.map((kind) => [kind, dice.scale(300, 20_000)])),
  };
}
