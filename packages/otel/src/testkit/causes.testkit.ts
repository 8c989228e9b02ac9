import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import {
  createProducer,
  createProducerPool,
  type Producer,
  type ProducerOptions,
  type ProducerRecord,
} from '@sendonce/producer-core';
import { createSimulatedRuntime, type SimulatedRuntime } from '@sendonce/producer-core/testing';
import type { Transport } from '@sendonce/producer-core/transport';
import { createMemoryCluster, type MemoryCluster, type MemoryClusterOptions } from '@sendonce/transport-memory';
import type { Telemetry } from '../telemetry.ts';
import { consumerCauses, consumersAreWell } from './consumer-causes.testkit.ts';
import { transactionCauses, transactionsAreWell } from './transaction-causes.testkit.ts';

type Hooks = Pick<Telemetry, 'producerHooks' | 'consumerHooks' | 'dedupHooks'>;

/** The cluster and producer into which a cause injects its fault. */
interface Fixture {
  readonly runtime: SimulatedRuntime;
  readonly cluster: MemoryCluster;
  readonly producer: Producer;
  readonly send: (more?: Partial<ProducerRecord>) => Promise<unknown>;
  readonly wait: (ms: number) => Promise<void>;
}

interface Setting {
  readonly cluster?: MemoryClusterOptions;
  readonly producer?: Partial<ProducerOptions>;
  /** Replaces the cluster's transport. */
  readonly transport?: (transport: Transport) => Transport;
}

/** Makes one thing go wrong, and lets the producer or the deduplicator meet it. */
export type Cause = (hooks: Hooks) => Promise<void>;

const topic = 'payments';
const payment: ProducerRecord = { topic, value: '20.00 EUR' };
const logger = { info: () => {}, warn: () => {} };
const dayMs = 86_400_000;
const always = { times: Number.POSITIVE_INFINITY };

/** Runs `play` with a new producer and cluster on virtual time, and then closes the producer. */
function withFixture(setting: Setting, play: (fixture: Fixture) => Promise<unknown>): Cause {
  return async ({ producerHooks }) => {
    const runtime = createSimulatedRuntime({ seed: 5 });
    // Older brokers respond with every error of newer ones, and with UNKNOWN_PRODUCER_ID besides.
    const cluster = createMemoryCluster({
      runtime,
      brokers: 3,
      profile: 'tutorial',
      topics: { [topic]: {} },
      ...setting.cluster,
    });
    const wait = (ms: number): Promise<void> => new Promise((resolve) => void runtime.schedule(ms, resolve));
    const transport = cluster.transport();
    await runtime.runUntilSettled(
      (async () => {
        const producer = await createProducer({
          transport: setting.transport?.(transport) ?? transport,
          runtime,
          clientId: 'payments-api',
          requestTimeoutMs: 1_000,
          deliveryTimeoutMs: 5_000,
          maxBlockMs: 1_000,
          logger,
          hooks: producerHooks,
          ...setting.producer,
        });
        const send = (more: Partial<ProducerRecord> = {}): Promise<unknown> =>
          producer.send({ ...payment, ...more }).catch(() => undefined);
        await play({ runtime, cluster, producer, send, wait });
        await producer.close();
      })(),
    );
  };
}

/** Stores one record first, so that the fault hits a partition on which the producer already has state. */
const afterOne =
  (play: (fixture: Fixture) => Promise<unknown>) =>
  async (fixture: Fixture): Promise<void> => {
    await fixture.send();
    await play(fixture);
  };

const responded = (errorCode: number, when: 'before' | 'after' = 'before'): Cause =>
  withFixture({}, async ({ cluster, send }) => {
    cluster.faults.injectError(errorCode, {}, { when });
    await send();
  });

const deduplicating =
  (options: { leaseMs?: number }, play: (dedup: ReturnType<typeof ledger>) => Promise<unknown>): Cause =>
  async ({ dedupHooks }) => {
    const dedup = ledger(dedupHooks, options);
    await play(dedup);
    await dedup.close();
  };

