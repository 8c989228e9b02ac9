import type { PGlite } from '@electric-sql/pglite';
import { createOutbox } from '@sendonce/outbox';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { useVirtualClock } from '../path/database.ts';
import { Rng } from '../rng.ts';
import { startInstance, type TakeoverWorld } from './instance.ts';

/**
 * What happens to the table of producer IDs: it is `kept`, `restored` from an older dump again and again, or `missing`. Only if it is kept
 * can every successor fence its predecessor.
 */
export type TableFate = 'kept' | 'restored' | 'missing';

export interface TakeoverResult {
  /** The events that are not in the log, and the producers that have stopped. */
  readonly violations: string[];
  /** The record keys whose last record is not their latest event. */
  readonly staleKeys: string[];
  /** How many late batches the brokers have rejected for their epoch. */
  readonly fenced: number;
}

const topics = { users: { partitions: 2 }, orders: { partitions: 1 } };
const producerTable = 'sendonce_outbox_v7_producer';
const invalidProducerEpoch = 47;

/** Runs real relays that are cut off, killed and replaced, while the requests that they have written arrive at any later time. */
export async function runTakeovers(db: PGlite, seed: number, fate: TableFate): Promise<TakeoverResult> {
  const runtime = createSimulatedRuntime({ seed });
  using _clock = useVirtualClock(runtime);
  const rng = new Rng(runtime.fork('takeovers').random);
  const cluster = createMemoryCluster({ runtime, brokers: 2, topics });
  const world: TakeoverWorld = { db, runtime, cluster, held: [] };
  const outbox = createOutbox({ db });
  await db.exec('DROP SCHEMA public CASCADE; CREATE SCHEMA public');
  await outbox.ensureSchema();
  await db.exec(`CREATE TABLE dump AS TABLE ${producerTable}`);
  if (fate === 'missing') await db.exec(`DROP TABLE ${producerTable}`);

  const network = cluster.transport();
  await runtime.runUntilSettled(network.connect());
  await runtime.runUntilSettled(network.metadata(Object.keys(topics)));
  let fenced = 0;
  const deliver = async (count: number): Promise<void> => {
    for (const { brokerId, request } of world.held.splice(0, count)) {
      const results = await runtime.runUntilSettled(network.produce(brokerId, request));
      fenced += results.filter(({ errorCode }) => errorCode === invalidProducerEpoch).length;
    }
  };

  const events: { topic: string; key: string; value: string }[] = [];
  const instances = [await startInstance(world), await startInstance(world)];
  const violations: string[] = [];
  for (let step = 0; step < 30; step++) {
    const active = instances.find((each) => each.isActive()) ?? rng.pick(instances);
    if (rng.chance(0.25)) active.isCutFromKafka = true;
    if (rng.chance(0.1)) active.isCutFromPostgres = true;
    if (rng.chance(0.2)) Object.assign(rng.pick(instances), { isCutFromKafka: false, isCutFromPostgres: false });
    const event = { topic: rng.pick(Object.keys(topics)), key: `key-${rng.int(1, 3)}`, value: String(step) };
    events.push(event);
    await db.transaction((tx) => outbox.add(tx, event));
    await runtime.advance(rng.scale(100, 1_500));
    if (rng.chance(0.1)) await deliver(rng.int(1, 3));
    if (fate === 'restored' && rng.chance(0.4)) {
      const [to, from] = rng.chance(0.5) ? ['dump', producerTable] : [producerTable, 'dump'];
      await db.exec(`TRUNCATE ${to}; INSERT INTO ${to} TABLE ${from}`);
    }
    if (active.isCutFromKafka && rng.chance(0.4)) {
      // Cut off from both, its closing reaches nobody, as if it were killed.
      active.isCutFromPostgres = true;
      violations.push(...[active.failure() ?? []].flat());
      await active.close();
      instances[instances.indexOf(active)] = await startInstance(world);
    }
  }
  for (const each of instances) Object.assign(each, { isCutFromKafka: false, isCutFromPostgres: false });
  for (let round = 0; round < 30 && (await outbox.stats()).backlog > 0; round++) await runtime.advance(1_000);
  await deliver(world.held.length);
  for (const each of instances) {
    violations.push(...[each.failure() ?? []].flat());
    await each.close();
  }

  const staleKeys: string[] = [];
  for (const [name, own] of Map.groupBy(events, ({ topic, key }) => `${topic} ${key}`)) {
    const { topic, key } = own[0]!;
    const log = cluster.records(topic).flatMap((record) => (String(record.key) === key ? String(record.value) : []));
    const values = own.map(({ value }) => value);
    if (String([...new Set(log)]) !== String(values)) violations.push(`${name} has ${log}, instead of ${values}`);
    if (log.at(-1) !== values.at(-1)) staleKeys.push(name);
  }
  return { violations, staleKeys, fenced };
}
