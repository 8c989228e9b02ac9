/**
 * Every passage of the manual that a nightly test runs or relies on. Those tests read the manual only through this file, and
 * `scripts/docs/passages.test.ts` looks each passage up in `npm test`. So a reworded or moved passage fails within seconds.
 *
 * Each entry returns its passage, or throws. A listing names the parts that its test replaces or expects.
 */
import { blockAt, blocksOf, blockWith, callsOf, missing, type Place, pageWith, quote, textOf } from './reading.ts';

const changing = 'docs/reference/changing.md';
const gettingStarted = 'docs/guide/getting-started.md';
const installation = 'docs/reference/installation.md';
const losingACluster = 'docs/reference/losing-a-cluster.md';
const otherTopics = 'docs/reference/other-topics.md';
const permissions = 'docs/reference/permissions.md';
const producerRunbook = 'docs/reference/producer-runbook.md';
const runbook = 'docs/reference/runbook.md';
const serverUpgrades = 'docs/reference/server-upgrades.md';
const transports = 'docs/reference/transports.md';
const remainingLosses: Place = [losingACluster, 'What can still be lost or repeated'];

/** Returns a section's first block of shell or SQL. */
const scriptOf = (place: Place, ...parts: readonly string[]): string => blockAt(place, 'sh|sql', 0, ...parts);

