import { createProducer, type Transaction, type TransactionalProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import type { Telemetry } from '../telemetry.ts';

type Hooks = Pick<Telemetry, 'producerHooks'>;

/** The cluster and producer into which a cause injects its fault. */
interface Fixture {
  readonly cluster: MemoryCluster;
  readonly producer: TransactionalProducer;
  /** Runs a transaction, however it ends. */
  readonly transact: (work: (tx: Transaction) => unknown) => Promise<void>;
  readonly wait: (ms: number) => Promise<void>;
  /** Starts another producer with the same transactional id. */
  readonly another: () => Promise<TransactionalProducer>;
}

const payment = { topic: 'payments', value: '20.00 EUR' };
const always = { times: Number.POSITIVE_INFINITY };

/** Runs `play` with a new transactional producer and cluster on virtual time, and then closes the producer. */
const withFixture =
  (play: (fixture: Fixture) => Promise<unknown>) =>
  async ({ producerHooks }: Hooks): Promise<void> => {
    const runtime = createSimulatedRuntime({ seed: 5 });
    const cluster = createMemoryCluster({ runtime, brokers: 3, topics: { payments: { minInsyncReplicas: 1 } } });
    const start = (): Promise<TransactionalProducer> =>
      createProducer({
        transport: cluster.transport(),
        runtime,
        transactionalId: 'billing-1',
        clientId: 'billing',
        requestTimeoutMs: 1_000,
        deliveryTimeoutMs: 5_000,
        maxBlockMs: 1_000,
        transactionTimeoutMs: 10_000,
        logger: { info: () => {}, warn: () => {} },
        hooks: producerHooks,
      });
    await runtime.runUntilSettled(
      (async () => {
        const producer = await start();
        await play({
          cluster,
          producer,
          transact: (work) =>
            producer.transaction(work).then(
              () => {},
              () => {},
            ),
          wait: (ms) => new Promise((resolve) => void runtime.schedule(ms, resolve)),
          another: start,
        });
        await producer.close();
      })(),
    );
  };

/** The causes, keyed by their names in the tables of evidence of the runbook and of docs/reference/protocol.md. */
export const transactionCauses = {
  'Callback threw': withFixture(({ transact }) =>
    transact(async (tx) => {
      await tx.send(payment);
      throw new TypeError('no such account');
    }),
  ),
  'Failed send': withFixture(async ({ cluster, transact }) => {
    cluster.faults.loseRequest(always);
    await transact((tx) => void tx.send(payment));
  }),
  'Transaction timeout': withFixture(({ transact, wait }) =>
    transact(async (tx) => {
      await tx.send(payment);
      await wait(20_000);
    }),
  ),
  'No commit response': withFixture(async ({ cluster, transact }) => {
    cluster.faults.loseReply({ api: 'endTxn', ...always });
    await transact((tx) => tx.send(payment));
  }),
  'Shared transactional ID': withFixture(({ another, transact }) =>
    transact(async (tx) => {
      await tx.send(payment);
      await (await another()).close();
    }),
  ),
  Rebalance: withFixture(({ transact }) =>
    transact((tx) =>
      tx.consumed({ groupId: 'ledger', memberId: 'billing-7', generationId: 3 }, [
        { topic: 'payments', partition: 0, offset: 7n },
      ]),
    ),
  ),
  'Missing group ACL': withFixture(async ({ cluster, transact }) => {
    cluster.faults.injectError(30, { api: 'txnOffsetCommit' });
    await transact((tx) =>
      tx.consumed({ groupId: 'ledger', memberId: '', generationId: -1 }, [
        { topic: 'payments', partition: 0, offset: 7n },
      ]),
    );
  }),
  'Broker requires an abort': withFixture(async ({ cluster, transact }) => {
    cluster.faults.injectError(120, { api: 'endTxn' });
    await transact((tx) => tx.send(payment));
  }),
  'Transactional ID expired': withFixture(async ({ cluster, transact }) => {
    cluster.faults.injectError(49, {});
    await transact((tx) => tx.send(payment));
  }),
  'Closed mid-transaction': withFixture(async ({ producer }) => {
    const tx = await producer.begin();
    await tx.send(payment);
    await producer.close();
  }),
  'Never committed': withFixture(async ({ producer }) => {
    await using tx = await producer.begin();
    await tx.send(payment);
  }),
  'Missing transactional ID ACL': withFixture(async ({ another, cluster }) => {
    cluster.faults.injectError(53, { api: 'initProducerId' });
    await another().catch(() => undefined);
  }),
  'Transaction aborted': withFixture(({ transact }) =>
    transact((tx) => {
      tx.send(payment);
      throw new TypeError('no such account');
    }),
  ),
  'Leader lost a batch': withFixture(({ cluster, transact, wait }) =>
    transact(async (tx) => {
      await tx.send(payment);
      const { leader } = cluster.partition('payments', 0);
      const others = [1, 2, 3].filter((id) => id !== leader);
      for (const id of others) cluster.broker(id).kill();
      await wait(100);
      for (let index = 0; index < 3; index++) await tx.send(payment);
      cluster.broker(leader).kill();
      cluster.broker(others[0]!).restart();
      await wait(100);
      cluster.partition('payments', 0).uncleanElection(others[0]);
      await tx.send(payment);
    }),
  ),
};

/** Runs two transactions that commit. */
export const transactionsAreWell = withFixture(async ({ transact }) => {
  for (let index = 0; index < 2; index++) await transact((tx) => tx.send(payment));
});
