import type { measuredPerSecond } from '../measured-per-second.ts';
import { conventional, kafka, own } from '../semconv.ts';

interface Described {
  readonly name: string;
  readonly unit: string;
  readonly description: string;
}

/** An exact counter, kept in a {@link Tally}. `labels` are in the order in which their values are passed. */
export interface CounterDefinition extends Described {
  readonly labels: readonly string[];
  /** Attributes that all its series have. */
  readonly fixed?: Readonly<Record<string, string>>;
}

/** A sampled histogram: every event at low rates, every n-th above {@link measuredPerSecond}. Do not use its count as a rate. */
export interface HistogramDefinition extends Described {
  readonly boundaries: readonly number[];
}

/** A current value, read when metrics are collected. */
export type GaugeDefinition = Described;

const topic = conventional.destinationName;
const { errorType, groupName: group } = conventional;

/** The conventions' boundaries, and three more: a delivery may take two minutes (`deliveryTimeoutMs`). */
const seconds = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10, 30, 60, 120];
const bytes = [256, 1_024, 4_096, 16_384, 65_536, 262_144, 1_048_576];
const counts = [1, 2, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000];

const counter = (name: string, unit: string, description: string, ...labels: string[]): CounterDefinition => ({
  name,
  unit: `{${unit}}`,
  description,
  labels,
});

/** The conventions require the system and the operation on their metrics. */
const messagingCounter = (operation: string, ...definition: Parameters<typeof counter>): CounterDefinition => ({
  ...counter(...definition),
  fixed: { [conventional.systemName]: kafka, [conventional.operationName]: operation },
});

/**
 * Counters are exact. The `messaging.*` metrics also have the attributes `messaging.system.name` and `messaging.operation.name`.
 *
 * Labels name at most `maxTopics` topics, 100 client IDs, 100 groups and 200 types of handler error. Further values become `_other`. A
 * metric has at most 1,900 series. Partitions, offsets, producer IDs, record keys and idempotency keys are never labels.
 */