function ledger(
  hooks: Hooks['dedupHooks'],
  options: { leaseMs?: number; retentionMs?: number } = {},
  store = memoryStore(),
) {
  return createDeduplicator({ store, namespace: 'ledger', hooks, ...options });
}

const message = (key: string, value = '20.00 EUR') => ({
  topic,
  partition: 0,
  offset: '7',
  value,
  headers: { 'idempotency-key': key },
});

/** The causes, keyed by their names in the tables of evidence of the runbook and of docs/reference/protocol.md. */
export const causes: Readonly<Record<string, Cause>> = {
  'Leader change': withFixture(
    {},
    afterOne(async ({ cluster, send }) => {
      cluster.partition(topic, 0).moveLeader();
      await send();
    }),
  ),
  'Broker crash': withFixture(
    { cluster: { electionDelayMs: 500, latencyMs: 5 } },
    afterOne(async ({ cluster, send, wait }) => {
      const sent = send();
      await wait(1);
      cluster.broker(cluster.partition(topic, 0).leader).kill();
      await sent;
    }),
  ),
  'Produce quota': withFixture(
    {
      transport: (transport) => {
        const produce = transport.produce.bind(transport);
        transport.produce = async (...args) =>
          (await produce(...args)).map((each) => ({ ...each, throttleTimeMs: 100 }));
        return transport;
      },
    },
    ({ send }) => send(),
  ),
  'Brokers unreachable': withFixture(
    { producer: { deliveryTimeoutMs: 3_000 } },
    afterOne(async ({ cluster, send, wait }) => {
      for (const id of [1, 2, 3]) cluster.broker(id).kill();
      await wait(10);
      await send();
    }),
  ),
  'Lost responses': withFixture({}, async ({ cluster, send }) => {
    cluster.faults.loseReply();
    await send();
  }),
  'Too few in-sync replicas': withFixture(
    { cluster: { topics: { [topic]: { minInsyncReplicas: 2 } } } },
    afterOne(async ({ cluster, send, wait }) => {
      const { leader } = cluster.partition(topic, 0);
      for (const id of [1, 2, 3]) if (id !== leader) cluster.broker(id).kill();
      const sent = send();
      await wait(500);
      for (const id of [1, 2, 3]) if (id !== leader) cluster.broker(id).restart();
      await sent;
    }),
  ),
  'Replicas lag after the append': responded(20, 'after'),
  'Retry of an earlier batch': withFixture(
    { producer: { batchSize: 512 } },
    afterOne(async ({ cluster, send }) => {
      cluster.faults.loseRequest();
      await Promise.all([0, 1, 2].map(() => send({ value: 'x'.repeat(400) })));
    }),
  ),
  'Oversized batches': withFixture({ cluster: { topics: { [topic]: { maxMessageBytes: 1_000 } } } }, ({ send }) =>
    Promise.all([0, 1, 2, 3].map(() => send({ value: 'x'.repeat(400) }))),
  ),

  'Delivery timeout': withFixture({}, async ({ cluster, send }) => {
    cluster.faults.loseRequest(always);
    await send();
  }),
  'In flight behind a failed batch': withFixture(
    { producer: { deliveryTimeoutMs: 3_000 } },
    afterOne(async ({ cluster, send, wait }) => {
      cluster.faults.loseRequest({ times: 2 });
      cluster.faults.resetConnection({ baseSequence: 1, ...always });
      const first = send();
      await wait(900);
      await Promise.all([first, send()]);
    }),
  ),
  'Metadata unavailable': withFixture({ producer: { maxBlockMs: 3_000 } }, async ({ cluster, send }) => {
    cluster.faults.resetConnection({ api: 'metadata', ...always });
    await send();
  }),
  'Pool without a producer': async ({ producerHooks: hooks }) => {
    await using pool = createProducerPool({ hooks, create: () => Promise.reject(new Error('no credentials')) });
    await pool.send(payment).catch(() => undefined);
  },
  'Missing topic': withFixture({ producer: { maxBlockMs: 30_000 } }, ({ send }) => send({ topic: 'paymens' })),
  'Missing topic ACL': responded(29),
  'Invalid record': responded(87),
  'Oversized record': withFixture({ producer: { maxRequestSize: 1_000 } }, ({ send }) =>
    send({ value: 'x'.repeat(2_000) }),
  ),
  'Buffer exhausted': withFixture(
    { producer: { bufferMemory: 4_096, maxRequestSize: 4_096, batchSize: 4_096 } },
    afterOne(async ({ cluster, send }) => {
      cluster.faults.loseRequest(always);
      await Promise.all([send({ value: 'x'.repeat(3_900) }), send({ value: 'x'.repeat(3_900) })]);
    }),
  ),
  'Closed with pending records': withFixture({}, async ({ cluster, producer, send, wait }) => {
    cluster.faults.loseRequest(always);
    const sent = send();
    await wait(10);
    await producer.close({ timeoutMs: 100 });
    await sent;
  }),
  'Unhandled failures': withFixture({}, async ({ cluster, producer, wait }) => {
    cluster.faults.injectError(87);
    producer.enqueue(payment);
    await wait(100);
  }),

  'Sequence gap after a timeout': withFixture(
    { producer: { deliveryTimeoutMs: 1_500 } },
    afterOne(async ({ cluster, send, wait }) => {
      cluster.faults.loseRequest({ times: 2 });
      const first = send();
      await wait(1_200);
      await Promise.all([first, send()]);
    }),
  ),
  'Log truncated without an error': withFixture(
    { cluster: { profile: 'kafka-4', topics: { [topic]: { minInsyncReplicas: 1 } } } },
    async ({ cluster, send, wait }) => {
      const { leader } = cluster.partition(topic, 0);
      const others = [1, 2, 3].filter((id) => id !== leader);
      for (const id of others) cluster.broker(id).kill();
      await wait(100);
      for (let index = 0; index < 3; index++) await send();
      cluster.broker(leader).kill();
      cluster.broker(others[0]!).restart();
      await wait(100);
      cluster.partition(topic, 0).uncleanElection(others[0]);
      await send();
    },
  ),
  'Overtaken by a later batch': withFixture(
    { cluster: { profile: 'kafka-4', latencyMs: 5 }, producer: { batchSize: 512 } },
    afterOne(async ({ cluster, send }) => {
      cluster.faults.injectError(45, { baseSequence: 1 });
      cluster.partition(topic, 0).forgetProducers();
      await Promise.all([0, 1].map(() => send({ value: 'x'.repeat(400) })));
    }),
  ),
  'Topic recreated': withFixture(
    {},
    afterOne(async ({ cluster, send, wait }) => {
      cluster.deleteTopic(topic);
      const sent = send();
      await wait(300);
      cluster.createTopic(topic);
      await sent;
    }),
  ),
  'Unclean election': withFixture(
    { cluster: { topics: { [topic]: { minInsyncReplicas: 1 } } } },
    afterOne(async ({ cluster, send, wait }) => {
      const { leader } = cluster.partition(topic, 0);
      const others = [1, 2, 3].filter((id) => id !== leader);
      for (const id of others) cluster.broker(id).kill();
      for (let index = 0; index < 3; index++) await send();
      cluster.broker(leader).kill();
      cluster.broker(others[0]!).restart();
      await wait(100);
      cluster.partition(topic, 0).uncleanElection(others[0]);
      await send();
    }),
  ),
  'Producer state lost': withFixture(
    {},
    afterOne(async ({ cluster, send }) => {
      cluster.partition(topic, 0).forgetProducers();
      await send();
    }),
  ),
  'Producer state expired': withFixture(
    {},
    afterOne(async ({ send, wait }) => {
      await wait(2 * dayMs);
      await send();
    }),
  ),
  'Retention removed its records': withFixture(
    {},
    afterOne(async ({ cluster, send }) => {
      const partition = cluster.partition(topic, 0);
      partition.deleteRecordsBefore(partition.logEndOffset);
      partition.forgetProducers();
      await send();
    }),
  ),
  'Producer fenced': async (hooks) => {
    let epoch = 0;
    const sharedId = (transport: Transport): Transport => ({
      connect: (signal) => transport.connect(signal),
      close: () => transport.close(),
      metadata: (topics) => transport.metadata(topics),
      initProducerId: async () => ({ producerId: 7n, epoch: epoch++ }),
      produce: (brokerId, request) => transport.produce(brokerId, request),
    });
    await withFixture(
      { transport: sharedId },
      afterOne(async ({ cluster, runtime, send }) => {
        const successor = await createProducer({ transport: sharedId(cluster.transport()), runtime, logger });
        await successor.send(payment);
        await send();
        await successor.close();
      }),
    )(hooks);
  },
  'Old timestamps': withFixture({}, ({ runtime, send }) => send({ timestamp: runtime.wallClockMs() - 2 * dayMs })),

  'One producer per request': (hooks) =>
    withFixture({}, async ({ runtime, cluster, send }) => {
      await send();
      const options = { runtime, clientId: 'payments-api', logger, hooks: hooks.producerHooks };
      for (let index = 1; index < 12; index++) {
        await using producer = await createProducer({ ...options, transport: cluster.transport() });
        await producer.send(payment);
      }
    })(hooks),
  'Producer ID unavailable': withFixture({ cluster: { producerIdBlockDelayMs: 300 } }, ({ send }) => send()),

  ...transactionCauses,
  ...consumerCauses,

  'Resend or redelivery': deduplicating({}, async (dedup) => {
    await dedup.process(message('payment-17'), async () => {});
    await dedup.process(message('payment-17'), async () => {});
  }),
  'Key conflict': deduplicating({}, async (dedup) => {
    await dedup.process(message('payment-17'), async () => {});
    await dedup.process(message('payment-17', '30.00 EUR'), async () => {});
  }),
  'Blocked partition': deduplicating({}, async (dedup) => {
    const eachMessage = dedup.eachMessage(() => {
      throw new Error('no such account');
    });
    await eachMessage({ topic: 'payments', partition: 0, message: message('payment-17') }).catch(() => undefined);
  }),
  'Store lost keys': async ({ dedupHooks }) => {
    let nowMs = 0;
    const dedup = ledger(dedupHooks, { retentionMs: 1_000 }, memoryStore({ clock: () => nowMs }));
    await dedup.process(message('payment-17'), async () => {
      nowMs += 10_000;
      await dedup.process(message('payment-18'), async () => {});
    });
  },
  'Store unavailable': async ({ dedupHooks }) => {
    const store = Object.assign(memoryStore(), {
      claim: () => Promise.reject(Object.assign(new Error('gone'), { code: 'ECONNREFUSED' })),
    });
    await ledger(dedupHooks, {}, store).process(message('payment-17'), async () => {});
  },
  'Handler failure': deduplicating({}, (dedup) =>
    dedup.process(message('payment-17'), async () => {
      throw new TypeError('no such account');
    }),
  ),
  'Lease expired': async ({ dedupHooks }) => {
    let nowMs = 0;
    const store = memoryStore({ clock: () => nowMs });
    const slow = ledger(dedupHooks, { leaseMs: 100 }, store);
    const quick = ledger(dedupHooks, { leaseMs: 100 }, store);
    await slow.process(message('payment-17'), async (_message, { signal }) => {
      nowMs += 10_000;
      await quick.process(message('payment-17'), async () => {});
      if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve));
    });
  },
};

/** A run without faults. A metric that is above 0 after it is no evidence of any cause. */
export const allIsWell: Cause = async (hooks) => {
  await withFixture({}, ({ send }) => Promise.all([send(), send()]))(hooks);
  await transactionsAreWell(hooks);
  await consumersAreWell(hooks);
  await deduplicating({}, (dedup) => dedup.process(message('payment-17'), async () => {}))(hooks);
};
