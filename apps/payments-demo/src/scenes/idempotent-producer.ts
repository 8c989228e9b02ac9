import { createProducer } from '@sendonce/producer-core';
import { narrate, narrateProducerState } from './cluster-views.ts';
import { silentLogger, startCluster, storedPayments } from './one-broker.ts';
import { payments, topic } from './payments.ts';
import { retire } from './retire.ts';
import type { Scene, Stage } from './stage.ts';

/** One lost response, first without idempotence and then with it. */
export const idempotentProducer: Scene = {
  title: 'The idempotent producer',
  async play(stage) {
    stage.say(
      'The service’s producer sends two payments to a Kafka broker, in one batch. The broker gives each an offset, its position in the log. ' +
        'What if the broker’s response is lost?',
    );

    stage.say('Without idempotence, the broker takes the retry for a new batch.');
    stage.checkBadOutcome('each payment is stored twice', await loseResponse(stage, false), [1, 2, 1, 2]);

    stage.say(
      'We start over. An idempotent producer has a producer ID, and gives each payment a sequence number. ' +
        'The broker keeps both in its producer state.',
    );
    stage.checkEqual('each payment is stored once', await loseResponse(stage, true), [1, 2]);
  },
};

/** Resolves to the payments in the log. */
async function loseResponse(stage: Stage, idempotence: boolean): Promise<number[]> {
  const cluster = startCluster(stage);
  const producer = await createProducer({
    transport: cluster.transport(),
    runtime: stage.runtime,
    idempotence,
    logger: silentLogger,
    hooks: {
      onAttemptStarted({ number }) {
        if (number === 1) return;
        stage.event('the producer sends the batch again');
        narrateProducerState(stage, cluster);
      },
    },
  });
  narrate(stage, cluster);
  cluster.faults.loseReply({ topic });
  await producer.sendBatch(payments(1, 2));
  await retire(stage, producer);
  return storedPayments(cluster);
}
