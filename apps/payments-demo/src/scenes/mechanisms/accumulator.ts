import type { MemoryCluster } from '@sendonce/transport-memory';
import { payments } from '../payments.ts';
import { retire } from '../retire.ts';
import type { Stage } from '../stage.ts';
import { startHandWritten, startProducer } from './set-up.ts';

const callers = 100;

export async function accumulator(stage: Stage): Promise<void> {
  stage.say(`1. The accumulator collects payments in batches. ${callers} callers each send a payment.`);
  const { cluster, producer } = await startProducer(stage);
  const batched = await requestsDuring(cluster, () =>
    Promise.all(payments(1, callers).map((each) => producer.send(each))),
  );
  await retire(stage, producer);
  stage.checkEqual(`${callers} payments take one request`, batched, 1);

  await using plain = await startHandWritten(stage);
  const single = await requestsDuring(plain.cluster, async () => {
    for (let number = 1; number <= callers; number += 1) await plain.send(number, number);
  });
  stage.checkBadOutcome(`without it, they take ${callers} requests`, single, callers);
}

/** Counts the produce requests that reach the cluster while `work` runs. */
async function requestsDuring(cluster: MemoryCluster, work: () => Promise<unknown>): Promise<number> {
  let requests = 0;
  const stop = cluster.onEvent((event) => {
    if (event.type === 'request-sent' && event.api === 'produce') requests += 1;
  });
  await work();
  stop();
  return requests;
}
