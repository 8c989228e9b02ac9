import { SimulatedRuntime } from '@sendonce/producer-core/testing';
import { Rng } from './rng.ts';

/**
 * - `clean`: faults that Kafka survives without losing what it acknowledged. Every promise holds.
 * - `unclean`: replicas that were not in sync may be elected. Acknowledged records may be lost, and must be reported as lost.
 * - `by-name`: topics are deleted and recreated, and requests name them, as before Kafka 4.1: what is on its way to the former one gets
 *   into the new one.
 * - `wire`: as `clean`, and the transport that ships speaks Kafka's protocol with the brokers, over connections in the process.
 */
export type Mode = 'clean' | 'unclean' | 'by-name' | 'wire';
/** `transactions` has plans, processes and a checker of its own. */
export type RunMode = Mode | 'transactions' | 'slow';
export type ProfileName = 'tutorial' | 'kafka-4' | 'redpanda';

export interface TopicPlan {
  readonly name: string;
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly minInsyncReplicas: number;
  readonly segmentBytes: number;
  readonly maxMessageBytes: number;
  readonly timestampType: 'CreateTime' | 'LogAppendTime';
}

export interface DelayPlan {
  readonly minMs: number;
  readonly maxMs: number;
}

export interface ClusterPlan {
  readonly profile: ProfileName;
  readonly topicIds: boolean;
  readonly brokers: number;
  readonly topics: readonly TopicPlan[];
  readonly latencyMs: DelayPlan;
  readonly replicationDelayMs: DelayPlan;
  readonly metadataDelayMs: DelayPlan;
  readonly electionDelayMs: number;
  readonly sessionTimeoutMs: number;
  readonly producerIdBlockSize: number;
  readonly producerIdBlockDelayMs: DelayPlan;
  readonly producerIdExpirationMs: number;
  readonly producerIdExpirationCheckMs: number;
}

export interface ProducerPlan {
  readonly idempotence: boolean;
  readonly maxInFlight: number;
  readonly lingerMs: number;
  readonly batchSize: number;
  readonly maxRequestSize: number;
  readonly bufferMemory: number;
  readonly maxBlockMs: number;
  readonly requestTimeoutMs: number;
  readonly deliveryTimeoutMs: number;
  readonly retryBackoffMs: number;
  readonly retryBackoffMaxMs: number;
  readonly metadataMaxAgeMs: number;
  readonly compresses: boolean;
  /** The epoch that a new producer id comes with. */
  readonly firstEpoch: number;
}

/** What one application process does with its producer. Gaps are averages. */
export interface WorkloadPlan {
  readonly producer: ProducerPlan;
  readonly gapMs: number;
  /** Records in one burst. */
  readonly burstMax: number;
  readonly valueBytesMax: number;
  /** Probabilities for each burst. */
  readonly flush: number;
  readonly restart: number;
  readonly crash: number;
  readonly freeze: number;
  readonly idle: number;
  /** If set, an outbox's relay shares the producer, and its lease changes this often. */
  readonly leaseGapMs?: number;
}

export const faultKinds = [
  'loseRequest',
  'loseReply',
  'delayRequest',
  'delayReply',
  'duplicate',
  'resetBefore',
  'resetAfter',
  'refuseBefore',
  'refuseAfter',
  'kill',
  'killWhileHandling',
  'restart',
  'pause',
  'moveLeader',
  'loseSnapshots',
  'damageSnapshots',
  'deleteRecords',
  'expireProducers',
  'restartController',
  'slowProducerIds',
  'wallClock',
  'uncleanElection',
  'addPartitions',
  'recreateTopic',
  'deleteTopic',
  'holdBack',
] as const;

export type FaultKind = (typeof faultKinds)[number];

/** An unclean election makes all weaker that is said of a topic's end. */
export function happensIn(kind: FaultKind, mode: Mode): boolean {
  if (kind === 'uncleanElection') return mode === 'unclean';
  return mode !== 'unclean' || (kind !== 'recreateTopic' && kind !== 'deleteTopic');
}

/** Connections in the process. */
export interface WirePlan {
  readonly latencyMaxMs: number;
  /** How likely a piece of what was written arrives alone, wherever it is cut. */
  readonly cuts: number;
  /** How likely the path stands still before a piece arrives. */
  readonly stalls: number;
  /** How long brokers let a session live (KIP-368); 0 for ever. */
  readonly sessionLifetimeMs: number;
  /** Requests may wait so long that the transport has to find out by itself which connections are dead. */
  readonly hasLongTimeouts: boolean;
}

const longTimeoutProducer: Partial<ProducerPlan> = { requestTimeoutMs: 12_000, deliveryTimeoutMs: 20_000 };