export const counters = {
  sentMessages: messagingCounter(
    'send',
    'messaging.client.sent.messages',
    'message',
    'Records that were acknowledged or failed, counted once regardless of retries. Failed records have error.type.',
    topic,
    errorType,
  ),
  recordSends: counter(
    'sendonce.producer.record.sends',
    'record',
    'Records sent to a broker, including retries. Java: record-send-total.',
    topic,
  ),
  recordRetries: counter(
    'sendonce.producer.record.retries',
    'record',
    'Records resent to a broker, by cause. Java: record-retry-total.',
    topic,
    errorType,
    own.retryClass,
  ),
  batchAttempts: counter(
    'sendonce.producer.batch.attempts',
    'attempt',
    'Completed attempts. An attempt is one batch in one produce request.',
    topic,
    own.attemptOutcome,
    own.resend,
    errorType,
  ),
  recordErrors: counter(
    'sendonce.producer.record.errors',
    'record',
    'Records that failed permanently, by error type and delivery status (sendonce.fate). Java: record-error-total.',
    topic,
    errorType,
    own.fate,
  ),
  batchSplits: counter(
    'sendonce.producer.batch.splits',
    'split',
    'Batches split because the broker rejected them as too large or for invalid records. Java: batch-split-total.',
    topic,
  ),
  bufferRejected: counter(
    'sendonce.producer.buffer.rejected',
    'record',
    'Records rejected because bufferMemory was full. Java: buffer-exhausted-total.',
    topic,
  ),
  epochBumps: counter(
    'sendonce.producer.epoch.bumps',
    'bump',
    'Producer epoch bumps of partitions, by reason.',
    own.reason,
  ),
  resolutions: counter(
    'sendonce.producer.resolutions',
    'resolution',
    'Times that a partition paused to determine which batches were written, by reason.',
    own.reason,
  ),
  dataLossSuspected: counter(
    'sendonce.producer.data_loss.suspected',
    'suspicion',
    'Times that a broker appeared to have lost acknowledged records.',
    topic,
    own.reason,
  ),
  retriesUnprotected: counter(
    'sendonce.producer.retries.unprotected',
    'topic',
    'Topics sent records with timestamps near or beyond producer ID expiration, whose retries may create duplicates.',
    topic,
  ),
  idAssignments: counter(
    'sendonce.producer.id.assignments',
    'assignment',
    'Producer IDs and epochs obtained through InitProducerId, by reason for the request.',
    own.reason,
  ),
  idFailures: counter('sendonce.producer.id.failures', 'failure', 'Failed InitProducerId requests.', errorType),
  duplicates: counter(
    'sendonce.producer.duplicates',
    'record',
    'Retried records that the broker deduplicated (confirmed) or may have deduplicated (possible, an upper bound).',
    topic,
    own.duplicate,
    own.duplicateEvidence,
  ),
  sequenceErrors: counter(
    'sendonce.producer.sequence.errors',
    'error',
    'Produce responses with a sequence number, producer ID or epoch error. cascade=true marks those caused by an earlier failure.',
    errorType,
    own.cascade,
  ),
  unheardFailures: counter(
    'sendonce.producer.record.unheard',
    'record',
    'Unhandled failures: records that failed after enqueue was called without a callback.',
    topic,
  ),
  leaderChanges: counter(
    'sendonce.producer.leader.changes',
    'change',
    'Partition leader changes seen by the producer.',
    topic,
  ),
  throttles: counter(
    'sendonce.producer.throttles',
    'response',
    'Produce responses by which a broker paused the producer to enforce a quota.',
  ),
  metadataFailures: counter(
    'sendonce.producer.metadata.failures',
    'failure',
    'Metadata requests that failed.',
    errorType,
  ),
  fatal: counter(
    'sendonce.producer.fatal',
    'producer',
    'Producers that stopped permanently, because they were fenced or hit an internal error.',
    errorType,
  ),
  churnWarnings: counter(
    'sendonce.producer.churn.warnings',
    'warning',
    'Warnings, at most one per process, about creating many short-lived producers.',
  ),
  transactions: counter(
    'sendonce.producer.transactions',
    'transaction',
    'Completed transactions by outcome, with the error type for those that are aborted or unknown.',
    own.transactionOutcome,
    errorType,
  ),
  producersCreated: counter('sendonce.producer.created', 'producer', 'Producers that became ready.'),
  consumedMessages: messagingCounter(
    'process',
    'messaging.client.consumed.messages',
    'message',
    'Events passed to a handler or deduplicator, counted once per attempt. Failed attempts have error.type.',
    topic,
    errorType,
    group,
  ),
  consumerRetries: counter(
    'sendonce.consumer.retries',
    'retry',
    'Retries scheduled for failed events, in place or through a retry topic, including waits for an unavailable store.',
    group,
    topic,
    errorType,
  ),
  waits: counter(
    'sendonce.consumer.waits',
    'wait',
    'Times that an event began to wait, after a NotYetError or for a rate limit. A wait is no failure and no retry.',
    group,
    topic,
  ),
  givenUp: counter(
    'sendonce.consumer.given_up',
    'message',
    "Events that onGiveUp has finished, by the error.type of their handler's failure.",
    group,
    topic,
    errorType,
  ),
  deadLetters: counter(
    'sendonce.consumer.dead_letters',
    'message',
    'Events written to a dead-letter topic, by the topic that they were last read from.',
    group,
    topic,
    errorType,
  ),
  skippedMessages: counter(
    'sendonce.consumer.skipped',
    'message',
    'Failed events that the failure policy dropped.',
    group,
    topic,
    errorType,
  ),
  missedOffsets: counter(
    'sendonce.consumer.missed',
    'offset',
    'Offsets that Kafka deleted before the group had handled them.',
    group,
    topic,
    conventional.partitionId,
  ),
  rebalances: counter(
    'sendonce.consumer.rebalances',
    'change',
    "Changes to a consumer's assignment: partitions assigned, revoked (except by close) or lost.",
    group,
    own.assignmentChange,
  ),
  /**
   * The outcomes count deliveries, as does the hook event `message-duplicate`, so a rebalance can raise them.
   * A conflict counts again if its partition moves before it is dead-lettered. If a partition moves while a batch has a failed event, the
   * next consumer reports the duplicates behind the failed event again. It also reports the finished events there as duplicates.
   *
   * If one event of a batch is a conflict or lacks its idempotency key, the consumer splits the batch until that event is alone. This
   * metric still counts each event once, and the refused event again at each retry. Spans, `onOutcome` hooks and the `messaging.*` metrics
   * show every split as an attempt, in which Postgres reports the finished events as duplicates.
   */
  dedupMessages: counter(
    'sendonce.consumer.dedup.messages',
    'message',
    'Events by deduplication outcome, which is waiting after a NotYetError.',
    own.dedupOutcome,
    own.dedupFailure,
    own.dedupStore,
    own.dedupNamespace,
  ),
  partitionBlocks: counter(
    'sendonce.consumer.dedup.partition.blocks',
    'delivery',
    'Deliveries of an event that blocked its partition.',
    topic,
    own.dedupOutcome,
    own.dedupNamespace,
  ),
  storeErrors: counter(
    'sendonce.consumer.dedup.store.errors',
    'error',
    "Requests to the deduplicator's store that failed.",
    own.dedupStore,
    own.dedupOperation,
    errorType,
  ),
  leaseTakeovers: counter(
    'sendonce.consumer.dedup.lease.takeovers',
    'takeover',
    'Claims that took over an idempotency key whose lease had expired.',
    own.dedupNamespace,
  ),
  leasesLost: counter(
    'sendonce.consumer.dedup.lease.losses',
    'lease',
    'Leases that were lost while their handler was running.',
    own.dedupNamespace,
  ),
  claimsForgotten: counter(
    'sendonce.consumer.dedup.claims.forgotten',
    'claim',
    'Claims that were missing from the store when their handler finished.',
    own.dedupNamespace,
  ),
  transactionRetries: counter(
    'sendonce.consumer.dedup.transaction.retries',
    'retry',
    'Database transactions retried after a retriable database error.',
    own.dedupNamespace,
  ),
  overlaps: counter(
    'sendonce.transactions.overlaps',
    'overlap',
    'Pairs of transactions in one handler that overlapped on a table, so that an update may have been lost.',
  ),
  unsettledCalls: counter(
    'sendonce.calls.unsettled',
    'call',
    'Calls that may have had an effect, and whose handler committed without their result.',
    group,
  ),
  callsInDoubt: counter(
    'sendonce.calls.in_doubt',
    'call',
    'Requests of calls that failed without a refusal, and so may have had an effect.',
    group,
  ),
  /** The outcome is `admitted`, `postponed` if the event waits for the rate limit, or `throttled` after a 429. Beyond 50 providers, the name is `_other`. */
  rateLimitedCalls: counter(
    'sendonce.calls.rate_limited',
    'call',
    'Calls with a rateLimit, by provider and outcome.',
    group,
    own.callProvider,
    own.rateLimitOutcome,
  ),
  propagationConflicts: counter(
    'sendonce.propagation.conflicts',
    'message',
    'Records with more than one trace context header, so that none was used.',
  ),
} as const satisfies Record<string, CounterDefinition>;

