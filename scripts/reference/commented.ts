import type { Member } from './types.ts';

/** Sets for tests, tools and low-level work. The manual points to their types, so each entry needs a docstring instead of a row. */
export const commentedSets: ReadonlySet<string> = new Set([
  'client/EventOptions',
  'consumer-dedup/DedupHooks',
  'consumer/ReplayDeadLettersOptions',
  'consumer/ReturnParkedOptions',
  'kafka-protocol/DecodeOptions',
  'kafka-protocol/FieldOptions',
  'kafka-protocol/MetadataOptions',
  'kafka-protocol/ProtocolRequestOptions',
  'kafka-protocol/RetryPolicyOptions',
  'kafka-protocol/StartAttemptsOptions',
  'otel/TelemetryInstrumentationConfig',
  'outbox/OutboxHooks',
  'producer-core/CloseOptions',
  'producer-core/ConformanceTopicOptions',
  'producer-core/CreateProducerOptions',
  'producer-core/ProducerHooks',
  'producer-core/ProducerPoolOptions',
  'producer-core/RunOptions',
  'producer-core/SendOptions',
  'producer-core/SimulatedRuntimeOptions',
  'producer-core/TransactionOptions',
  'producer-core/TransactionPoolOptions',
  'testing/TestBedOptions',
  'transport-kafka/KafkajsCodecsOptions',
  'transport-memory/ClusterEvent',
  'transport-memory/ConsumerOptions',
  'transport-memory/ListenOptions',
  'transport-memory/MemoryClusterOptions',
  'transport-memory/MemoryTransportOptions',
  'transport-memory/RecordsOptions',
  'transport-memory/TopicOptions',
  'transport-memory/UntilConsumedOptions',
]);

/** The docstring of a member, or of the alternative of a union that begins with it. */
export function docstringOf({ file, start }: Member): string | undefined {
  const comment = file.comments.findLast(({ end }) => end <= start);
  return comment?.value.startsWith('*') && /^[\s|({]*$/.test(file.text.slice(comment.end, start))
    ? comment.value
    : undefined;
}