export interface Plan {
  readonly seed: number;
  readonly mode: Mode;
  readonly cluster: ClusterPlan;
  readonly workloads: readonly WorkloadPlan[];
  /** Null: the memory broker's own transport, without bytes between. */
  readonly wire: WirePlan | null;
  /** How long workloads send and faults are injected. */
  readonly durationMs: number;
  /** Average time between two faults of a kind; a kind that is not here does not happen. */
  readonly faultGapsMs: Readonly<Partial<Record<FaultKind, number>>>;
  /** The longest delay of a request on a connection that lives. */
  readonly requestDelayMaxMs: number;
  /** How long after the end of its connection a request may still arrive (`holdBack`); 0 when none does. */
  readonly heldBackMaxMs: number;
  readonly isSurvivable: boolean;
}

/** A broker is killed or frozen for no longer. */
export const longestDownMs = 3000;
/** Far enough in the future that nothing expires. */
const dayMs = 86_400_000;

/** Makes one thing more likely than a plan drawn at random would: to look for a fault that needs a rare coincidence of events. */
export interface Focus {
  readonly profile?: ProfileName;
  readonly faultGapsMs?: Plan['faultGapsMs'];
  readonly requestDelayMaxMs?: number;
  readonly durationMs?: number;
  /** Whether the faults and timeouts are such that none of the application's sends may fail. */
  readonly isSurvivable?: boolean;
  readonly cluster?: Partial<ClusterPlan>;
  readonly workload?: Partial<Omit<WorkloadPlan, 'producer'>>;
  readonly producer?: Partial<ProducerPlan>;
}

/**
 * What happens in the run of a seed, as far as it is decided beforehand. Each seed takes its own choice of faults and sizes: runs
 * in which a few things go wrong often find more than runs in which everything goes wrong now and then.
 */
export function planOf(seed: number, mode: Mode, given: Focus = {}): Plan {
  const wire = mode === 'wire' ? planWire(seed) : null;
  const focus = wire?.hasLongTimeouts ? { ...given, producer: { ...longTimeoutProducer, ...given.producer } } : given;
  const stream = new SimulatedRuntime({ seed }).fork('plan');
  const rng = new Rng(() => stream.random());
  const workloads = Array.from({ length: rng.pick([1, 1, 1, 2, 3]) }, () => focusWorkload(planWorkload(rng), focus));
  const deliveryTimeoutMaxMs = Math.max(...workloads.map(({ producer }) => producer.deliveryTimeoutMs));
  const profile = mode === 'by-name' ? 'kafka-4' : focus.profile;
  const drawn = { ...planCluster(rng, mode, deliveryTimeoutMaxMs, profile), ...focus.cluster };
  const drawnGapsMs = planFaults(rng, mode, drawn);
  const faultGapsMs = focus.faultGapsMs ?? drawnGapsMs;
  const drawnDelayMaxMs = rng.scale(20, 450);
  const cluster = faultGapsMs.duplicate === undefined ? drawn : withoutRefusals(drawn);
  const heldBackMaxMs = faultGapsMs.holdBack === undefined ? 0 : 30_000;
  const drawnDurationMs = rng.scale(1000, 15_000);
  return {
    seed,
    mode,
    // Beyond its memory no broker recognises a repeat, and nobody promises it.
    cluster: { ...cluster, producerIdExpirationMs: cluster.producerIdExpirationMs + heldBackMaxMs },
    workloads,
    wire,
    durationMs: focus.durationMs ?? drawnDurationMs,
    faultGapsMs,
    requestDelayMaxMs: focus.requestDelayMaxMs ?? drawnDelayMaxMs,
    heldBackMaxMs,
    isSurvivable: focus.isSurvivable ?? false,
  };
}

/** From a stream of its own, so that a seed is the same run otherwise. */
export function planWire(seed: number): WirePlan {
  const stream = new SimulatedRuntime({ seed }).fork('wire plan');
  const rng = new Rng(() => stream.random());
  return {
    latencyMaxMs: rng.pick([0, 1, 5]),
    cuts: rng.pick([0, 0.1, 0.5]),
    stalls: rng.pick([0, 0.002, 0.01]),
    sessionLifetimeMs: rng.pick([0, 0, rng.scale(300, 10_000)]),
    hasLongTimeouts: rng.chance(0.25),
  };
}

function focusWorkload(drawn: WorkloadPlan, { workload, producer }: Focus): WorkloadPlan {
  return { ...drawn, ...workload, producer: { ...drawn.producer, ...producer } };
}

function planDelay(rng: Rng, maxMs: number): DelayPlan {
  const limit = rng.pick([0, rng.scale(1, maxMs), rng.scale(1, maxMs)]);
  return { minMs: rng.chance(0.5) ? 0 : limit / 2, maxMs: limit };
}