/** Above 25 measurements per second, a histogram records only every n-th one. So take rates from counters, not from a histogram's count. */
export const histograms = {
  operationDuration: {
    name: 'messaging.client.operation.duration',
    unit: 's',
    description: 'Time from the send call to its acknowledgement or failure, including retries.',
    boundaries: seconds,
  },
  attemptDuration: {
    name: 'sendonce.producer.attempt.duration',
    unit: 's',
    description: 'Round-trip time of a produce request. Java: request-latency.',
    boundaries: seconds,
  },
  queueDuration: {
    name: 'sendonce.producer.queue.duration',
    unit: 's',
    description: "Time from a batch's first record to its first attempt. Java: record-queue-time.",
    boundaries: [0.000_1, 0.000_5, 0.001, 0.002_5, ...seconds],
  },
  batchSize: {
    name: 'sendonce.producer.batch.size',
    unit: 'By',
    description: 'Size of a batch when it is first sent. Java: batch-size.',
    boundaries: bytes,
  },
  batchRecords: {
    name: 'sendonce.producer.batch.records',
    unit: '{record}',
    description: 'Records in a batch when it is first sent.',
    boundaries: counts,
  },
  attemptCount: {
    name: 'sendonce.producer.batch.attempt_count',
    unit: '{attempt}',
    description: 'Attempts per batch until it was acknowledged or failed.',
    boundaries: [1, 2, 3, 4, 5, 8, 13, 21, 34],
  },
  transactionDuration: {
    name: 'sendonce.producer.transaction.duration',
    unit: 's',
    description: 'Time that a transaction was open, and so blocked read_committed consumers.',
    boundaries: seconds,
  },
  processDuration: {
    name: 'messaging.process.duration',
    unit: 's',
    description:
      'Duration of an attempt to handle an event, including its deduplication or transaction. Events of a batch share it.',
    boundaries: seconds,
  },
  dedupDuration: {
    name: 'sendonce.consumer.dedup.duration',
    unit: 's',
    description: "Duration of one request to the deduplicator's store.",
    boundaries: [0.000_1, 0.000_5, 0.001, 0.002_5, ...seconds],
  },
} as const satisfies Record<string, HistogramDefinition>;

/**
 * A gauge covers only its own process. The producer's gauges are summed for each `messaging.client.id`, and the consumer's for each
 * `messaging.consumer.group.name`. Those of lag, partitions and held keys are also split by `messaging.destination.name`.
 *
 * `sendonce.consumer.keys.waiting` is split by error code too, with at most 20 codes for each topic. Further codes count as `_other`.
 *
 * `sendonce.consumer.lag` leaves out the events of held keys, and partitions whose lag is unknown. If a partition is left out, or none is
 * assigned, 0 could mislead, so the gauge reports -1 instead of 0.
 */
