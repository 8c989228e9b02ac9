/**
 * DBOS, the peer that also records the result of each call. It is an optional subject of the charges, so that `npm ci` does not install it
 * for everyone. Set `DBOS` to a folder where you have run:
 *
 *   npm install @dbos-inc/dbos-sdk@5.3 @dbos-inc/kafkajs-receive@5.0
 *
 * Then run:
 *
 *   npm run payments -w bench -- --case charges --drain --events 15000 --only 'sendonce;DBOS;DBOS, tuned'
 *
 * Without `--drain`, a window of a few seconds would be unfair to DBOS, which copies the backlog to Postgres ahead of its workflows, and
 * books in waves. DBOS gets a second pool for its own tables, and the counts include both pools.
 */
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import type { KafkaMessage } from 'kafkajs';
import type pg from 'pg';

const folder = process.env.DBOS;

/**
 * The names of the subjects, or none if DBOS is not installed. By default DBOS polls its queue once a second, and starts every workflow that
 * it finds. The tuned subject polls often, and runs as many workflows at once as the other services run handlers.
 */
export const dbosSubjects: readonly string[] = folder === undefined ? [] : ['DBOS', 'DBOS, tuned'];
const tunedPollingMs = 20;

interface Parts {
  readonly name: string;
  readonly url: string;
  /** For DBOS's own tables. */
  readonly systemPool: pg.Pool;
  readonly handlers: number;
  readonly brokers: readonly string[];
  readonly topic: string;
  readonly groupId: string;
  provider(callKey: string): Promise<string>;
  book(value: Buffer, charge: string): Promise<unknown>;
}

/**
 * Runs a workflow of two steps for each event, in no order: DBOS cannot keep the order for each record key, only for a whole partition. The
 * booking is a plain step, so unlike sendonce's it can be repeated after a crash.
 */
export async function startDbos(parts: Parts): Promise<void> {
  const { name, url, systemPool, handlers, brokers, topic, groupId, provider, book } = parts;
  const fromFolder = createRequire(resolve(folder!, 'package.json'));
  const { DBOS } = fromFolder('@dbos-inc/dbos-sdk');
  const { KafkaReceiver } = fromFolder('@dbos-inc/kafkajs-receive');
  const pay = DBOS.registerWorkflow(
    async (_topic: string, _partition: number, { value }: KafkaMessage): Promise<void> => {
      const charge: string = await DBOS.runStep(() => provider(DBOS.workflowID), { name: 'charge' });
      await DBOS.runStep(async () => void (await book(Buffer.from(value!), charge)), { name: 'book' });
    },
    { name: 'pay' },
  );
  const queueName = name === 'DBOS' ? undefined : 'payments';
  new KafkaReceiver({ brokers, logLevel: 0 }).registerConsumer(pay, topic, {
    name: 'pay',
    queueName,
    config: { groupId },
  });
  DBOS.setConfig({ name: 'charges', systemDatabaseUrl: url, systemDatabasePool: systemPool, logLevel: 'error' });
  await DBOS.launch();
  if (queueName !== undefined)
    await DBOS.registerQueue(queueName, { workerConcurrency: handlers, minPollingIntervalMs: tunedPollingMs });
}
