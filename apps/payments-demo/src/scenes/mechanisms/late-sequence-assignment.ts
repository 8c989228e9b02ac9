import { storedPayments } from '../one-broker.ts';
import { payment } from '../payments.ts';
import { retire } from '../retire.ts';
import type { Stage } from '../stage.ts';
import {
  deliveryStatusOf,
  lastBatch,
  narrateWithout,
  shortTimeouts,
  startHandWritten,
  startProducer,
} from './set-up.ts';

export async function lateSequenceAssignment(stage: Stage): Promise<void> {
  stage.say(
    '2. Late sequence assignment: a batch gets its sequence numbers when it first goes to the broker, not in send(). Payment 1 waits for a dead broker until it times out. Then payment 2 is sent.',
  );
  const { cluster, producer } = await startProducer(stage, shortTimeouts);
  cluster.broker(1).kill();
  // The producer must first notice that its connection has closed, or payment 1 would leave on it.
  await stage.wait(100);
  const status = await deliveryStatusOf(stage, producer, 1);
  cluster.broker(1).restart();
  await producer.send(payment(2));
  await retire(stage, producer);
  stage.checkEqual(
    'payment 2 gets sequence 1, so there is no gap',
    [status, storedPayments(cluster), lastBatch(cluster)],
    ['not-stored', [0, 2], { epoch: 0, sequence: 1 }],
  );

  await using plain = await startHandWritten(stage);
  narrateWithout(stage, plain);
  stage.checkBadOutcome(
    'without it, payment 1 has used up sequence 1, and payment 2 is rejected as out of order',
    await plain.send(2, 2),
    'OUT_OF_ORDER_SEQUENCE_NUMBER',
  );
}
