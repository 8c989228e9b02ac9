import { storedPayments } from '../one-broker.ts';
import { payment, topic } from '../payments.ts';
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

export async function epochBump(stage: Stage): Promise<void> {
  stage.say(
    '4. An epoch bump after a delivery timeout: every response for payment 1 is lost, so the producer cannot know whether sequence 1 is used. For payment 2 it starts a new epoch, in which sequence numbers begin at 0 again.',
  );
  const { cluster, producer } = await startProducer(stage, shortTimeouts);
  const lost = cluster.faults.loseReply({ topic, times: Number.POSITIVE_INFINITY });
  const status = await deliveryStatusOf(stage, producer, 1);
  lost.cancel();
  await producer.send(payment(2));
  await retire(stage, producer);
  stage.checkEqual(
    'payments 1 and 2 are each stored once',
    [status, storedPayments(cluster), lastBatch(cluster)],
    ['unknown', [0, 1, 2], { epoch: 1, sequence: 0 }],
  );

  // This producer assumes that payment 1 has failed, as if it had seen no response, and uses its sequence number again.
  await using plain = await startHandWritten(stage);
  await plain.send(1, 1);
  narrateWithout(stage, plain);
  stage.checkBadOutcome(
    'without it, payment 2 reuses sequence 1: the broker takes it for payment 1, and it is lost',
    [await plain.send(2, 1), storedPayments(plain.cluster)],
    [null, [0, 1]],
  );
}
