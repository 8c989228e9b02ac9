/**
 * Attribute names of the semantic conventions for messaging, as of version 1.45 (in development there, so names may still move).
 * Copied, as the conventions' package asks of libraries; a test compares them with that package.
 */
export const conventional = {
  systemName: 'messaging.system.name',
  operationName: 'messaging.operation.name',
  operationType: 'messaging.operation.type',
  destinationName: 'messaging.destination.name',
  partitionId: 'messaging.destination.partition.id',
  clientId: 'messaging.client.id',
  groupName: 'messaging.consumer.group.name',
  batchMessageCount: 'messaging.batch.message_count',
  offset: 'kafka.offset',
  messageKey: 'kafka.message.key',
  tombstone: 'kafka.message.tombstone',
  clusterId: 'kafka.cluster.id',
  serverAddress: 'server.address',
  serverPort: 'server.port',
  errorType: 'error.type',
  exceptionType: 'exception.type',
  exceptionMessage: 'exception.message',
  exceptionStacktrace: 'exception.stacktrace',
} as const;

/** What five of them were called up to version 1.44. */
export const previousNames: ReadonlyMap<string, string> = new Map([
  [conventional.systemName, 'messaging.system'],
  [conventional.clusterId, 'messaging.kafka.cluster.id'],
  [conventional.offset, 'messaging.kafka.offset'],
  [conventional.messageKey, 'messaging.kafka.message.key'],
  [conventional.tombstone, 'messaging.kafka.message.tombstone'],
]);

/** Attribute names of ours. Neither `messaging.` nor `kafka.`: those namespaces are the conventions'. */
export const own = {
  producerId: 'sendonce.producer.id',
  producerEpoch: 'sendonce.producer.epoch',
  baseSequence: 'sendonce.base_sequence',
  brokerId: 'sendonce.broker.id',
  attempt: 'sendonce.attempt',
  attemptOutcome: 'sendonce.attempt.outcome',
  resend: 'sendonce.resend',
  resendCount: 'sendonce.resend_count',
  attempts: 'sendonce.attempts',
  retried: 'sendonce.retried',
  retryClass: 'sendonce.retry.class',
  retryClasses: 'sendonce.retry.classes',
  retryErrors: 'sendonce.retry.errors',
  backoffMs: 'sendonce.retry.backoff_ms',
  lastErrorType: 'sendonce.last_error.type',
  previousErrorType: 'sendonce.previous_error.type',
  previousErrorMessage: 'sendonce.previous_error.message',
  duplicate: 'sendonce.duplicate',
  duplicateEvidence: 'sendonce.duplicate.evidence',
  fate: 'sendonce.fate',
  queueMs: 'sendonce.queue_ms',
  batchSizeBytes: 'sendonce.batch.size_bytes',
  batchTraceId: 'sendonce.batch.trace_id',
  epochBumps: 'sendonce.epoch_bumps',
  epochBumpReason: 'sendonce.epoch_bump.reason',
  reason: 'sendonce.reason',
  cascade: 'sendonce.cascade',
  transactionalId: 'sendonce.transactional_id',
  transactionOutcome: 'sendonce.transaction.outcome',
  link: 'sendonce.link',
  assignmentChange: 'sendonce.assignment.change',
  outboxLate: 'sendonce.outbox.late',
  outboxTable: 'sendonce.outbox.table',
  callName: 'sendonce.call.name',
  callRecorded: 'sendonce.call.recorded',
  dedupOutcome: 'sendonce.dedup.outcome',
  dedupFailure: 'sendonce.dedup.failure',
  dedupStore: 'sendonce.dedup.store',
  dedupNamespace: 'sendonce.dedup.namespace',
  dedupOperation: 'sendonce.dedup.operation',
  dedupKey: 'sendonce.dedup.key',
  dedupFirstTopic: 'sendonce.dedup.first.topic',
  dedupFirstPartition: 'sendonce.dedup.first.partition',
  dedupFirstOffset: 'sendonce.dedup.first.offset',
  dedupFirstTraceId: 'sendonce.dedup.first.trace_id',
  dedupFirstSpanId: 'sendonce.dedup.first.span_id',
} as const;

export const kafka = 'kafka';
export const schemaUrl = 'https://opentelemetry.io/schemas/1.45.0';
