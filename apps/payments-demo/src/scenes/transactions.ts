import { createProducer, type TransactionalProducer, TransactionError } from '@sendonce/producer-core';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import type { Scene, Stage } from './stage.ts';

const transactionalId = 'billing';
const topics = ['invoices', 'bookings'] as const;
const billedOnce = ['bookings: order 1', 'bookings: order 2', 'invoices: order 1', 'invoices: order 2'];

export const transactions: Scene = {
  title: 'A service freezes, and another takes over',
  async play(stage) {
    stage.say(
      'A billing service writes an invoice and a booking. Both must count, or neither. So it writes them in one transaction.',
    );
    stage.say(
      'The service has a transactional ID, “billing”. Kafka gives it a producer ID, and counts its starts: 0, 1, 2. This count is called the epoch. Only the instance with the highest epoch may write.',
    );
    await frozenBetween(stage);
    await frozenInside(stage);
  },
};

async function frozenBetween(stage: Stage): Promise<void> {
  const { cluster, service: old } = await startFourTimes(stage);
  await bill(old, 1);
  const { producerId, producerEpoch } = newest(cluster);
  stage.event(
    `the service is started for the fourth time: producer ID ${producerId}, epoch ${producerEpoch}. It bills order 1`,
  );
  stage.checkEqual('producer ID 88 has epoch 3 now', [producerId, producerEpoch], [88n, 3]);

  stage.say('Now it freezes, between two transactions. It seems dead, so a new instance is started.');
  const successor = await startService(stage, cluster);
  await bill(successor, 2);
  const { producerEpoch: nextEpoch } = newest(cluster);
  stage.event(`the new one has epoch ${nextEpoch}, and bills order 2`);
  stage.checkEqual('the next epoch is 4', nextEpoch, 4);

  stage.event('the old one wakes up, and wants to bill order 2 as well');
  const refusal = await bill(old, 2).catch((error: unknown) => error);
  checkRefused(stage, 'epoch 3 is refused, and nothing of it counts', refusal);
  stage.checkEqual('each order has one invoice and one booking', await committed(stage, cluster), billedOnce);
  await close(old, successor);
}

async function frozenInside(stage: Stage): Promise<void> {
  stage.say(
    'Once more from the start. This time it freezes in the middle: the invoice is written, the booking is not.',
  );
  const { cluster, service: old } = await startFourTimes(stage);
  await bill(old, 1);
  const open = await old.begin();
  await open.send({ topic: 'invoices', value: 'order 2' });
  stage.event(`epoch ${newest(cluster).producerEpoch} has written the invoice of order 2, and freezes`);

  const successor = await startService(stage, cluster);
  const ended = cluster.events.findLast((event) => event.type === 'transaction-ended');
  if (ended?.type !== 'transaction-ended') throw new Error('Nobody ended the transaction that was left open');
  stage.event(`Kafka aborts the open transaction, under epoch ${ended.producerEpoch}`);
  await bill(successor, 2);
  const { producerEpoch } = newest(cluster);
  stage.event(`the new one has epoch ${producerEpoch}, and bills order 2`);
  stage.say(
    'Why 5, and not 4? Kafka used 4 itself. It first had to shut out the old one, so that nothing could be added while it aborted the transaction.',
  );
  stage.checkEqual(
    'the abort has epoch 4, and the new one has epoch 5',
    [ended.isCommit, ended.producerEpoch, producerEpoch],
    [false, 4, 5],
  );
  const refusal = await open.commit().catch((error: unknown) => error);
  checkRefused(stage, 'the old one wakes up, wants to finish, and is refused', refusal);
  stage.checkEqual('each order has one invoice and one booking', await committed(stage, cluster), billedOnce);
  await close(old, successor);
}

/** The first start has epoch 0, so the fourth has 3. */
async function startFourTimes(stage: Stage): Promise<{ cluster: MemoryCluster; service: TransactionalProducer }> {
  const cluster = createMemoryCluster({
    runtime: stage.runtime,
    topics: { invoices: {}, bookings: {} },
    firstProducerId: 88,
    // With version 2 each transaction takes an epoch, not only each start.
    transactionVersion: 1,
  });
  for (let start = 1; start < 4; start += 1) await (await startService(stage, cluster)).close();
  return { cluster, service: await startService(stage, cluster) };
}

function startService(stage: Stage, cluster: MemoryCluster): Promise<TransactionalProducer> {
  return createProducer({
    transport: cluster.transport(),
    runtime: stage.runtime,
    transactionalId,
    logger: { info: () => {}, warn: () => {} },
  });
}

async function bill(service: TransactionalProducer, order: number): Promise<void> {
  await service.transaction((tx) => {
    for (const topic of topics) tx.send({ topic, value: `order ${order}` });
  });
}

/** The newest batch of invoices that is no marker. */
function newest(cluster: MemoryCluster) {
  const batch = cluster.dump('invoices', 0).findLast(({ isControl }) => !isControl);
  if (batch === undefined) throw new Error('No invoice is stored');
  return batch;
}

function checkRefused(stage: Stage, claim: string, refusal: unknown): void {
  const isRefused =
    refusal instanceof TransactionError && refusal.code === 'PRODUCER_FENCED' && refusal.outcome === 'aborted';
  stage.check(claim, isRefused, String(refusal));
}

/** What a reader of committed records finds in both topics. */
async function committed(stage: Stage, cluster: MemoryCluster): Promise<string[]> {
  const reader = cluster.consumer({ groupId: 'accountant', topics });
  const seen: string[] = [];
  const reading = (async () => {
    for await (const { topic, value } of reader) seen.push(`${topic}: ${value}`);
  })();
  await stage.wait(1_000);
  await reader.close();
  await reading;
  return seen.sort();
}

async function close(...services: TransactionalProducer[]): Promise<void> {
  await Promise.all(services.map((service) => service.close({ timeoutMs: 0 })));
}