export const gauges = {
  bufferAvailable: {
    name: 'sendonce.producer.buffer.available',
    unit: 'By',
    description: 'Unused bufferMemory. Java: buffer-available-bytes.',
  },
  bufferLimit: {
    name: 'sendonce.producer.buffer.limit',
    unit: 'By',
    description: 'The configured bufferMemory. Java: buffer-total-bytes.',
  },
  requestsInFlight: {
    name: 'sendonce.producer.request.inflight',
    unit: '{request}',
    description: 'Produce requests awaiting a response. Java: requests-in-flight.',
  },
  recordsPending: {
    name: 'sendonce.producer.record.pending',
    unit: '{record}',
    description: 'Records accepted but not yet acknowledged or failed.',
  },
  producersActive: {
    name: 'sendonce.producer.active',
    unit: '{producer}',
    description: 'Producers that are ready and not closed.',
  },
  hookFailures: {
    name: 'sendonce.producer.hook.failures',
    unit: '{failure}',
    description: 'Exceptions thrown by hooks and callbacks, summed over the producers that are still open.',
  },
  consumerLag: {
    name: 'sendonce.consumer.lag',
    unit: '{message}',
    description:
      'Offsets left to handle in the assigned partitions, or -1 if the consumer cannot tell whether it has caught up.',
  },
  lagWaiting: {
    name: 'sendonce.consumer.lag.waiting',
    unit: '{message}',
    description: 'The part of sendonce.consumer.lag that is in waiting or paused partitions.',
  },
  partitionsAssigned: {
    name: 'sendonce.consumer.partitions.assigned',
    unit: '{partition}',
    description: 'Assigned partitions. Java: assigned-partitions.',
  },
  partitionsBlocked: {
    name: 'sendonce.consumer.partitions.blocked',
    unit: '{partition}',
    description: 'Assigned partitions that an error or a stalled handler blocks.',
  },
  partitionsPaused: {
    name: 'sendonce.consumer.partitions.paused',
    unit: '{partition}',
    description: 'Assigned partitions that an operator has paused with sendonce pause.',
  },
  partitionsWaiting: {
    name: 'sendonce.consumer.partitions.waiting',
    unit: '{partition}',
    description: 'Assigned partitions in which nothing can run because of a NotYetError or a rate limit.',
  },
  partitionsLagUnknown: {
    name: 'sendonce.consumer.partitions.lag_unknown',
    unit: '{partition}',
    description: 'Assigned partitions whose lag is unknown, and so missing from sendonce.consumer.lag.',
  },
  keysWaiting: {
    name: 'sendonce.consumer.keys.waiting',
    unit: '{key}',
    description: 'With holdKeys: record keys whose first event has failed and waits for a retry, by error.type.',
  },
  keysPostponed: {
    name: 'sendonce.consumer.keys.postponed',
    unit: '{key}',
    description: 'With holdKeys: record keys whose first event waits after a NotYetError or for a rate limit.',
  },
  keysOldestAge: {
    name: 'sendonce.consumer.keys.oldest.age',
    unit: 's',
    description:
      'With holdKeys: the age of the oldest event that waits for a retry, by its timestamp, or 0 if none waits.',
  },
  consumersActive: {
    name: 'sendonce.consumer.active',
    unit: '{consumer}',
    description: 'Consumers that are started and not closed.',
  },
  consumersReady: {
    name: 'sendonce.consumer.ready',
    unit: '{consumer}',
    description: 'Consumers that can handle a new event (canHandle in their health).',
  },
  outboxBacklog: {
    name: 'sendonce.outbox.backlog',
    unit: '{row}',
    description: 'Committed rows in the table, or -1 if unknown. Every relay reports the same table: use max, not sum.',
  },
  outboxAge: {
    name: 'sendonce.outbox.oldest.age',
    unit: 's',
    description: 'How long the oldest row has waited since its commit, or -1 if unknown.',
  },
  outboxDelayed: {
    name: 'sendonce.outbox.delayed',
    unit: '{row}',
    description: 'Delayed events that are pending, or -1 if unknown. An estimate above 10,000.',
  },
  outboxFailed: {
    name: 'sendonce.outbox.failed',
    unit: '{row}',
    description: 'Rows that were refused permanently and hold back their record keys, or -1 if unknown.',
  },
  outboxTopicsBlocked: {
    name: 'sendonce.outbox.topics.blocked',
    unit: '{topic}',
    description: 'Topics whose records fail or get no response, and are being retried.',
  },
  relaysPublishing: {
    name: 'sendonce.outbox.relays.publishing',
    unit: '{relay}',
    description: 'Relays that hold the lease and can use Postgres and Kafka. Summed over instances, it should be 1.',
  },
} as const satisfies Record<string, GaugeDefinition>;

export type CounterName = keyof typeof counters;
export type HistogramName = keyof typeof histograms;
export type GaugeName = keyof typeof gauges;