function planCluster(
  rng: Rng,
  mode: Mode,
  deliveryTimeoutMaxMs: number,
  profile: ProfileName | undefined,
): ClusterPlan {
  const brokers = mode === 'unclean' ? rng.int(2, 3) : rng.pick([1, 2, 3, 3, 3, 4]);
  // Drawn whether or not it is given, so that a seed is the same run otherwise.
  const drawn: ProfileName = rng.chance(0.5) ? 'kafka-4' : 'tutorial';
  const expires = rng.chance(0.3);
  return {
    profile: profile ?? drawn,
    topicIds: mode !== 'by-name' && (profile ?? drawn) === 'kafka-4',
    brokers,
    topics: Array.from({ length: rng.pick([1, 1, 2]) }, (_, index) => planTopic(rng, brokers, `topic-${index}`)),
    latencyMs: planDelay(rng, 30),
    replicationDelayMs: planDelay(rng, 30),
    metadataDelayMs: planDelay(rng, 100),
    electionDelayMs: rng.pick([0, rng.scale(1, 500)]),
    sessionTimeoutMs: rng.scale(200, 4000),
    producerIdBlockSize: rng.pick([1, 2, 1000]),
    producerIdBlockDelayMs: planDelay(rng, 300),
    // Longer than any batch may be under way, or lie in a frozen broker: beyond that no broker recognises a repeat, and nobody promises it.
    producerIdExpirationMs: expires ? 3 * deliveryTimeoutMaxMs + 2000 + longestDownMs : dayMs,
    producerIdExpirationCheckMs: expires ? rng.scale(100, 2000) : 600_000,
  };
}

/** A copy of a request that was refused, and is then stored, makes any client wrong. TCP makes no copies. */
function withoutRefusals(cluster: ClusterPlan): ClusterPlan {
  return { ...cluster, topics: cluster.topics.map((topic) => ({ ...topic, minInsyncReplicas: 1 })) };
}

function planTopic(rng: Rng, brokers: number, name: string): TopicPlan {
  const replicationFactor = Math.min(brokers, rng.pick([1, 2, 3, 3, 3]));
  return {
    name,
    partitions: rng.pick([1, 1, 2, 4]),
    replicationFactor,
    minInsyncReplicas: Math.min(replicationFactor, rng.pick([1, 1, 2])),
    segmentBytes: rng.scale(300, 50_000),
    maxMessageBytes: rng.chance(0.15) ? rng.int(400, 1500) : 1_048_588,
    timestampType: rng.chance(0.2) ? 'LogAppendTime' : 'CreateTime',
  };
}

function planProducer(rng: Rng): ProducerPlan {
  const batchSize = rng.pick([512, 512, 1024, 4096]);
  const maxRequestSize = rng.pick([batchSize, 4 * batchSize, 1_048_576]);
  const lingerMs = rng.pick([0, 5, 50]);
  // Longer than the slowest way to connect, ask, replicate and respond: what times out is a fault's doing.
  const requestTimeoutMs = rng.scale(250, 1500);
  const retryBackoffMs = rng.scale(2, 100);
  return {
    idempotence: !rng.chance(0.03),
    maxInFlight: rng.pick([1, 2, 5, 5, 5, 5]),
    lingerMs,
    batchSize,
    maxRequestSize,
    bufferMemory: Math.max(maxRequestSize, rng.pick([8192, 32_768, 33_554_432])),
    maxBlockMs: rng.scale(50, 5000),
    requestTimeoutMs,
    deliveryTimeoutMs: requestTimeoutMs + lingerMs + rng.scale(20, 6000),
    retryBackoffMs,
    retryBackoffMaxMs: retryBackoffMs * rng.pick([1, 4, 10]),
    metadataMaxAgeMs: rng.pick([rng.scale(200, 5000), 300_000]),
    compresses: rng.chance(0.1),
    firstEpoch: rng.chance(0.1) ? rng.int(32_760, 32_767) : 0,
  };
}

function planWorkload(rng: Rng): WorkloadPlan {
  return {
    producer: planProducer(rng),
    gapMs: rng.scale(5, 300),
    burstMax: rng.pick([1, 5, 20]),
    valueBytesMax: rng.pick([40, 150, 400]),
    flush: rng.pick([0, 0.05]),
    restart: rng.pick([0, 0.02]),
    crash: rng.pick([0, 0.02]),
    freeze: rng.pick([0, 0.03]),
    idle: rng.pick([0, 0.02]),
  };
}

/** Faults that end much of the running work: seldom enough that something does. */
const chances: Readonly<Partial<Record<FaultKind, number>>> = {
  uncleanElection: 1,
  recreateTopic: 0.15,
  deleteTopic: 0.5,
};
const slowKinds: readonly FaultKind[] = ['addPartitions', 'recreateTopic', 'deleteTopic'];

function planFaults(rng: Rng, mode: Mode, { brokers, topics }: ClusterPlan): Plan['faultGapsMs'] {
  const gaps: Partial<Record<FaultKind, number>> = {};
  for (const kind of faultKinds) {
    const gapMs = rng.scale(50, 3000);
    const isDrawn = rng.chance(chances[kind] ?? 0.3);
    if (!isDrawn && !(kind === 'recreateTopic' && mode === 'by-name')) continue;
    if (!happensIn(kind, mode)) continue;
    if (kind === 'moveLeader' && brokers === 1) continue;
    if (kind === 'deleteTopic' && topics.length === 1) continue;
    gaps[kind] = slowKinds.includes(kind) ? 4 * gapMs : gapMs;
  }
  // See `withoutRefusals`.
  if (gaps.refuseBefore !== undefined || gaps.holdBack !== undefined) delete gaps.duplicate;
  return gaps;
}
