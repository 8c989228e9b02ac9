import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import { storedPayments } from '../one-broker.ts';
import { payment, payments, topic } from '../payments.ts';
import { retire } from '../retire.ts';
import type { Stage } from '../stage.ts';
import { narrateWithout, startHandWritten, startProducer } from './set-up.ts';

export async function retriesAtTheFront(stage: Stage): Promise<void> {
  stage.say(
    '3. Retries at the front of the queue: a failed batch keeps its sequence numbers and goes before newer ones. Payment 1 fails once, while payments 2 and 3 are queued.',
  );
  const { cluster, producer } = await startProducer(stage);
  cluster.faults.injectError(protocolErrorCodes.NOT_ENOUGH_REPLICAS, { topic });
  const first = producer.send(payment(1));
  // By now payment 1 has left, and its response has not arrived.
  await stage.wait(8);
  await Promise.all([first, producer.sendBatch(payments(2, 3))]);
  await retire(stage, producer);
  stage.checkEqual(
    'payments 1, 2 and 3 are stored in order',
    [storedPayments(cluster), cluster.dump(topic, 0).map(({ baseSequence }) => baseSequence)],
    [
      [0, 1, 2, 3],
      [0, 1, 2],
    ],
  );

  await using plain = await startHandWritten(stage);
  plain.cluster.faults.injectError(protocolErrorCodes.NOT_ENOUGH_REPLICAS, { topic });
  const errors = [await plain.send(1, 1)];
  narrateWithout(stage, plain);
  for (const number of [2, 3, 1]) errors.push(await plain.send(number, number));
  stage.checkBadOutcome(
    'without it, payments 2 and 3 overtake the retry, and both are rejected as out of order',
    errors,
    ['NOT_ENOUGH_REPLICAS', 'OUT_OF_ORDER_SEQUENCE_NUMBER', 'OUT_OF_ORDER_SEQUENCE_NUMBER', null],
  );
}
