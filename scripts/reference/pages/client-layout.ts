export interface ApiSection {
  readonly heading: string;
  readonly introduction: string;
  /** The variable that has the members, as in `sendonce.publish`. */
  readonly owner: string;
  /**
   * Functions and types as `package/Name`, and single members as `package/Name.member`. Of several members with one name, the first
   * counts.
   */
  readonly sources: readonly string[];
  /** A type whose own docstring follows the introduction. */
  readonly describedBy?: string;
}

const section = (heading: string, owner: string, introduction: string, ...sources: string[]): ApiSection => ({
  heading,
  owner,
  introduction,
  sources,
});

export const apiSections: readonly ApiSection[] = [
  { ...section("The client's methods", 'sendonce', '', 'client/createClient', 'client/Client'), describedBy: 'client/Client' },
  section('A published event', 'event', "[`publish`](#sendoncepublish) takes events of the type `OutgoingEvent`. Only `topic` and `value` are required. A topic's definition builds such an event for you, as in `orders.event('placed', fields)`.", 'producer-core/ProducerRecord.topic', 'client/OutgoingEvent', 'outbox/OutboxRecord'),
  section('A handled event', 'message', '`handle` gets one such event, and `handleBatch` gets an array of them. Their type is `ConsumerMessage`.', 'consumer/ConsumerMessage'),
  section("A handler's context", 'context', "A handler's second argument belongs to the current attempt. It has `client` only if the group stores its idempotency keys in Postgres. Only with Redis, it has `fence`, or in `handleBatch`, `fences` and `attempts`.", 'client/TransactionContext', 'client/HandlerContext.call', 'consumer/BatchMarks', 'consumer/MessageContext.attempt', 'consumer/MessageContext.signal', 'consumer-dedup/LeaseContext', 'consumer-dedup/LeaseBatchContext', 'client/currentContext'),
  section("A call's context", 'call', 'The function that you pass to [`call`](#contextcall) gets this argument.', 'client/HttpCallContext'),
  section('A consumer', 'consumer', '[`consume`](#sendonceconsume) resolves to a consumer, and so does `createConsumer`. See docs/guide/consuming.md.', 'consumer/Consumer'),
  section('A producer', 'producer', 'A producer writes records directly to Kafka. See docs/reference/producing.md.', 'producer-core/createProducer', 'producer-core/Producer'),
  section('A producer pool', 'pool', 'A pool has all the methods of a producer, and `start`.', 'producer-core/createProducerPool', 'producer-core/ProducerPool'),
  section('A record', 'record', '[`send`](#producersend) takes a `ProducerRecord`.', 'producer-core/ProducerRecord', 'producer-core/lastHeader'),
  section('An acknowledged record', 'metadata', '[`send`](#producersend) resolves to a `RecordMetadata`.', 'producer-core/RecordMetadata'),
];

/** Plain data, which needs only a table. The key is the type, and the value says where it occurs. */
export const healthTypes: Readonly<Record<string, string>> = {
  'client/ClientHealth': '[`sendonce.health()`](#sendoncehealth) returns these fields.',
  'client/DatabaseHealth': "The client's `postgres` and `redis` have these fields.",
  'outbox/RelayHealth': "The client's `relay` has these fields.",
  'consumer/ConsumerHealth': "[`consumer.health()`](#consumerhealth) returns these fields. Each of the client's `consumers` has them too.",
  'consumer/PartitionHealth': "Each of a consumer's `partitions` has these fields.",
  'consumer/Standstill': 'The `standstill` of a consumer or a partition has these fields.',
  'consumer/BlockedSource': "Each entry of a consumer's `blocked` has these fields.",
  'consumer/Incident': "Each of a consumer's `incidents` has these fields.",
  'consumer/WaitingKey': "Each of a partition's `waitingKeys` has these fields.",
  'producer-core/ProducerHealth': "[`producer.health()`](#producerhealth) returns these fields. The client's `producer` has them too.",
  'producer-core/ProducerStats': '[`producer.stats()`](#producerstats) returns these fields.',
};
