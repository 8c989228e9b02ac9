import {
  type Consumer,
  type ConsumerOptions,
  createConsumer,
  type OffsetTransaction,
  retryThenDeadLetter,
} from '@sendonce/consumer';
import { createProducer, type Producer, type ProducerOptions } from '@sendonce/producer-core';
import { createSimulatedRuntime, type SimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import type { Telemetry } from '../telemetry.ts';

type Hooks = Pick<Telemetry, 'consumerHooks'>;

export interface GroupFixture {
  readonly runtime: SimulatedRuntime;
  readonly cluster: MemoryCluster;
  /** A producer without telemetry hooks. */
  readonly producer: Producer;
  produce(options: Partial<ProducerOptions>): Promise<Producer>;
  /** A member of `ledger` that reads `payments`. */
  consume(options: Partial<ConsumerOptions<unknown, unknown, OffsetTransaction>>): Promise<Consumer>;
  wait(ms: number): Promise<void>;
}

const logger = { info: () => {}, warn: () => {} };

/** Plays on virtual time, which then stands still: consumers that are not closed keep their gauges, and hold no resources. */
export async function inGroup(
  { consumerHooks }: Hooks,
  play: (fixture: GroupFixture) => Promise<unknown>,
): Promise<void> {
  const runtime = createSimulatedRuntime({ seed: 5 });
  const cluster = createMemoryCluster({ runtime, topics: { payments: { partitions: 2 }, failed: {}, retry: {} } });
  const connected = () => ({ transport: cluster.transport(), runtime, logger });
  const produce: GroupFixture['produce'] = (options) => createProducer({ ...connected(), ...options });
  const consume: GroupFixture['consume'] = (options) =>
    createConsumer({ ...connected(), groupId: 'ledger', topics: ['payments'], hooks: consumerHooks, ...options });
  const wait = (ms: number): Promise<void> => new Promise((resolve) => void runtime.schedule(ms, resolve));
  await runtime.runUntilSettled(
    produce({}).then((producer) => play({ runtime, cluster, producer, produce, consume, wait })),
  );
}

export const fail = (): never => {
  throw new RangeError('no such account');
};

/** Three payments in one partition, and half a minute of one consumer. */
const consuming = (optionsOf: (fixture: GroupFixture) => Partial<ConsumerOptions>) => (hooks: Hooks) =>
  inGroup(hooks, async (fixture) => {
    await Promise.all(
      ['1', '2', '3'].map((value) => fixture.producer.send({ topic: 'payments', partition: 0, value })),
    );
    await fixture.consume(optionsOf(fixture));
    await fixture.wait(30_000);
  });

export const consumersAreWell = consuming(() => ({ handle: () => {} }));

export const consumerCauses: Readonly<Record<string, (hooks: Hooks) => Promise<void>>> = {
  'Event keeps failing': consuming(() => ({ handle: fail })),
  'Held key keeps failing': consuming(() => ({ handle: fail, holdKeys: true })),
  'Slow handler': consuming(({ wait }) => ({ handle: () => wait(20_000) })),
  'Dead letters': consuming(({ producer }) => ({
    handle: fail,
    onFailure: retryThenDeadLetter({ producer, topic: 'failed', attempts: 1 }),
  })),
  'Skipped events': consuming(() => ({ handle: fail, onFailure: () => ({ outcome: 'skipped' }) })),
  'Unread events deleted': (hooks) =>
    inGroup(hooks, async ({ cluster, producer, consume, wait }) => {
      const first = await consume({ handle: () => {} });
      await first.ready();
      await first.close();
      for (const value of ['1', '2', '3']) await producer.send({ topic: 'payments', partition: 1, value });
      cluster.partition('payments', 1).deleteRecordsBefore(2);
      await consume({ handle: () => {} });
      await wait(10_000);
    }),
  'Member removed': (hooks) =>
    inGroup(hooks, async ({ consume, wait }) => {
      for (let index = 0; index < 2; index++) {
        await consume({ handle: () => {}, groupInstanceId: 'ledger-0' });
        await wait(5_000);
      }
    }),
  'Members join and leave': (hooks) =>
    inGroup(hooks, async ({ consume, wait }) => {
      for (let index = 0; index < 2; index++) {
        await consume({ handle: () => {} });
        await wait(20_000);
      }
    }),
};
