import { setTimeout as sleep } from 'node:timers/promises';
import { replayDeadLetters } from '@sendonce/consumer';
import { createProducer } from '@sendonce/producer-core';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { restartBroker, startDatabase } from '../service-faults.ts';
import type { Deployment } from './deployment.ts';
import type { Instance } from './instance.ts';
import { deadLetterTopic, type Payment } from './payment.ts';

/** `cause` resolves when everything is up again. */
export type Fault = readonly [name: string, cause: () => Promise<unknown>];

/** Longer than a broker's session, so that its partitions get other leaders. */
const brokerAwayMs = 8_000;
const downMs = 2_000;

export const deployOf = (instance: Instance): Fault => ['orderly deploy', () => restart(instance, 'SIGTERM')];

/** One round. The second instance lives through all that follow its kill, so that a leak has time to show. */
export function faultsOf(deployment: Deployment, random: () => number, replay: () => Promise<void>): Fault[] {
  const { cluster, postgres, redis, instances } = deployment;
  const { kafka, proxy } = cluster;
  const anyBroker = (): number => kafka.brokerIds[Math.floor(random() * kafka.brokerIds.length)]!;
  const outage = async (stop: () => unknown, awayMs: number, start: () => unknown): Promise<void> => {
    await stop();
    await sleep(awayMs);
    await start();
  };
  const ofBroker = (stop: (id: number) => unknown, start: (id: number) => unknown) => (): Promise<void> => {
    const id = anyBroker();
    return outage(stop.bind(kafka, id), brokerAwayMs, start.bind(kafka, id));
  };
  return [
    ...instances.toReversed().map((each): Fault => ['service killed', () => restart(each, 'SIGKILL')]),
    ['broker killed', ofBroker(kafka.kill, (id) => restartBroker(kafka, id))],
    [
      'Postgres crashed',
      () => outage(postgres.stop.bind(postgres, 'immediate'), downMs, () => startDatabase(postgres)),
    ],
    ['dead letters replayed', replay],
    ['broker frozen', ofBroker(kafka.freeze, kafka.resume)],
    ['Redis stopped', () => outage(redis.stop, downMs, redis.start)],
    deployOf(instances[0]),
    ['connections reset', async () => proxy.resetConnections(anyBroker())],
  ];
}

async function restart(instance: Instance, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  await instance.end(signal);
  await instance.start();
}

/** What an operator does: approves each dead-lettered payment, and replays it. */
export async function approveAndReplay({ cluster, pool }: Deployment, note: (payment: string) => void): Promise<void> {
  const connect = () => ({ transport: createKafkaTransport({ brokers: cluster.bootstrap }), logger: () => {} });
  await using producer = await createProducer({ ...connect(), transactionalId: 'replay' });
  await replayDeadLetters({
    ...connect(),
    producer,
    topic: deadLetterTopic,
    // Payments add up in any order, and the faults may hide the groups from the checks.
    accept: ['out-of-order', 'compacted', 'unread', 'other-groups'],
    async select({ headers, value }) {
      if (String(headers.get('parked-topic')) !== 'payments') return false;
      const { id } = JSON.parse(String(value)) as Payment;
      note(id);
      await pool.query('INSERT INTO approvals VALUES ($1)', [id]);
      return true;
    },
  });
}
