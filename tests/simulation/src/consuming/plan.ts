import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { Rng } from '../rng.ts';

/**
 * - `calm`: members come and go in order, and partitions move between brokers. Each message must be handled exactly once.
 * - `rough`: processes die and freeze, brokers die, requests get lost. Each must be handled at least once.
 * - `operations`: short runs, calm or rough, with what operators do and suffer: redeploys with other subscriptions, static members, added
 *   partitions, log truncation, late commits, database failover, recreated topics and restarts after a long idle time.
 *   Effects in transactions or in a database must be there exactly once.
 * - `stalls`: handlers hang or fail, partitions are paused, transactions stay open and requests get lost, each for up to 90 s. Health must say why.
 * - `slow`: no faults, only latencies of up to 25 s, narrow links, quotas and pauses within the session. With default options, the group must
 *   keep committing, handle each message exactly once, and report no failure.
 * - `handovers`: slow handlers, a busy key, eager members, and seeks and pauses during rebalances. The folder `handovers` has its plan.
 */
export const consumingModes = ['calm', 'rough', 'operations', 'stalls', 'slow', 'handovers'] as const;
export type ConsumingMode = (typeof consumingModes)[number];

const roughFaults = [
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
/** They make a partition stand still for long enough that health has to explain it. */
export const stallFaults = ['hangHandler', 'failHandler', 'pausePartition', 'openTransaction', 'longOutage'] as const;
export type StallFault = (typeof stallFaults)[number];
export type ConsumingFault =
  (typeof roughFaults)[number] | StallFault | 'truncateLog' | 'recreateTopic' | 'lateCommit' | 'failOverDatabase';

const harmless: readonly ConsumingFault[] = ['moveLeader', 'addPartitions'];

/** What becomes of a member after a while. */
const memberActions = ['close', 'kill', 'freeze', 'stay'] as const;
export type MemberAction = (typeof memberActions)[number] | 'redeploy';

/** How a member handles its messages. */
export type Style = 'in order' | 'by key' | 'in batches';

export interface SlownessPlan {
  readonly latencyMaxMs: number;
  /** Whether a connection's requests take their latencies one after the other. */
  readonly isSerial: boolean;
  readonly pauseMaxMs: number;
  readonly consumerByteRate: number | undefined;
  /** Mean time before a member starts. */
  readonly startGapMs: number;
}

export interface ConsumingPlan {
  readonly seed: number;
  readonly mode: Exclude<ConsumingMode, 'handovers'>;
  readonly brokers: number;
  readonly topics: readonly string[];
  /** Of each topic, at the start. */
  readonly partitions: number;
  readonly from: 'earliest' | 'latest';
  /** Records that are written before the first member starts. */
  readonly history: number;
  /** Where handlers leave their effects: nowhere, in Kafka's transactions, or in the database of a deduplicator with `commitOffsets`. */
  readonly effects: 'none' | 'transactions' | 'database';
  readonly messagesPerTransaction: number;
  /** Nothing happens that excuses running a handler twice. */
  readonly handlesOnce: boolean;
  /** So many of the member slots have a `groupInstanceId`. */
  readonly staticSlots: number;
  /** Members that there are at once, at most. */
  readonly slots: number;
  readonly durationMs: number;
  /** Between messages. */
  readonly sendGapMs: number;
  /** As many as can be handled in a few minutes. */
  readonly messagesMax: number;
  /** Messages that are sent at once, at most. */
  readonly burstMax: number;
  readonly keys: number;
  /** How long a member lives on average. */
  readonly lifetimeMs: number;
  readonly memberActions: readonly MemberAction[];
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
  /** With `fetchAheadBytes`, it sets the memory budget. */
  readonly maxDecompressedBytes: number;
  /** Values are padded to this size, and then sent one to a batch. */
  readonly valueBytes: number;
  readonly maxConcurrentHandlers: number;
  /** If set, the group ends with a longer idle time than this, and then a restart. */
  readonly offsetsRetentionMs?: number;
  /** Only in the `slow` mode. */
  readonly slowness?: SlownessPlan;
  /** Mean time between faults of each kind; those that are missing don't happen. */
  readonly faultGapsMs: Partial<Record<ConsumingFault, number>>;
}

export function planConsuming(seed: number, mode: ConsumingPlan['mode']): ConsumingPlan {
  const runtime = createSimulatedRuntime({ seed }).fork('consuming plan');
  const rng = new Rng(() => runtime.random());
  if (mode === 'slow') return planSlowness(seed, rng);
  if (mode === 'stalls') return planStalls(seed, rng);
  return mode === 'operations' ? withLifetimes(planOperations(seed, rng), rng) : planGroup(seed, mode, rng);
}

function planGroup(seed: number, mode: 'calm' | 'rough', rng: Rng): ConsumingPlan {
  const kinds = (mode === 'calm' ? harmless : roughFaults).filter(() => rng.chance(0.4));
  const sessionTimeoutMs = rng.int(3_000, 10_000);
  // Now and then longer than the session: the member must live all the same.
  const handlingMaxMs = rng.pick([0, 0, 5, 50, 50, 500, 500, 12_000]);
  const style = rng.pick<Style>(['in order', 'in order', 'by key', 'in batches']);
  return {
    seed,
    mode,
    brokers: rng.int(1, 3),
    topics: ['payments'],
    from: 'earliest',
    history: 0,
    effects: 'none',
    messagesPerTransaction: 1,
    handlesOnce: mode === 'calm',
    staticSlots: 0,
    burstMax: 20,
    partitions: rng.int(1, 4),
    slots: rng.int(1, 4),
    durationMs: rng.int(10_000, 60_000),
    sendGapMs: rng.scale(2, 500),
    keys: rng.int(1, 12),
    lifetimeMs: rng.scale(1_000, 30_000),
    memberActions: mode === 'calm' ? ['close'] : memberActions.filter(() => rng.chance(0.6)),
    style,
    groupProtocol: rng.pick(['classic', 'classic', 'consumer', 'auto']),
    handlingMaxMs,
    messagesMax: Math.min(2_000, Math.ceil(200_000 / (handlingMaxMs + 1))),
    // One that fails when its partition is given up is left to the next owner, with those behind it that were done already.
    failing: mode === 'calm' && style === 'by key' ? 0 : rng.pick([0, 0, 0.05, 0.3]),
    sessionTimeoutMs,
    heartbeatIntervalMs: rng.int(200, sessionTimeoutMs / 3),
    // By key several have to end, one after the other.
    drainTimeoutMs: style === 'by key' ? 120_000 : 15_000,
    commitIntervalMs: rng.pick([0, 100, 1_000, 5_000]),
    fetchAheadBytes: rng.pick([1, 1_000, 64_000_000]),
    maxDecompressedBytes: 64_000_000,
    valueBytes: 0,
    maxConcurrentHandlers: Number.POSITIVE_INFINITY,
    faultGapsMs: Object.fromEntries(kinds.map((kind) => [kind, rng.scale(300, 20_000)])),
  };
}

/** Long runs with few records. */
function planStalls(seed: number, rng: Rng): ConsumingPlan {
  const base = planGroup(seed, rng.chance(0.3) ? 'rough' : 'calm', rng);
  const kinds = [rng.pick(stallFaults), ...stallFaults.filter(() => rng.chance(0.2))];
  return {
    ...base,
    mode: 'stalls',
    handlesOnce: false,
    slots: rng.int(1, 2),
    durationMs: 80_000,
    sendGapMs: 2_000,
    burstMax: 4,
    messagesMax: 100,
    lifetimeMs: rng.scale(30_000, 300_000),
    handlingMaxMs: Math.min(base.handlingMaxMs, 500),
    heartbeatIntervalMs: Math.max(base.heartbeatIntervalMs, 1_000),
    drainTimeoutMs: rng.pick([15_000, 120_000]),
    ...(rng.chance(0.4) && { fetchAheadBytes: 1_000, maxDecompressedBytes: 16_384, valueBytes: 9_000 }),
    maxConcurrentHandlers: rng.pick([1, Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY]),
    faultGapsMs: { ...base.faultGapsMs, ...Object.fromEntries(kinds.map((kind) => [kind, rng.scale(5_000, 30_000)])) },
  };
}

/** Long runs with the default timeouts. */
function planSlowness(seed: number, rng: Rng): ConsumingPlan {
  const base = planGroup(seed, 'calm', rng);
  const latencyMaxMs = rng.pick([1_500, 4_000, 8_000, 13_000, 25_000, 25_000]);
  const isSerial = latencyMaxMs <= 8_000 && rng.chance(0.3);
  const durationMs = 90_000 + 32 * latencyMaxMs;
  // A member's next heartbeat waits for a response, or two if they are serial, for its interval and for the pause.
  const sessionLeftMs = 45_000 - 8_000 - (isSerial ? 3 : 1) * latencyMaxMs;
  // A close must fit a commit in flight and its last commit into its timeout, and a rebalance before them.
  const mayClose = latencyMaxMs <= 4_000 && !isSerial && rng.chance(0.5);
  return {
    ...base,
    mode: 'slow',
    slots: rng.int(1, 3),
    durationMs,
    sendGapMs: durationMs / 60,
    burstMax: 8,
    messagesMax: 400,
    lifetimeMs: durationMs / 3,
    memberActions: mayClose ? ['close'] : [],
    handlingMaxMs: Math.min(base.handlingMaxMs, 50),
    failing: 0,
    sessionTimeoutMs: 45_000,
    heartbeatIntervalMs: 3_000,
    drainTimeoutMs: 30_000,
    commitIntervalMs: 1_000,
    fetchAheadBytes: 64_000_000,
    valueBytes: rng.pick([0, 0, 5_000]),
    faultGapsMs: {},
    slowness: {
      latencyMaxMs,
      isSerial,
      pauseMaxMs: !mayClose && rng.chance(0.6) ? sessionLeftMs : 0,
      consumerByteRate: rng.pick([undefined, 4_000]),
      startGapMs: rng.pick([500, durationMs / 6]),
    },
  };
}

/** Topics and offsets do not live for ever. */
function withLifetimes(plan: ConsumingPlan, rng: Rng): ConsumingPlan {
  const recreation = {
    handlesOnce: false,
    faultGapsMs: { ...plan.faultGapsMs, recreateTopic: rng.scale(2_000, 12_000) },
  };
  return {
    ...plan,
    ...(rng.chance(0.3) && recreation),
    // The offsets of a topic that no member subscribes to any more are meant to expire, and so are those of a group that waits
    // longer than this for a dead member's session.
    ...(plan.topics.length === 1 && rng.chance(0.2) && { offsetsRetentionMs: 90_000 }),
  };
}

/** Faults of operations need few records and little time, but rare combinations: many small runs find more than a few large ones. */
function planOperations(seed: number, rng: Rng): ConsumingPlan {
  const isRough = rng.chance(0.4);
  const base = planGroup(seed, isRough ? 'rough' : 'calm', rng);
  const effects = rng.pick(['none', 'transactions', 'database'] as const);
  const durationMs = rng.int(6_000, 20_000);
  const truncates = rng.chance(0.3);
  const redeploys = rng.chance(0.5);
  const losses: ConsumingFault[] = [
    ...(truncates ? (['truncateLog'] as const) : []),
    ...(rng.chance(effects === 'transactions' ? 0.6 : 0.15) ? (['lateCommit'] as const) : []),
    ...(effects === 'database' && rng.chance(0.7) ? (['failOverDatabase'] as const) : []),
  ];
  const kinds = [...losses, ...(rng.chance(0.4) ? (['addPartitions'] as const) : [])];
  const messagesMax = rng.int(20, 80);
  const isSharing = effects === 'database' && base.style === 'in order' && seed % 3 > 0;
  return {
    ...base,
    mode: 'operations',
    brokers: truncates ? rng.pick([2, 2, 3]) : rng.pick([1, 1, 2, 3]),
    topics: redeploys ? ['payments', 'refunds'] : ['payments'],
    partitions: rng.int(1, 2),
    from: rng.pick(['earliest', 'earliest', 'latest']),
    history: rng.pick([0, 10]),
    effects,
    messagesPerTransaction: isSharing ? 6 : 1,
    // A rebalance aborts transactions, and a failure rolls back a shared one.
    handlesOnce: !isRough && losses.length === 0 && effects !== 'transactions' && !isSharing,
    slots: rng.int(1, 3),
    staticSlots: rng.pick([0, 0, 1, 3]),
    durationMs,
    messagesMax,
    burstMax: 8,
    sendGapMs: Math.round((4 * durationMs) / messagesMax),
    lifetimeMs: rng.scale(3_000, 30_000),
    memberActions: redeploys ? [...base.memberActions, 'redeploy', 'redeploy'] : base.memberActions,
    // Transactions do not go with `concurrency`.
    style: effects === 'transactions' && base.style === 'by key' ? 'in batches' : base.style,
    handlingMaxMs: Math.min(base.handlingMaxMs, 500),
    heartbeatIntervalMs: Math.max(base.heartbeatIntervalMs, 800),
    faultGapsMs: { ...base.faultGapsMs, ...Object.fromEntries(kinds.map((kind) => [kind, rng.scale(2_000, 12_000)])) },
  };
}
