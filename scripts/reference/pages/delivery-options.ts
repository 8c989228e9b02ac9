import { table } from '../markdown.ts';

/** An option, what it is combined with, and the result. `delivery-options.ci.test.ts` of the client tries the pairs that are refused. */
const combinations: readonly (readonly [string, string, string])[] = [
  ['`handleBatch`', '`concurrency`, `messagesPerTransaction`, `holdKeys`', 'Refused'],
  ['`concurrency`', '`handleBatch`, `messagesPerTransaction`', 'Refused'],
  ['`messagesPerTransaction`', '`handleBatch`, `concurrency`, `holdKeys`', 'Refused'],
  ['', 'Idempotency keys that are not in Postgres', 'Refused'],
  ['', 'A handler that uses `call`', 'No effect, with a warning'],
  ['`holdKeys`', '`handleBatch`, `messagesPerTransaction`, `attempts`, `retryDelaysMs`', 'Refused'],
  ['', 'An `onFailure` policy with retry topics', 'Refused. Other policies keep their own limit of attempts.'],
  ['`attempts`', '`holdKeys`, `retryDelaysMs`, `onFailure`', 'Refused'],
  ['', 'No `deadLetterTopic`', 'Refused'],
  ['`retryDelaysMs`', '`holdKeys`, `attempts`, `onFailure`', 'Refused'],
  ['', 'No `deadLetterTopic`', 'Refused'],
  ['`deadLetterTopic`', '`onFailure`', 'Refused'],
  ['', '`readOnlyKafka`', 'Refused'],
  ['', 'The same topic in `topics`', 'Refused'],
  ['`onGiveUp`', '`handleBatch`, `onFailure`, `messagesPerTransaction`', 'Refused'],
  ['', 'No `deadLetterTopic`, or no deduplication', 'Refused'],
  ['`redact`', '`onFailure`', 'Refused'],
  ['`onFailure`', '`attempts`, `retryDelaysMs`, `deadLetterTopic`, `redact`', 'Refused'],
  ['`handle`', '`handleBatch`', 'Refused'],
  ['`maxBatchMessages`', '`handle`', 'No effect'],
  ['`unknownTypes`', 'No topic from `defineTopic`', 'Refused'],
  ['`decode`', 'Only topics from `defineTopic` in `topics`', 'Refused'],
  [
    "`tombstones: 'handle'`",
    '`dedup.key` in `defineTopic`',
    'Refused. For one in `consume`, see docs/reference/deduplication.md#tombstones.',
  ],
  ['`dedup`', 'No store', 'Refused in `consume`, except for `dedup: false`; no effect in `defineTopic`'],
  ['`dedup.commitOffsets: true`', 'Idempotency keys in Redis', 'Refused'],
  ['`dedup.isolate`', '`consume`', 'Refused'],
  ['`dedup.waitMs`', "`dedup.onInProgress: 'report'`", 'Refused'],
  ['`dedup.keepResult`', '`consume`', "No effect on the consumer, which does not use a duplicate's result"],
  ['`sessionTimeoutMs`', "`groupProtocol: 'consumer'`", 'No effect on the broker, which has its own session timeout'],
  [
    '`serverAssignor`',
    'The classic protocol, which `sessionTimeoutMs` and `groupInstanceId` select by default',
    'No effect',
  ],
  ['`redis`', '`postgres`', 'Refused'],
  ["Postgres's `store` options", '`redis`', 'Refused'],
  ['`autosave`, `maxTransactionMs`', 'No `postgres`', 'Refused in `createClient`'],
  ['', 'Idempotency keys in Redis', 'No effect on handlers'],
  ['`rerunHandlers`', '`redis`, or no `postgres`', 'Refused'],
  ['', '`dedup: false` or `dedup.store`', 'No effect on that consumer'],
  ['`call`', '`handleBatch`', 'Each call fails with `CALL_MISUSED`'],
  ['`delayMs`, `at`, `cancel`', 'No `postgres`', 'Refused at each use'],
];

/** The section of the client's page on options that cannot be combined. */
export const deliveryOptions: readonly string[] = [
  '## Delivery options',
  'These combinations are refused with the code `CONFIG`, or leave the option without effect. `concurrency: 1` and `messagesPerTransaction: 1` conflict with nothing.',
  'Idempotency keys are in Redis if the client has `redis`, or if `dedup.store` says so.',
  table(['Option', 'With', 'Result'], combinations),
];
