import type { ConsumerRunConfig, EachMessagePayload, Producer, RetryOptions } from 'kafkajs-original';
import { onTestFinished } from 'vitest';
import { eventually } from './cluster.testkit.ts';
import { eventsOf, libraries } from './consumers.testkit.ts';

interface Scenario extends Pick<ConsumerRunConfig, 'autoCommit'> {
  readonly brokers: readonly string[];
  /** The group's ID and transactional ID. The topics `NAME-in` and `NAME-out` must exist. */
  readonly name: string;
  /** Keeps commits from being confirmed, and returns the function that ends this. */
  readonly disturb: () => () => void;
  /** Runs after the unconfirmed commit, and returns the producer for later messages. */
  readonly afterFailure?: (failed: Producer) => Promise<Producer>;
  /** Runs when the first input is delivered again, before its transaction begins. */
  readonly beforeRepeat?: () => Promise<unknown>;
  /** Whether the handler disconnects its producer while commits still fail. */
  readonly disconnects?: boolean;
  readonly retry?: RetryOptions;
  readonly fromBeginning?: boolean;
}

/**
 * Copies the inputs `a` and `b`, each in a transaction with its offset. The first commit is not confirmed, and its handler throws an error of
 * its own. Returns the inputs that were delivered, the committed outputs, and the code of each failure.
 */
export async function copyWithUnknownCommit(scenario: Scenario) {
  const { name, autoCommit = false, fromBeginning = true, retry = { retries: 5, initialRetryTime: 5 } } = scenario;
  const { Kafka, logLevel } = libraries.alias;
  const client = { brokers: [...scenario.brokers], connectionTimeout: 30_000, logLevel: logLevel.NOTHING };
  const kafka = new Kafka(client);
  const impatient = new Kafka({ ...client, requestTimeout: 2_000, retry: { retries: 1, initialRetryTime: 5 } });
  const sender = kafka.producer();
  // The transaction's timeout is longer than the test's, so the consumer cannot rely on it.
  const producer = impatient.producer({ transactionalId: name, transactionTimeout: 600_000 });
  const consumer = kafka.consumer({ groupId: name, maxWaitTimeInMs: 20, retry });
  const reader = kafka.consumer({ groupId: `${name}-reader`, maxWaitTimeInMs: 20 });
  for (const each of [sender, producer, consumer, reader]) {
    onTestFinished(() => each.disconnect());
    await each.connect();
  }
  // A new broker needs longer for its first transaction than this producer waits.
  const warmUp = async (): Promise<boolean> => {
    const transaction = await producer.transaction();
    await transaction.send({ topic: `${name}-out`, messages: [{ value: 'aborted' }] }).finally(transaction.abort);
    return true;
  };
  await eventually(warmUp).toBe(true);

  const [delivered, outputs, failures]: [string[], string[], unknown[]] = [[], [], []];
  let current = producer;
  async function eachMessage({ topic, partition, message: { offset, value } }: EachMessagePayload): Promise<void> {
    delivered.push(String(value));
    if (delivered.join() === 'a,a') await scenario.beforeRepeat?.();
    const transaction = await current.transaction();
    await transaction.send({ topic: `${name}-out`, messages: [{ value }] });
    const partitions = [{ partition, offset: String(Number(offset) + 1) }];
    await transaction.sendOffsets({ consumerGroupId: name, topics: [{ topic, partitions }] });
    const calm = failures.length === 0 ? scenario.disturb() : null;
    await transaction.commit().catch(async (error) => {
      if (scenario.disconnects) await current.disconnect();
      calm?.();
      failures.push(codesIn(error).find((code) => code === 'COMMIT_UNKNOWN') ?? error);
      current = (await scenario.afterFailure?.(current)) ?? current;
      throw new Error('Cannot copy');
    });
  }
  const joins = eventsOf(consumer, 'GROUP_JOIN');
  await consumer.subscribe({ topics: [`${name}-in`], fromBeginning });
  await consumer.run({ autoCommit, eachMessage });
  await eventually(() => joins.length).toBeGreaterThan(0);
  await reader.subscribe({ topics: [`${name}-out`], fromBeginning: true });
  await reader.run({ eachMessage: async ({ message }) => void outputs.push(String(message.value)) });
  await sender.send({ topic: `${name}-in`, messages: [{ value: 'a' }, { value: 'b' }] });
  await eventually(() => outputs).toContain('b');
  return { delivered, outputs, failures };
}

function codesIn(error: { code?: unknown; cause?: object } | undefined): unknown[] {
  return error === undefined ? [] : [error.code, ...codesIn(error.cause)];
}

export const copiedOnce = { delivered: ['a', 'b'], outputs: ['a', 'b'], failures: ['COMMIT_UNKNOWN'] };
