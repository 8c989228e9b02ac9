import type { Rng } from '../rng.ts';
import type { Slowness } from '../wire/slow-network.ts';

export const slowKinds = ['latency', 'acknowledgements', 'narrow link', 'quota', 'pauses', 'everything'] as const;
export type SlowKind = (typeof slowKinds)[number];

/** A stretch of the run, in which the application sends a burst and then a trickle of records. */
export interface Phase {
  readonly durationMs: number;
  /** By broker, from 1. */
  readonly slowness: readonly Partial<Slowness>[];
  /** The burst, in records of 10 kB. */
  readonly burstRecords: number;
  /** The process stands still for this long, shortly after the burst. */
  readonly pauseMs: number;
}

export interface SlowPlan {
  readonly kind: SlowKind;
  readonly brokers: number;
  readonly phases: readonly Phase[];
  /** Set where enough responses in a row could exceed the default, which is a limit that the user chooses. */
  readonly deliveryTimeoutMs: number | undefined;
}

const phaseCount = 5;
/** A consumer's default session timeout is 45 s. */
const longestPauseMs = 40_000;

export function slowPlanOf(seed: number, rng: Rng): SlowPlan {
  const kind = slowKinds[seed % slowKinds.length]!;
  const has = (wanted: SlowKind): boolean => kind === wanted || (kind === 'everything' && rng.chance(0.5));
  const brokers = rng.pick([1, 3]);
  const longestMs = rng.pick([4_000, 13_000, 25_000]);
  const delayMs = (): number => rng.pick([0, rng.int(0, longestMs), longestMs]);
  const slowness = (): Partial<Slowness> => ({
    ...(has('latency') ? { latencyMs: delayMs(), isSerial: rng.chance(0.5) } : { latencyMs: 20 }),
    ...(has('narrow link') && { bytesPerSecond: rng.int(50_000, 200_000), isPerConnection: rng.chance(0.5) }),
    ...(has('quota') && { quotaBytesPerSecond: rng.int(20_000, 100_000) }),
  });
  const phases = Array.from({ length: phaseCount }, (): Phase => {
    const isLarge = kind !== 'latency' && kind !== 'acknowledgements' && kind !== 'pauses';
    return {
      durationMs: rng.int(45_000, 90_000),
      slowness: Array.from({ length: brokers }, () =>
        has('acknowledgements') ? { acknowledgementMs: delayMs() } : slowness(),
      ),
      burstRecords: isLarge ? rng.int(10, kind === 'everything' ? 20 : 80) : 1,
      pauseMs: has('pauses') ? rng.int(1_000, longestPauseMs) : 0,
    };
  });
  const mayAddUp = kind === 'everything' || ((kind === 'latency' || kind === 'acknowledgements') && longestMs > 13_000);
  return { kind, brokers, phases, deliveryTimeoutMs: mayAddUp ? 400_000 : undefined };
}
