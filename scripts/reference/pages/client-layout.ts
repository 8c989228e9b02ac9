export interface ApiSection {
  readonly heading: string;
  /** What stands before each member's name in its heading, such as `sendonce.`. */
  readonly prefix: string;
  readonly introduction: string;
  /**
   * Functions and types as `package/Name`, and single members as `package/Name.member`. Of several members with one name, the first
   * counts.
   */
  readonly sources: readonly string[];
}

const section = (heading: string, prefix: string, introduction: string, ...sources: string[]): ApiSection => ({
  heading,
  prefix,
  introduction,
  sources,
});

export const apiSections: readonly ApiSection[] = [
  section("The client's methods", 'sendonce.', '', 'client/createClient', 'client/Client'),
  section(
    'A published event',
    'event.',
    '[`publish`](#sendoncepublish) takes one `OutgoingEvent`, or an array of them.',
    'client/OutgoingEvent.topic',
    'client/OutgoingEvent.value',
    'client/OutgoingEvent.key',
    'client/OutgoingEvent.idempotencyKey',
    'client/OutgoingEvent',
    'client/defineTopic',
  ),
  section(
    "A topic's definition",
    'topic.',
    '[`defineTopic`](#definetopic) returns a `TopicDefinition`.',
    'client/TopicDefinition.event',
  ),
  section(
    'A handled event',
    'message.',
    '`handle` gets one such event, and `handleBatch` gets an array of them. Their type is `ConsumerMessage`.',
    'consumer/ConsumerMessage',
  ),
  section(
    "A handler's context",
    'context.',
    "A handler's second argument belongs to the current attempt. It has `client` only if the group stores its idempotency keys in Postgres. With Redis, it has `fence`, or in `handleBatch`, `fences` and `attempts`.",
    'client/TransactionContext',
    'client/HandlerContext.call',
    'consumer/BatchMarks',
    'consumer/MessageContext.attempt',
    'consumer/MessageContext.signal',
    'consumer-dedup/LeaseContext',
    'consumer-dedup/LeaseBatchContext',
    'client/currentContext',
  ),
  section(
    "A call's context",
    '',
    'The function that you pass to [`call`](#contextcall) gets this argument. [`fetchJson`](#fetchjson) has [options](options.md#fetchjson) of its own.',
    'client/HttpCallContext',
  ),
  section('`FetchJsonError`', 'error.', '', 'client/FetchJsonError'),
  section(
    'A consumer',
    'consumer.',
    '[`consume`](#sendonceconsume) resolves to a consumer, and so does `createConsumer`. See docs/guide/consuming.md.',
    'consumer/Consumer',
  ),
  section(
    'A producer',
    'producer.',
    'A producer writes records directly to Kafka. See docs/reference/producing.md.',
    'producer-core/createProducer',
    'producer-core/Producer',
  ),
  section(
    'A producer pool',
    'pool.',
    'A pool has all the methods of a producer, and `start`.',
    'producer-core/createProducerPool',
    'producer-core/ProducerPool',
  ),
  section('Topics without a client', '', '', 'producer-core/ensureTopics'),
  section(
    'A record',
    'record.',
    '[`send`](#producersend) takes a `ProducerRecord`.',
    'producer-core/ProducerRecord',
    'producer-core/lastHeader',
  ),
  section(
    'An acknowledged record',
    'metadata.',
    '[`send`](#producersend) resolves to a `RecordMetadata`.',
    'producer-core/RecordMetadata',
  ),
  section(
    'A deduplicator',
    'dedup.',
    'The client deduplicates by itself. Create a deduplicator for `createConsumer`, or for another library. See docs/reference/deduplication.md.',
    'consumer-dedup/createDeduplicator',
  ),
  section(
    'A Postgres store',
    'store.',
    "`postgresStore` and `pgliteStore` return a deduplicator's store with this method.",
    'consumer-dedup/PostgresStore.ensureSchema',
  ),
  section(
    'An outbox',
    'outbox.',
    'A client with `postgres` has an outbox as `sendonce.outbox`. To use one without a client, call `createOutbox`. An `OutboxClient` is ' +
      '[an open transaction](options.md#transaction-publish), and an `OutboxRecord` is [a record](#a-record) that may have `delayMs` or `at`.',
    'outbox/createOutbox',
    'outbox/Outbox',
  ),
  section('A test bed', 'bed.', 'See docs/guide/testing.md.', 'testing/createTestBed', 'testing/TestBed'),
  section(
    'Health',
    'health.',
    '[`sendonce.health()`](#sendoncehealth) returns a `ClientHealth`.',
    'client/ClientHealth',
  ),
  section(
    "A database's health",
    'database.',
    "`postgres` and `redis` in the client's health are each a `DatabaseHealth`.",
    'client/DatabaseHealth',
  ),
  section("A relay's health", 'relay.', "`relay` in the client's health is a `RelayHealth`.", 'outbox/RelayHealth'),
  section(
    "A consumer's health",
    'consumer.health().',
    "[`consumer.health()`](#consumerhealth) returns a `ConsumerHealth`, which the client's health has for each of its `consumers`.",
    'consumer/ConsumerHealth',
  ),
  section(
    "A partition's health",
    'partition.',
    "Each of a consumer's `partitions` is a `PartitionHealth`.",
    'consumer/PartitionHealth',
  ),
  section(
    'A standstill',
    'standstill.',
    'The `standstill` of a consumer or a partition has these fields.',
    'consumer/Standstill',
  ),
  section(
    'A blocked source',
    'source.',
    "Each entry of a consumer's `blocked` is a `BlockedSource`.",
    'consumer/BlockedSource',
  ),
  section('An incident', 'incident.', "Each of a consumer's `incidents` has these fields.", 'consumer/Incident'),
  section(
    'Missed records',
    'missed.',
    "Each entry of a consumer's `missed` has these fields.",
    'consumer/MissedRecords',
  ),
  section('A held key', 'waitingKey.', "Each of a partition's `waitingKeys` is a `WaitingKey`.", 'consumer/WaitingKey'),
  section(
    "A producer's health",
    'producer.health().',
    "[`producer.health()`](#producerhealth) returns a `ProducerHealth`, which the client's health has as `producer`.",
    'producer-core/ProducerHealth',
  ),
  section(
    "A producer's statistics",
    'stats.',
    '[`producer.stats()`](#producerstats) returns a `ProducerStats`.',
    'producer-core/ProducerStats',
  ),
];

/** The types whose own docstrings are printed too, by the heading of a section or the title of a member. */
export const describingTypes: Readonly<Record<string, readonly string[]>> = {
  "The client's methods": ['client/Client'],
  'A published event': ['client/OutgoingEvent'],
  'context.call': ['client/Call'],

  '`FetchJsonError`': ['client/FetchJsonError'],
};

/** Every method with one of these prefixes needs an `@example`. */
export const prefixesWithExamples: readonly string[] = ['sendonce.', 'context.', 'consumer.', 'producer.', 'pool.'];
