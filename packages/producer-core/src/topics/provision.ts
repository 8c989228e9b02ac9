import { type LogDetails, type Runtime, SendonceError } from '@sendonce/foundation';
import { protocolErrorCodes, protocolErrorName } from '@sendonce/kafka-protocol';
import { type ProtocolTransport, StartAttempts } from '@sendonce/kafka-protocol/transport';
import { createTopic } from './create-topic.ts';
import { TopicAdmin } from './topic-admin.ts';
import type { TopicOptions } from './topic-options.ts';
import { readSettings } from './topic-settings.ts';

interface PlannedTopic extends TopicOptions {
  /** Whether the replication settings come from another topic, and may therefore be raised. */
  readonly isCopied?: boolean | undefined;
  /** A warning to log, which says why the options may be wrong. */
  readonly caveat?: string | undefined;
}

/** The topics to create, by name. */
export type PlannedTopics = Readonly<Record<string, PlannedTopic>>;

/** Computes the topics to create, for options that depend on the cluster. It may throw whatever a request throws. */
export type TopicPlan = (transport: ProtocolTransport) => PlannedTopics | Promise<PlannedTopics>;

/** Logs a line: as a warning if `details` has a `code`, and otherwise as information. */
type Log = (message: string, details: LogDetails) => void;

interface Provisioning {
  readonly waitForBrokersMs: number;
  readonly log: Log;
  readonly runtime: Runtime;
  /** Replaces the transport's `connect`, for a caller that gives up sooner on silent brokers. */
  readonly connect?: ((transport: ProtocolTransport) => Promise<void>) | undefined;
}

const codes = protocolErrorCodes;
const backoff = { retryBackoffMs: 100, retryBackoffMaxMs: 1_000 };
const leadersTimeoutMs = 30_000;
/** The CreateTopics error codes that do not mean a refusal. After these, the next metadata response shows whether the topic exists. */
const undecided: readonly number[] = [
  codes.NONE,
  codes.TOPIC_ALREADY_EXISTS,
  codes.NOT_CONTROLLER,
  codes.REQUEST_TIMED_OUT,
  codes.THROTTLING_QUOTA_EXCEEDED,
];

/**
 * Creates the topics that are missing, and waits until those have leaders. Existing topics are not changed, and need no CREATE permission.
 * @throws {SendonceError} `TOPIC_NOT_CREATED`
 */
export async function provisionTopics(
  transport: ProtocolTransport,
  plan: TopicPlan,
  { waitForBrokersMs, log, runtime, connect = (own) => own.connect() }: Provisioning,
): Promise<void> {
  const attempts = new StartAttempts({ who: 'ensureTopics', waitForBrokersMs, backoff }, runtime);
  const pause = (delayMs: number): Promise<void> => new Promise((resolve) => runtime.schedule(delayMs, resolve));
  const created = new Set<string>();
  let topics: PlannedTopics | undefined;
  let leadersDeadlineMs: number | undefined;
  while (true) {
    let progress: Progress;
    try {
      await connect(transport);
      if (topics === undefined) {
        topics = await plan(transport);
        for (const [topic, { caveat }] of Object.entries(topics)) if (caveat) warnOfUnknownSettings(topic, caveat, log);
      }
      progress = await createMissing(transport, topics, created, log);
    } catch (error) {
      const { pauseMs, warning } = attempts.after(error);
      if (warning !== null && Number.isFinite(waitForBrokersMs))
        log(warning, { code: 'SENDONCE_WAITING_FOR_BROKERS', err: error });
      await pause(pauseMs);
      continue;
    }
    const { pending, mayBeReady } = progress;
    if (pending.length === 0) return;
    leadersDeadlineMs ??= runtime.monotonicMs() + leadersTimeoutMs;
    if (runtime.monotonicMs() >= leadersDeadlineMs)
      throw notCreated(pending[0]!, "it has no leader yet. Check the cluster's controller.");
    if (!mayBeReady) await pause(backoff.retryBackoffMs);
  }
}

interface Progress {
  /** The names of the topics that are not known to be ready. */
  readonly pending: readonly string[];
  /**
   * Whether an in-memory cluster's only broker has just created topics, so that it can be asked again at once. A real broker needs the pause,
   * because its metadata names a partition's leader before that accepts records. Among several brokers, the pause also lets those that are
   * not asked learn of the topics.
   */
  readonly mayBeReady: boolean;
}

