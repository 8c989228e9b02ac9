export interface OptionSection {
  readonly heading: string;
  /** Whether the section stands below the previous one that is not a subsection. */
  readonly isSubsection?: true;
  /** Follows each option's name in its heading, so that `timeoutMs` has another anchor in each section. */
  readonly label: string;
  /** With `null`, the docstring of the first set introduces the section. */
  readonly introduction: string | null;
  /** The options types, and the functions that declare options in place, as `package/Name`. */
  readonly sets: readonly string[];
}

export interface OptionLayout {
  readonly sections: readonly OptionSection[];
  /** Sets for tools and low-level work. They need docstrings too, but are read only in an editor. */
  readonly unlisted: readonly string[];
}

const section = (heading: string, label: string, introduction: string | null, ...sets: string[]): OptionSection => ({
  heading,
  label,
  introduction,
  sets,
});
const subsection = (...parts: Parameters<typeof section>): OptionSection => ({
  ...section(...parts),
  isSubsection: true,
});

export const optionLayout: OptionLayout = {
  sections: [
    section(
      'Client',
      'client',
      'These are the options of [`createClient`](client.md#createclient).',
      'client/ClientOptions',
    ),
    subsection(
      '`consume`',
      'consume',
      "[`consume`](client.md#sendonceconsume) takes the [consumer's options](#consumer), except `transport` and `transactions`, and those below. [Some cannot be combined](client.md#delivery-options).",
      'client/ConsumeOptions',
    ),
    subsection(
      '`ensureTopics`',
      'ensureTopics',
      '[`ensureTopics`](client.md#sendonceensuretopics) takes these options for each topic.',
      'client/TopicOptions',
    ),
    subsection(
      '`publish` and `cancel`',
      'publish',
      'These are the options of [`publish`](client.md#sendoncepublish). [`cancel`](client.md#sendoncecancel) takes only `transaction`.',
      'client/PublishOptions',
    ),
    subsection('`idle`', 'idle', 'These are the options of [`idle`](client.md#sendonceidle).', 'client/IdleOptions'),
    subsection(
      '`close`',
      'close',
      "These are the options of the client's [`close`](client.md#sendonceclose).",
      'client/ClientCloseOptions',
    ),
    subsection('`call`', 'call', 'These are the options of [`call`](client.md#contextcall).', 'client/CallOptions'),
    subsection('`fetchJson`', 'fetchJson', null, 'client/FetchJsonInit'),
    subsection(
      '`defineTopic`',
      'defineTopic',
      'These are the options of [`defineTopic`](client.md#definetopic). See docs/reference/typed-values.md.',
      'client/DefineTopicOptions',
    ),
    subsection(
      '`event`',
      'event',
      "These are the options of `event(type, fields, options)`, with which a topic's definition creates an event.",
      'client/EventOptions',
    ),
    section(
      'Producer',
      'producer',
      'These are the options of [`createProducer`](client.md#createproducer). There is no `retries`, because a batch is retried until `deliveryTimeoutMs`. Only a [transactional producer](transactions.md) needs `transactionalId`.',
      'producer-core/ProducerOptions',
      'producer-core/TransactionalProducerOptions',
    ),
    subsection(
      'Creating a producer',
      'createProducer',
      'These options are the second argument of `createProducer`.',
      'producer-core/CreateProducerOptions',
    ),
    subsection(
      '`send`',
      'send',
      'These are the options of [`send`](client.md#producersend) and [`sendBatch`](client.md#producersendbatch).',
      'producer-core/SendOptions',
    ),
    subsection(
      'Closing a producer',
      'producer.close',
      "These are the options of the producer's [`close`](client.md#producerclose).",
      'producer-core/CloseOptions',
    ),
    subsection(
      'Producer pool',
      'producer pool',
      'These are the options of [`createProducerPool`](client.md#createproducerpool).',
      'producer-core/ProducerPoolOptions',
    ),
    subsection(
      'Kafka transaction',
      'transaction',
      'These are the options of one [Kafka transaction](transactions.md).',
      'producer-core/TransactionOptions',
    ),
    subsection(
      'Transaction pool',
      'transaction pool',
      'These are the options of `createTransactionPool`.',
      'producer-core/TransactionPoolOptions',
    ),
    section(
      'Kafka transport',
      'transport',
      "These are the options of `createKafkaTransport`, and of the client's `kafka`.",
      'transport-kafka/KafkaTransportOptions',
    ),
    subsection(
      'SASL',
      'SASL',
      '`sasl` has the same fields as in KafkaJS, including a custom `mechanism` with an `authenticationProvider`. A field is required only by the mechanisms that use it.',
      'transport-kafka/SaslOptions',
    ),
    section(
      'Consumer',
      'consumer',
      'These are the options of `createConsumer`. It needs no `enable.auto.commit` or `max.poll.interval.ms`.',
      'consumer/ConsumerOptions',
    ),
    subsection(
      'Closing a consumer',
      'consumer.close',
      "These are the options of the consumer's [`close`](client.md#consumerclose).",
      'consumer/CloseOptions',
    ),
    subsection(
      '`messagesOf`',
      'messagesOf',
      "`messagesOf` takes the consumer's options, except the handlers, `maxBatchMessages`, `concurrency`, `holdKeys`, `dedup`, `messagesPerTransaction`, `transactions` and `onFailure`. It also takes those below.",
      'consumer/MessagesOfOptions',
    ),
    section(
      'Failure policies',
      'policy',
      'These are the options of `retryThenDeadLetter` and `retryTopicsThenDeadLetter`. Only the second takes `delays`, in place of `attempts` and the backoff.',
      'consumer/RetryThenDeadLetterOptions',
      'consumer/RetryTopicsThenDeadLetterOptions',
      'consumer/RetryThenParkOptions',
      'consumer/DelayThenParkOptions',
      'consumer/RedactOptions',
    ),
    subsection(
      '`replayDeadLetters`',
      'replay',
      'These options replay dead letters from code, as [the command](cli.md#dead-letters) does.',
      'consumer/ReplayDeadLettersOptions',
      'consumer/ReturnParkedOptions',
    ),
    section(
      'Deduplicator',
      'deduplicator',
      'These are the options of `createDeduplicator`, and of `dedup` in `consume`.',
      'consumer-dedup/DeduplicatorOptions',
    ),
    subsection(
      'Batches and KafkaJS adapters',
      'adapters',
      '`processBatch` takes `isolate` and `at`. The other options belong to the KafkaJS adapters `eachMessage` and `eachBatch`.',
      'consumer-dedup/BatchOptions',
      'consumer-dedup/EachMessageOptions',
      'consumer-dedup/EachBatchOptions',
    ),
    section(
      'Stores',
      '',
      "A store keeps the idempotency keys. The client's option `store` takes the options of the Postgres or Redis store, except for the connection.",
    ),
    subsection(
      'Postgres store',
      'Postgres store',
      '`postgresStore` takes a `pool`, and `pgliteStore` a `db`.',
      'consumer-dedup/postgresStore',
      'consumer-dedup/pgliteStore',
      'consumer-dedup/PostgresStoreOptions',
      'consumer-dedup/PostgresPoolOptions',
    ),
    subsection(
      'Redis store',
      'Redis store',
      'These are the options of `redisStore`.',
      'consumer-dedup/RedisStoreOptions',
    ),
    subsection(
      'Memory store',
      'memory store',
      'These are the options of `memoryStore`.',
      'consumer-dedup/MemoryStoreOptions',
    ),
    section(
      'Outbox',
      'outbox',
      "These are the options of `createOutbox`, and of the client's `outbox`.",
      'outbox/OutboxOptions',
    ),
    subsection('`add`', 'add', 'These are the options of `outbox.add`.', 'outbox/AddOptions'),
    subsection(
      '`deriveIdempotencyKey`',
      'deriveIdempotencyKey',
      '`deriveIdempotencyKey(record, options)` is for a record that is sent without the outbox.',
      'outbox/deriveIdempotencyKey',
    ),
    subsection(
      'Relay',
      'relay',
      "These are the options of `outbox.startRelay`, and of the client's `relay`.",
      'outbox/RelayOptions',
    ),
    subsection(
      'Flushing a relay',
      'relay.flush',
      'These are the options of `relay.flush`.',
      'outbox/RelayFlushOptions',
    ),
    subsection('Closing a relay', 'relay.close', 'These are the options of `relay.close`.', 'outbox/RelayCloseOptions'),
    section(
      'NestJS',
      'module',
      "`SendonceModule.forRoot` takes either a `client`, or a `transport` and the [producer's options](#producer).",
      'nestjs/SendonceModuleOptions',
      'nestjs/SendonceModuleClientOptions',
    ),
    subsection(
      '`forRootAsync`',
      'forRootAsync',
      'These are the options of `SendonceModule.forRootAsync`.',
      'nestjs/SendonceModuleAsyncOptions',
    ),
    subsection(
      '`SendonceStrategy`',
      'strategy',
      "With `client`, the strategy takes the options of [`consume`](#consume), and otherwise the [consumer's](#consumer), except `topics` and the handlers. It also takes those below.",
      'nestjs/SendonceStrategyOptions',
      'nestjs/SendonceStrategyClientOptions',
    ),
    section('Telemetry', 'telemetry', 'These are the options of `createTelemetry`.', 'otel/TelemetryOptions'),
    section(
      'Test bed',
      'test bed',
      "[`createTestBed`](client.md#createtestbed) takes the [in-memory cluster's options](#in-memory-cluster), and those below.",
      'testing/TestBedOptions',
    ),
    subsection(
      "A test bed's environment",
      'test bed environment',
      'These are the options of [`bed.environment`](client.md#bedenvironment).',
      'testing/EnvironmentOptions',
    ),
    section(
      'In-memory cluster',
      'cluster',
      'These are the options of `createMemoryCluster`. A `DelayRange` is `{ minMs, maxMs }`.',
      'transport-memory/MemoryClusterOptions',
    ),
    subsection(
      'In-memory topics',
      'topic',
      "These are the options of each of the cluster's topics.",
      'transport-memory/TopicOptions',
    ),
    subsection(
      'Fault injection',
      'fault',
      'These options select the requests that a fault affects.',
      'transport-memory/FaultMatch',
    ),
    subsection(
      'Random faults',
      'rates',
      'These are the options of `cluster.faults.rates`.',
      'transport-memory/FaultRates',
    ),
    subsection(
      '`cluster.transport`',
      'cluster.transport',
      'These are the options of an in-memory transport.',
      'transport-memory/MemoryTransportOptions',
    ),
    subsection(
      '`cluster.listen`',
      'cluster.listen',
      'These options serve the cluster over TCP.',
      'transport-memory/ListenOptions',
    ),
    subsection(
      '`cluster.records`',
      'cluster.records',
      'These options select the records that a test reads.',
      'transport-memory/RecordsOptions',
    ),
    subsection(
      '`cluster.consumer`',
      'cluster.consumer',
      "These are the options of the cluster's own consumer.",
      'transport-memory/ConsumerOptions',
    ),
    subsection(
      '`cluster.untilConsumed`',
      'cluster.untilConsumed',
      'These options control the wait for a group to catch up.',
      'transport-memory/UntilConsumedOptions',
    ),
  ],
  unlisted: [
    'kafka-protocol/DecodeOptions',
    'kafka-protocol/FieldOptions',
    'kafka-protocol/MetadataOptions',
    'kafka-protocol/ProtocolRequestOptions',
    'kafka-protocol/RetryPolicyOptions',
    'kafka-protocol/StartAttemptsOptions',
    'otel/TelemetryInstrumentationConfig',
    'producer-core/ConformanceTopicOptions',
    'producer-core/RunOptions',
    'producer-core/SimulatedRuntimeOptions',
    'transport-kafka/KafkajsCodecsOptions',
    'transport-memory/DevBrokerOptions',
  ],
};
