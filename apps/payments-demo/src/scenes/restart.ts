import { headerValues } from '@sendonce/consumer-dedup';
import { createProducer, type Producer } from '@sendonce/producer-core';
import { narrate } from './cluster-views.ts';
import { silentLogger, startCluster, storedPayments } from './one-broker.ts';
import { payment, topic } from './payments.ts';
import { applyOnce, readBack } from './read-back.ts';
import { retire } from './retire.ts';
import type { Scene } from './stage.ts';

/** The duplicate that no producer can prevent, and the consumer that skips it. */
export const restart: Scene = {
  title: 'The service restarts',
  async play(stage) {
    stage.say('Sequence numbers protect only the retries of one producer. What if the service itself crashes?');
    const cluster = startCluster(stage);
    narrate(stage, cluster);
    const start = (): Promise<Producer> =>
      createProducer({ transport: cluster.transport(), runtime: stage.runtime, logger: silentLogger });

    const first = await start();
    stage.event(`the service sends a payment, with producer ID ${first.stats().producerId}`);
    cluster.faults.loseReply({ topic });
    // The crash fails this send.
    const sending = first.send(payment(1)).catch(() => {});
    await stage.wait(100);
    stage.event('the service crashes, and cannot know whether the payment is stored');
    await Promise.all([first.close({ timeoutMs: 0 }), sending]);

    const second = await start();
    stage.event(`it restarts with producer ID ${second.stats().producerId}, and sends the payment again`);
    await second.send(payment(1));
    await retire(stage, second);
    stage.checkBadOutcome(
      'the payment is stored twice: to the broker, this is another producer',
      storedPayments(cluster),
      [1, 1],
    );

    stage.say(
      'So the service gives each payment an idempotency key, which a restart does not change. ' +
        'The ledger stores the idempotency keys that it has handled.',
    );
    const records = await readBack(cluster);
    for (const { offset, headers } of records)
      stage.event(
        `the ledger reads offset ${offset}, with idempotency key “${headerValues(headers, 'idempotency-key')}”`,
      );
    stage.checkEqual('the payment is booked once: the ledger skips the duplicate', await applyOnce(stage, records), {
      applied: 1,
      recognised: 1,
    });
  },
};