/** Sentences whose truth a test shows. */
export const claims = {
  noResendAfterTimeouts: () => quote([producerRunbook, 'Records failed'], 'Do not resend events from the [outbox]'),
  republishingRepeats: () =>
    quote(
      [runbook, 'Events were missed'],
      'again with their original idempotency keys. Groups that no longer store those keys handle them twice.',
    ),
  retentionAboveLag: () => quote([runbook, 'Postgres is under pressure'], "Stay above every group's lag"),
  newNamespacesForBoth: () =>
    quote([runbook, 'Two groups share a namespace'], 'give both new values of `dedup.namespace`'),
  rewindForSkippedEvents: () => quote([runbook, 'Dead letters'], /Skipped events.*#rewind-a-group/),

  stopBeforeRestore: () =>
    quote(
      [losingACluster, 'A loss within one cluster'],
      /Stop the consumers before a restored broker starts\..*newer than the backup, also \[rewind/s,
    ),
  rewindWithoutLeaderEpoch: () => quote(remainingLosses, /no leader epoch.*#rewind-a-group/),
  rewindForLostDeadLetter: () => quote(remainingLosses, /dead letter was lost .*#rewind-a-group/),
  compactedEventNotResent: () =>
    quote(remainingLosses, /compacted topic, and its record key has a later event .* not resent.* exits with 0/),
  oldEventBecomesFailedRow: () =>
    quote(
      remainingLosses,
      /message\.timestamp\.before\.max\.ms.*failed row.*exits with 0.*Raise that setting, and retry/,
    ),
  lagAfterStopping: () => quote([losingACluster], 'If `sendonce status` then shows lag'),

  outcomesOfLostReply: () =>
    quote(
      ['docs/internals/test-suites.md', 'Tested clients'],
      [
        '| kafkajs 2.2.4 | stored twice |',
        '| kafkajs 2.2.4, `idempotent: true` | stored once |',
        '| @platformatic/kafka 2.12.1 | stored twice |',
        '| kafka-ts 1.5.0 | stored once |',
        '| Java 4.4.0, console tools | stored once |',
        '| librdkafka 2.16.0, by confluent-kafka for Python | stored twice |',
        '| franz-go 1.22.6 | stored once |',
      ].join('\n'),
    ),
};

/** Commands, code and settings that a test runs. */
export const listings = {
  skipFailingEvent: () => scriptOf([runbook, 'Skip a failing event']),
  unsettledCalls(): string[] {
    const place: Place = [runbook, 'Unsettled calls'];
    ['calls list', '--result', 'CALL_KEY --forget', '--name analytics'].map((part, at) =>
      blockAt(place, 'sh', at, part),
    );
    return blocksOf(place, 'sh');
  },
  rewindGroup: () => scriptOf([runbook, 'Rewind a group'], 'billing'),
  handleEventsAgain: () => scriptOf([runbook, 'Handle events again'], 'billing'),
  undoHandledEvents: () => blockAt([runbook, 'Handle events again'], 'sh|sql', 1),
  rebuildReadModel: () => scriptOf([runbook, 'Rebuild a read model'], 'totals', '--since earliest'),
  emptyReadModel: () => quote([runbook, 'Rebuild a read model'], /`(TRUNCATE \w+)`/),
  correctPublishedEvents: () => blockAt([runbook, 'Correct published events'], 'ts', 0),
  endLease: () => quote([runbook, 'No relay takes over'], /clock steps back.*\n(UPDATE .+);/s),

  splitGroupByTopic: () => quote([changing, 'Split a group by topic'], /`(npx .+)`/),
  addTopic: () => scriptOf([changing, 'Add a topic']),
  lowerRetention: () => scriptOf([changing, 'Lower the retention']),
  copyToStaging: () => scriptOf([changing, 'Copy the database to staging'], 'adopt --copy'),
  movePostgres: () => scriptOf([changing, 'Move to another Postgres server'], 'pg_dump', 'adopt --moved'),
  removeSendonce: () => scriptOf([changing, 'Remove sendonce']),

  logicalCutOver(): string[] {
    const place: Place = [serverUpgrades, 'Postgres by logical replication'];
    blockAt(place, 'sh|sql', 0, 'ALL TABLES');
    blockAt(place, 'sh|sql', 3, 'WHERE');
    return blocksOf(place, 'sh|sql');
  },
  adoptAfterCutOver: () => quote([serverUpgrades], /`(npx sendonce adopt [^`]*)`/),
  refreshSubscription: () => blockWith([serverUpgrades], 'sql', /^TRUNCATE[^;]*;.*REFRESH/s),
  copyRedisKeys: () => blockAt([serverUpgrades, 'Redis by copying keys'], 'ts', 0),

  mirrorSettings(): Record<string, string> {
    const setting = /^([\w.>-]+)=(.+)$/gm;
    const lines = Array.from(textOf([losingACluster]).matchAll(setting), (line) => line.slice(1));
    return lines.length > 0 ? Object.fromEntries(lines) : missing([losingACluster], "MirrorMaker's settings");
  },
  unplannedFailover: () => callsOf([losingACluster, 'An unplanned failover'], 'npx sendonce', 2),
  deadLettersOfUnknownState: () => callsOf([losingACluster, 'Dead letters of unknown state'], 'npx sendonce', 2),
  plannedMove: () => callsOf([losingACluster, 'A planned move'], 'kafka-consumer-groups.sh'),

  kafkaPermissions: () => quote([permissions], /^## Kafka\n(.*?)^## /ms),
  kafkaAcls: () => blockWith([permissions], 'sh', 'kafka-acls.sh', 'admin.properties', 'User:billing', 'User:ops'),
  appGrants: () => blockWith([permissions], 'sql', 'TO app'),
  opsGrants: () => blockWith([permissions], 'sql', 'TO ops'),
  privilegesToAdd: () => quote([permissions], /((?:[A-Z]+(?:, | and ))*[A-Z]+) on `sendonce_outbox`/),
  privilegesToDelay: () => quote([permissions], /((?:[A-Z]+(?:, | and ))*[A-Z]+) on `sendonce_outbox_v4_delayed`/),
  appRedisRules: () => quote([permissions], /^ACL (SETUSER app .*)$/m),
  opsRedisRules: () => quote([permissions], /^ACL (SETUSER ops .*)$/m),
  eraseCustomer: () => blockWith([permissions], 'sql', 'DELETE FROM', 'customer-7', 'order-42'),

  supportedSubpaths: () => textOf([installation, 'Supported subpaths']),
  closeOnSignal: () => blockAt([installation, 'Restarts in watch mode'], 'ts', 0, 'SIGUSR2'),
  relayImageCommand: () => quote(['docs/reference/serverless.md'], /^CMD (.+)$/m),
  gettingStartedPage: () =>
    pageWith(gettingStarted, '// shop.ts', '// billing.ts', /replace `.+?` with `.+?`, and save/),
  nestPage: () => pageWith('docs/reference/nestjs.md', '// app-module.ts', '// app.ts', '// main.ts'),
  testSetUpsPage: () =>
    pageWith(
      'docs/reference/test-set-ups.md',
      ...['jest-bed.js', 'jest-hooks.js', 'app.test.ts', 'setup.ts'].map((name) => `// ${name}`),
      'npx vitest run --globals',
      'NODE_OPTIONS=--experimental-vm-modules npx jest',
      ', postgres: PGlite',
    ),
  firstOutput: () => quote([gettingStarted], /```text\n(.+)\n/),
  composeFile: () =>
    blockWith([installation, 'Kafka in Docker'], 'ya?ml', 'HOST://127.0.0.1:9092', 'REPLICATION_FACTOR', 'MIN_ISR'),
  oauthConfig: () => blockWith(['docs/reference/connecting.md'], 'ts', /^\/\/ sendonce.config.mts/),
  severalDatabases: () => blockAt(['docs/reference/scaling.md', 'Several databases'], 'ts', 0),

  controlCommands: () => callsOf([transports], 'curl').map((args) => `curl ${args.join(' ')}`),
  kafkajsTest: () => blockWith([transports], 'ts', /^import assert/, "from 'kafkajs'", "from 'vitest'", "'sendonce/"),
  mysqlSchema: () => blockAt([transports], 'sql', 0, 'CREATE TABLE'),
  mysqlStore: () =>
    blockWith(
      [transports],
      'ts',
      /^\/\/ mysql-store.ts/,
      'XA START ?',
      'XA END ?',
      'XA ROLLBACK ?',
      'XA COMMIT ? ONE PHASE',
    ),
  mysqlConformance: () => blockWith([transports], 'ts', 'handlerStatements'),

  bundleWithoutPackages: () => quote([installation], /^esbuild app\.ts.*/m),
  bundleWhole: () => quote([installation], /^esbuild whole\.ts.*/m),
  bundleForBrowser: () => quote([installation], /^esbuild page\.ts.*/m),
  firstExample: () => blockAt(['README.md'], 'ts', 0, 'createClient'),
  clientExample: () => blockAt(['packages/client/README.md'], 'ts', 0, 'order-1'),
  producerExample: () => blockAt(['packages/producer-core/README.md'], 'ts', 0, 'sent twice, stored once'),
  kafkaTransportExample: () =>
    blockAt(['packages/transport-kafka/README.md'], 'ts', 0, 'localhost:9092', 'stored once'),
};

/** A recipe for other producers' topics has at most ten lines. */
const recipe = (heading: string) => (): string => blockAt([otherTopics, heading], 'ts', 0, /^(.*\n){1,10}$/);

export const recipes = {
  avro: recipe('Avro'),
  avroDefaults: recipe("Avro's new defaults"),
  avroLong: recipe("Avro's long"),
  protobuf: recipe('Protobuf'),
  karapace: recipe('Protobuf on Karapace'),
  cloudEvents: recipe('CloudEvents'),
  structuredCloudEvents: recipe('Structured CloudEvents'),
  spring: recipe('Spring'),
  kafkaStreams: recipe('Kafka Streams'),
  debeziumOutbox: recipe("Debezium's outbox router"),
  debeziumChanges: recipe("Debezium's changes"),
  librdkafkaPartitioner: recipe("librdkafka's partitioner"),
};

/** The changes to a running service, by the headings of their sections. Each has a test. */
export const changes = [
  'Cut over by time',
  'Add a handler',
  'Change a call',
  'Rename a group',
  'Split a group by topic',
  'Split a group by job',
  'Merge two groups',
  'Add a topic',
  'Remove a topic',
  'Add partitions',
  'Move to a new topic',
  'Add a field',
  'Tighten a schema',
  'Change the format',
  'Change the idempotency key',
  'Lower the retention',
  'Switch between Redis and Postgres',
  'Copy the database to staging',
  'Move to another Postgres server',
  'Remove sendonce',
] as const;

/** Returns the headings of the page's sections that have numbered steps. */
export function changesWithSteps(): string[] {
  const sections = textOf([changing]).split(/^##+ /m);
  return sections.filter((each) => /^1\. /m.test(each)).map((each) => each.split('\n')[0]!);
}
