/** A handler's commit gets no confirmation, and the handler throws an error that hides this. */
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { apiKeys, type KafkaBehindProxy, startKafkaBehindProxy } from '@sendonce/test-services';
import type { Producer } from 'kafkajs-original';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { eventually, startCluster } from './cluster.testkit.ts';
import { libraries } from './consumers.testkit.ts';
import { copiedOnce, copyWithUnknownCommit } from './unknown-commits.testkit.ts';

const reconnect = (producer: Producer): Promise<Producer> => producer.connect().then(() => producer);
const times = Number.POSITIVE_INFINITY;

describe('in memory', () => {
  /** `when` says whether the broker fails before or after it has committed. */
  async function setUp(when: 'before' | 'after') {
    const topics = { 'copy-in': {}, 'copy-out': {} };
    const { brokers, cluster, connect } = await startCluster(libraries.alias, { topics });
    const disturb = () => {
      cluster.faults.injectError(protocolErrorCodes.COORDINATOR_NOT_AVAILABLE, { api: 'endTxn', times }, { when });
      return () => cluster.faults.clear();
    };
    return { scenario: { brokers, name: 'copy', disturb }, cluster, connect };
  }

  test.each([
    ['after', {}],
    ['before', {}],
    ['after', { autoCommit: true }],
    ['before', { autoCommit: true }],
    ['after', { autoCommit: true, retry: { retries: 0, initialRetryTime: 5 } }],
  ] as const)('each input is copied once if the broker fails %s the commit, with %j', async (when, options) => {
    const { scenario } = await setUp(when);
    expect(await copyWithUnknownCommit({ ...scenario, ...options })).toEqual(copiedOnce);
  });

  test.each([
    {},
    { fromBeginning: false },
    { fromBeginning: false, autoCommit: true, retry: { retries: 0, initialRetryTime: 5 } },
  ])('an input is delivered again if its transaction was aborted, with %j', async (options) => {
    const { scenario, connect } = await setUp('before');
    // A newer producer aborts the transaction, and takes over.
    const afterFailure = async () => {
      const successor = await connect({ transactionalId: 'copy' });
      await (await successor.transaction()).abort();
      return successor;
    };
    const outcome = await copyWithUnknownCommit({ ...scenario, ...options, afterFailure });
    expect(outcome).toEqual({ ...copiedOnce, delivered: ['a', 'a', 'b'] });
  });

  test.each([
    ['before', 'replaces', ['a', 'a', 'b']],
    ['before', 'reconnects', ['a', 'a', 'b']],
    ['after', 'replaces', ['a', 'b']],
  ] as const)(
    'if the broker fails %s the commit, a handler that %s its producer goes on',
    async (when, how, delivered) => {
      const { scenario, connect } = await setUp(when);
      const afterFailure = (failed: Producer) =>
        how === 'replaces' ? connect({ transactionalId: 'copy' }) : reconnect(failed);
      const outcome = await copyWithUnknownCommit({ ...scenario, disconnects: true, afterFailure });
      expect(outcome).toEqual({ ...copiedOnce, delivered });
    },
  );

  test('a disconnected producer’s commit that arrives after the next delivery has begun is not repeated', async () => {
    const { scenario, cluster } = await setUp('before');
    const disturb = () => {
      const delay = cluster.faults.delay({ api: 'endTxn', times }, { requestMs: 8_000 });
      return () => delay.cancel();
    };
    const beforeRepeat = () => eventually(() => Number(cluster.committedOffset('copy', 'copy-in', 0))).toBe(1);
    const late = { disturb, disconnects: true, afterFailure: reconnect, beforeRepeat };
    const { outputs } = await copyWithUnknownCommit({ ...scenario, ...late });
    expect(outputs).toEqual(['a', 'b']);
  });
});

describe('on Kafka', () => {
  let servers: KafkaBehindProxy;
  beforeAll(async () => {
    servers = await startKafkaBehindProxy();
  });
  afterAll(() => servers?.stop());

  test.each([
    ['lose-reply', false, ['a', 'b']],
    ['lose-request', false, ['a', 'b']],
    ['lose-reply', true, ['a', 'b']],
    ['lose-request', true, ['a', 'a', 'b']],
  ] as const)('each input is copied once after %s (reconnecting: %s)', async (fault, disconnects, delivered) => {
    const name = `${fault}-${disconnects}`;
    for (const topic of [`${name}-in`, `${name}-out`])
      await servers.kafka.createTopic({ topic, partitions: 1, replicationFactor: 1 });
    const disturb = () => {
      servers.proxy.faults.order(fault, { apiKey: apiKeys.endTxn, times });
      return () => servers.proxy.faults.clear();
    };
    expect(
      await copyWithUnknownCommit({
        brokers: servers.bootstrap,
        name,
        disturb,
        ...(disconnects && { disconnects, afterFailure: reconnect }),
      }),
    ).toEqual({ ...copiedOnce, delivered });
  });
});