/** Asks Kafka to create the missing topics. */
async function createMissing(
  transport: ProtocolTransport,
  topics: PlannedTopics,
  created: Set<string>,
  log: Log,
): Promise<Progress> {
  const cluster = await TopicAdmin.at(transport).metadata(Object.keys(topics));
  const missing: string[] = [];
  const pending: string[] = [];
  for (const { name, errorCode, partitions } of cluster.topics) {
    if (errorCode === codes.UNKNOWN_TOPIC_OR_PARTITION) missing.push(name!);
    else if (errorCode !== codes.NONE && errorCode !== codes.LEADER_NOT_AVAILABLE)
      throw refused(name!, errorCode, null);
    else if (partitions.length === 0 || (created.has(name!) && partitions.some(({ leaderId }) => leaderId < 0)))
      pending.push(name!);
  }
  if (missing.length + pending.length === 0) {
    for (const { name, partitions } of cluster.topics)
      if (!created.has(name!)) await warnOfDifferences(transport, name!, partitions, topics[name!]!, log);
  }
  const toCreate = missing.filter((name) => !created.has(name)).map((name) => ({ ...topics[name], name }));
  const controller = TopicAdmin.at(transport, cluster.controllerId < 0 ? null : cluster.controllerId);
  const creations = toCreate.map(async ({ name, ...options }) => {
    const { errorCode, errorMessage, shortfall } = await createTopic(controller, { name, ...options });
    if (!undecided.includes(errorCode)) throw refused(name, errorCode, errorMessage);
    if (errorCode === codes.NONE || errorCode === codes.TOPIC_ALREADY_EXISTS) created.add(name);
    if (errorCode === codes.NONE) log(`Created topic "${name}".`, { topic: name });
    if (shortfall !== null) log(shortfall, { code: 'SENDONCE_TOPIC_DIFFERS', topic: name });
  });
  // If one topic is refused, the others are still created.
  await Promise.allSettled(creations);
  await Promise.all(creations);
  const isInMemory = transport.clusterId?.startsWith('memory-') === true;
  const mayBeReady = isInMemory && cluster.brokers.length === 1 && toCreate.some(({ name }) => created.has(name));
  return { pending: [...missing, ...pending], mayBeReady };
}

/**
 * Warns if an existing topic differs from its options. It is never changed: adding partitions would move keys to other partitions, and
 * others may have chosen its settings.
 */
async function warnOfDifferences(
  transport: ProtocolTransport,
  topic: string,
  layout: readonly { readonly replicaNodes: readonly number[] }[],
  { partitions = 0, replicationFactor = 0, config = {} }: TopicOptions,
  log: Log,
): Promise<void> {
  const replicas = replicationFactorOf(layout);
  const settings = await readSettings(transport, topic, Object.keys(config), (reason) =>
    warnOfUnknownSettings(topic, `${reason} They may differ from those that it needs.`, log),
  );
  const differences = [
    ...(layout.length < partitions ? [`${layout.length} partitions, not ${partitions}`] : []),
    ...(replicas > 0 && replicas < replicationFactor
      ? [`replication factor ${replicas}, not ${replicationFactor}`]
      : []),
    ...[...settings]
      .filter(([name, { value }]) => value !== String(config[name]))
      .map(([name, { value }]) => `${name}=${value}, not ${config[name]}`),
  ];
  if (differences.length === 0) return;
  const ofOrder =
    layout.length < partitions
      ? ' Adding partitions can reorder events; see "Add partitions" in docs/reference/changing.md.'
      : '';
  const message = `Topic "${topic}" exists with ${differences.join('; ')}. It is left unchanged: use Kafka's admin tools.${ofOrder}`;
  log(message, { code: 'SENDONCE_TOPIC_DIFFERS', topic });
}

function warnOfUnknownSettings(topic: string, message: string, log: Log): void {
  log(message, { code: 'SENDONCE_TOPIC_SETTINGS_UNKNOWN', topic });
}

/**
 * Returns the smallest replica count of a topic's partitions, since a partition that is being reassigned has extra replicas. The count is 0,
 * which means unknown, if the broker lists no replicas.
 */
export function replicationFactorOf(partitions: readonly { readonly replicaNodes: readonly number[] }[]): number {
  return partitions.reduce((least, { replicaNodes }) => Math.min(least, replicaNodes.length), Number.POSITIVE_INFINITY);
}

function refused(topic: string, errorCode: number, message: string | null): SendonceError {
  const advice =
    errorCode === codes.TOPIC_AUTHORIZATION_FAILED
      ? 'Grant this user DESCRIBE on it, and CREATE unless an administrator creates it.'
      : 'Correct its options, or create it yourself.';
  return notCreated(topic, `${protocolErrorName(errorCode)}${message ? ` (${message})` : ''}. ${advice}`);
}

function notCreated(topic: string, problem: string): SendonceError {
  return new SendonceError(`Cannot create topic "${topic}": ${problem}`, { code: 'TOPIC_NOT_CREATED' });
}
