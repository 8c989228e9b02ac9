/**
 * Each recipe of docs/reference/changing.md runs on real servers, with lag, repeats and two instances in one process. The test counts lost,
 * doubled and reordered effects. Its controls make the same change in an obvious way, and must do harm.
 */
import { deserialize, serialize } from 'node:v8';
import { type CodecContext, createClient, defineTopic, UnprocessableError } from '@sendonce/client';
import { createDeduplicator } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { redisStore } from '@sendonce/consumer-dedup/redis';
import { withAdmin } from '@sendonce/test-services';
import { startPostgres } from '@sendonce/test-services/databases';
import { changes, listings } from '@sendonce/test-services/manual';
import { Kafka, logLevel } from 'kafkajs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { runScript } from '../advice/manual.testkit.ts';
import { flawless, type Order, sumOf } from './count.testkit.ts';
import {
  type Context,
  type Job,
  type Message,
  openRedis,
  retries,
  Service,
  until,
  useServers,
} from './service.testkit.ts';

useServers();

const tested = new Set<string>();
const some = expect.toSatisfy((count: number) => count > 0, 'at least one');
const namesOf = (harm: object): string[] => Object.entries(harm).flatMap(([name, count]) => (count === 0 ? [] : name));

/** Tests a section of the page. `change` returns its counts, which are all 0 for the steps, and show each control's harm. */
function recipe<Control extends string>(
  heading: string,
  controls: Record<Control, object>,
  change: (service: Service, way: Control | 'steps') => Promise<object>,
): void {
  tested.add(heading.split(':')[0]!);
  describe(heading, () => {
    test('the steps give each order one effect, in order', async () => {
      const counts = await change(await Service.open(), 'steps');
      expect(counts).toEqual({ ...Object.fromEntries(Object.keys(counts).map((name) => [name, 0])), ...flawless });
    });
    for (const [control, harm] of Object.entries<object>(controls))
      test(`control: ${control} does harm (${namesOf(harm).join(', ')})`, async () => {
        expect(await change(await Service.open(), control as Control)).toMatchObject(harm);
      });
  });
}

const cutOver = 1;
const isOld = ({ value }: Message): boolean => value.at < cutOver;
const isNew = (message: Message): boolean => !isOld(message);
const always = (): boolean => true;

/** A group whose handler does each job for the events that the job's condition selects. */
function group(service: Service, name: string, jobs: Record<string, (message: Message) => boolean>): Job {
  return {
    groupId: service.name(name),
    async handle(message: Message, context: Context) {
      const due = Object.keys(jobs).filter((job) => jobs[job]!(message));
      if (due.length > 0) await service.work(due, message, context);
    },
  };
}

/** Lets the groups pass the cut-over, and returns the new group's `from`. The wave repeats old orders after the cut-over. */
async function passCutOver(service: Service): Promise<Date> {
  service.now = cutOver;
  await service.wave();
  await service.settle();
  return new Date(Date.now() - 3_600_000);
}

/** Creates a second topic, which gets all orders of one record key. */
async function addRefunds(service: Service): Promise<string> {
  const refunds = await service.newTopic('refunds');
  service.eventsOf = (order) => service.event(order, order.key === 'a' ? refunds : service.orders);
  return refunds;
}

const fields = z.object({ id: z.number(), key: z.string(), at: z.number(), isLate: z.boolean() });
const define = (service: Service, placed: z.ZodType<Order, Order>, options = {}) =>
  defineTopic(service.orders, { key: ({ key }) => key, events: { placed }, ...options });

function publishWith(service: Service, topic: ReturnType<typeof define>): void {
  service.eventsOf = (order) => topic.event('placed', order, { idempotencyKey: `placed-${order.id}` });
}

const textsOf = (service: Service, part: string): string[] =>
  service.warnings.map(({ message }) => message).filter((message) => message.includes(part));

test('every section of the page that has steps has a test', () => {
  expect(tested).toEqual(new Set(changes));
});

test('the options that the guide says to just deploy give each order one effect, in order', async () => {
  const service = await Service.open();
  const handle = async (message: Message, { client }: Context) => {
    service.failOnce(message);
    await service.write('invoice', message.value.id, client);
  };
  const handleBatch = async (messages: Message[], context: Context) => {
    for (const message of messages) await handle(message, context);
  };
  service.isFailing = false;
  await service.start({ handle, retryDelaysMs: undefined });
  await service.deploy({ handle, retryDelaysMs: undefined, holdKeys: true });
  await service.deploy({ handle });
  service.isFailing = true;
  await service.deploy({ handle: undefined, handleBatch });
  await service.deploy({ handle, messagesPerTransaction: 20, retryDelaysMs: [2] });
  await service.deploy({ handle, concurrency: 4, dedup: { retentionMs: 30 * 86_400_000 } });
  expect(await service.count()).toEqual(flawless);
});

recipe(
  'Cut over by time',
  { 'comparing Kafka’s timestamp': { doubled: some }, 'not waiting for the old group': { reordered: some } },
  async (service, way) => {
    let cutOverMs = Number.POSITIVE_INFINITY;
    const isBefore =
      way === 'comparing Kafka’s timestamp'
        ? ({ sourceTimestamp }: Message) => Number(sourceTimestamp) < cutOverMs
        : isOld;
    const old = group(service, 'billing', { invoice: isBefore });
    await service.start(old);
    service.hold((place) => retries(place) || place.groupId === service.billing);
    await service.wave();
    if (way !== 'not waiting for the old group') service.hold(retries);
    await service.settle();
    cutOverMs = Date.now();
    await passCutOver(service);
    // The new group reads the repeats of old orders, but not their first copies.
    const from = new Date(cutOverMs);
    await service.deploy(old, { ...group(service, 'next', { invoice: (message) => !isBefore(message) }), from });
    return service.count();
  },
);

recipe(
  'Add a handler',
  { 'the same groupId': { lost: some }, 'leaving out from': { unwanted: some } },
  async (service, way) => {
    await service.start();
    const [from, history] = [new Date(), service.placed.length];
    // The new group has not seen the earlier orders, so it would take their repeats for new events.
    service.repeats = [];
    const mail = group(service, way === 'the same groupId' ? 'billing' : 'mail', { mail: always });
    await service.deploy({}, { ...mail, ...(way === 'steps' && { from }) });
    return sumOf([await service.count(), await service.count(['mail'], service.placed.slice(history))]);
  },
);

recipe(
  'Change a call',
  { 'a new name': { lost: some, chargedTwice: 0 }, 'relying on a new field': { lost: some } },
  async (service, way) => {
    await service.start();
    await service.deploy({
      async handle(message: Message, { call, client }: Context) {
        const { id } = message.value;
        const { fee } = await call(way === 'a new name' ? 'pay' : 'invoice', ({ idempotencyKey }) => {
          service.charges.set(idempotencyKey, { job: 'invoice', id });
          return { id, fee: 1 };
        });
        z.number().parse(way === 'relying on a new field' ? fee : (fee ?? 0));
        service.failOnce(message);
        await service.write('invoice', id, client);
      },
    });
    return service.count();
  },
);

recipe(
  'Rename a group',
  {
    'only a new name': { doubled: some, chargedTwice: some },
    'only the old namespace': { unwanted: some },
    'a time after a waiting retry': { lost: some },
  },
  async (service, way) => {
    await service.start({ handle: () => Promise.reject(new UnprocessableError('Refused.', { code: 'REFUSED' })) });
    await service.command('dead-letters discard billing.dlq --code REFUSED');
    await service.stop();
    const [from, discarded] = [new Date(), service.placed.length];
    service.repeats = [];
    await service.start();
    const dedup = { namespace: service.billing };
    const options = {
      steps: { dedup, from },
      'only a new name': { from: 'earliest' as const },
      'only the old namespace': { dedup, from: new Date(0) },
      'a time after a waiting retry': { dedup, from: new Date() },
    };
    await service.deploy({ groupId: service.name('invoicing'), ...options[way] });
    return service.count(['invoice'], service.placed.slice(discarded));
  },
);

test('the warnings during a rename say that they are expected, and the deploy can be rolled back', async () => {
  const service = await Service.open();
  const renamed = { groupId: service.name('invoicing'), dedup: { namespace: service.billing }, from: new Date() };
  await service.start();
  const firstWave = service.placed.length;
  await service.wave();
  await service.settle();
  // The new group handles the first wave's late orders and gets no further, so it lowers the offsets that the old group has stored.
  service.isFailing = false;
  const gate = Promise.withResolvers<void>();
  async function decode(bytes: Buffer): Promise<Order> {
    const order: Order = JSON.parse(String(bytes));
    if (order.id >= firstWave) await gate.promise;
    return order;
  }
  await service.startInstance({ ...renamed, decode });
  await until(() => expect(textsOf(service, 'both use')[0]).toMatch(/While you rename a group.*keep the namespace/));
  await service.wave();
  await until(() => expect(textsOf(service, 'database had')[0]).toMatch(/While you rename a group.*needs no action/));
  gate.resolve();
  await service.startInstance(renamed);
  await service.stop(2);
  await service.deploy();
  expect(await service.count()).toEqual(flawless);
});

recipe('Split a group by topic', { 'a plain new group': { doubled: some } }, async (service, way) => {
  const refunds = await addRefunds(service);
  const inherited = { dedup: { namespace: service.billing }, from: new Date() };
  await service.start({ topics: [service.orders, refunds] });
  await service.deploy(
    {},
    { groupId: service.name('refunding'), topics: [refunds], ...(way === 'steps' && inherited) },
  );
  await service.drain();
  await service.command(listings.splitGroupByTopic());
  return service.count();
});

recipe(
  'Split a group by job',
  { 'starting at the latest event': { lost: some, doubled: some }, 'a shared namespace': { lost: some } },
  async (service, way) => {
    await service.start(group(service, 'billing', { invoice: always, mail: always }));
    if (way === 'steps') {
      const billing = group(service, 'billing', { invoice: always, mail: isOld });
      await service.deploy(billing);
      await service.deploy(billing, { ...group(service, 'mail', { mail: isNew }), from: await passCutOver(service) });
    } else {
      const options =
        way === 'a shared namespace'
          ? { dedup: { namespace: service.billing }, from: new Date(0) }
          : { from: 'latest' };
      await service.deploy({}, { ...group(service, 'mail', { mail: always }), ...options });
    }
    return service.count(['invoice', 'mail']);
  },
);

recipe('Merge two groups', { 'moving the job to the other group': { doubled: some } }, async (service, way) => {
  await service.start({}, group(service, 'mail', { mail: always }));
  if (way === 'steps') {
    const old = [group(service, 'billing', { invoice: isOld }), group(service, 'mail', { mail: isOld })];
    await service.deploy(...old);
    const merged = {
      ...group(service, 'fulfilment', { invoice: isNew, mail: isNew }),
      from: await passCutOver(service),
    };
    await service.deploy(...old, merged);
    await service.drain();
    await service.deploy(merged);
  } else await service.deploy(group(service, 'billing', { invoice: always, mail: always }));
  return service.count(['invoice', 'mail']);
});

recipe('Add a topic', { 'only deploying': { lost: some } }, async (service, way) => {
  await service.start();
  const refunds = await service.newTopic('refunds');
  service.eventsOf = (order) => service.event(order, order.isLate ? refunds : service.orders);
  service.hold(() => false);
  await service.deploy({ topics: [service.orders, refunds] });
  if (way === 'steps') await service.command(listings.addTopic());
  return service.count();
});

recipe('Remove a topic', { 'not waiting for its retries': { lost: some } }, async (service, way) => {
  await service.start({ topics: [service.orders, await addRefunds(service)] });
  service.eventsOf = (order) => service.event(order);
  service.repeats = [];
  if (way === 'steps') await service.drain();
  await service.deploy();
  return service.count();
});

recipe('Add partitions', { 'a pause without a restart': { reordered: some } }, async (service, way) => {
  await service.start();
  if (way === 'steps') {
    await service.restartShop({ relay: false });
    await service.wave();
  }
  await service.drain();
  const topicPartitions = [{ topic: service.orders, count: 6 }];
  await withAdmin(service.brokers, async (admin) => {
    await admin.createPartitions({ topicPartitions });
    await until(async () => expect(await admin.fetchTopicOffsets(service.orders)).toHaveLength(6));
  });
  service.hold(({ partition }) => partition < 3);
  if (way === 'steps') await service.restartShop();
  await service.wave();
  // A publisher that kept running learns the new count within minutes. A restart has that effect at once.
  await service.restartShop();
  // A repeat in a new partition would stand in for the order that waits in the old one.
  service.repeats = [];
  await service.deploy();
  return service.count();
});

recipe(
  'Move to a new topic',
  {
    'only switching topics': { doubled: some },
    'turning on the namespace scope': { doubled: some },
    'reading both topics before the group has caught up': { reordered: some },
  },
  async (service, way) => {
    const v2 = await service.newTopic('orders.v2');
    await service.start();
    service.hold((place) => place.topic !== v2);
    await service.wave();
    await service.wave();
    const inV2 = (order: Order) => ({ ...service.event(order, v2), value: { ...order, version: 2 } });
    service.eventsOf = (order) => [service.event(order), inV2(order)];
    if (way !== 'reading both topics before the group has caught up') await service.drain();
    await service.wave();
    await service.settle();
    const dedup = { originalTopics: { [v2]: service.orders }, fingerprint: false };
    const options = {
      steps: { dedup },
      'only switching topics': {},
      'turning on the namespace scope': { dedup: { scope: 'namespace', fingerprint: false } },
      'reading both topics before the group has caught up': { dedup, topics: [service.orders, v2] },
    };
    // With the gate open, old and new instances get each other's retries.
    if (way === 'steps') service.hold(() => false);
    await service.deploy({ topics: [v2], ...options[way] });
    if (way === 'steps') await service.command(`${listings.addTopic()} --accept unread`);
    service.eventsOf = inV2;
    await service.wave();
    return service.count();
  },
);

recipe('Add a field', { 'only giving it a default': { conflicts: some } }, async (service, way) => {
  const next = define(service, fields.extend({ currency: z.string().default('EUR') }));
  await service.start({ decode: define(service, fields) });
  // These orders have a stored fingerprint, or a recorded call and a waiting retry.
  const earlier = [...service.placed];
  await service.deploy({ decode: next, ...(way === 'steps' && { dedup: { fingerprint: false } }) });
  publishWith(service, next);
  service.repeats.push(...earlier);
  await service.wave();
  await service.drain();
  await service.deploy({ decode: next });
  const conflicts = await service.deadLetterReasons();
  for (const reason of conflicts) expect(reason).toMatch(/if a deploy has added a field.*do not resend it/i);
  return { ...(await service.count()), conflicts: conflicts.length };
});

test('turning fingerprints off frees the partitions that repeats with a new field have blocked', async () => {
  const service = await Service.open();
  const blocking = { deadLetterTopic: undefined, retryDelaysMs: undefined };
  service.isFailing = false;
  await service.start(blocking);
  publishWith(service, define(service, fields.extend({ currency: z.string().default('EUR') })));
  await service.wave();
  await until(() => expect(textsOf(service, 'set dedup.fingerprint to false')).not.toEqual([]));
  await service.stop();
  await service.start({ ...blocking, dedup: { fingerprint: false } });
  expect(await service.count()).toEqual(flawless);
});

recipe('Tighten a schema', { 'not waiting for delayed events': { lost: some } }, async (service, way) => {
  await service.schedule();
  publishWith(service, define(service, fields.extend({ currency: z.string().default('EUR') })));
  await service.start({ decode: fields.extend({ currency: z.string().optional() }) });
  if (way === 'steps') await service.releaseDelayed();
  await service.drain();
  await service.deploy({ decode: fields.extend({ currency: z.string() }) });
  await service.releaseDelayed();
  return service.count();
});

recipe('Change the format', { 'reading only the new format': { lost: some } }, async (service, way) => {
  const codec = {
    encode(value: object, { headers }: CodecContext) {
      headers.format = 'v8';
      return serialize(value);
    },
    decode: (bytes: Buffer, { headers }: CodecContext) =>
      headers.format || way !== 'steps' ? deserialize(bytes) : JSON.parse(String(bytes)),
  };
  const binary = define(service, fields, { codec });
  await service.start({ decode: define(service, fields) });
  await service.deploy({ decode: binary });
  publishWith(service, binary);
  service.repeats.push(...service.placed.slice(0, 3));
  await service.wave();
  return { ...(await service.count()), deadLetters: (await service.deadLetterReasons()).length };
});

recipe(
  'Change the idempotency key',
  {
    'setting dedup.key': { doubled: some, chargedTwice: some },
    'setting dedup.tenant': { doubled: some, chargedTwice: some },
  },
  async (service, way) => {
    const key = ({ headers, decodedValue: order }: Required<Message>) =>
      order.at < cutOver ? headers.get('idempotency-key') : `${order.key}/${order.id}`;
    const dedup = {
      steps: { key },
      'setting dedup.key': { key: { jsonPointer: '/id' } },
      'setting dedup.tenant': { tenant: { jsonPointer: '/key' } },
    };
    await service.start();
    await service.deploy({ dedup: dedup[way] });
    await passCutOver(service);
    await service.wave();
    return service.count();
  },
);

recipe(
  'Change the idempotency key: from a field that events lack',
  { 'setting dedup.key': { doubled: some, chargedTwice: some } },
  async (service, way) => {
    const key = ({ headers, decodedValue: order }: Required<Message>) =>
      order.at < cutOver ? headers.get('idempotency-key') : order.id;
    await service.start({ dedup: { key: { jsonPointer: '/paymentId' }, onMissingKey: 'use-position' } });
    await service.deploy({ dedup: { key: way === 'steps' ? key : { jsonPointer: '/id' } } });
    await passCutOver(service);
    return service.count();
  },
);

recipe('Lower the retention', { 'only deploying': { expiredKeysKept: some } }, async (service, way) => {
  const { pool } = service.database;
  const retentionMs = 86_400_000;
  await service.start();
  await service.deploy({ dedup: { retentionMs } });
  if (way === 'steps') await pool.query(listings.lowerRetention());
  await service.wave();
  const count = await service.count();
  await service.stop();

  const store = postgresStore({ pool, table: 'sendonce.sendonce_dedup' });
  await using dedup = createDeduplicator({ store, namespace: service.billing, retentionMs });
  for (const _day of [1, 2]) {
    await pool.query(`UPDATE sendonce.sendonce_dedup_state SET rotated_at = rotated_at - interval '25 hours'`);
    await until(async () => expect(await dedup.maintain()).toBe('none'));
  }
  return { ...count, expiredKeysKept: (await pool.query('TABLE sendonce.sendonce_dedup_keys')).rowCount };
});

for (const target of ['Postgres', 'Redis', 'Redis, with an outbox'])
  recipe(
    `Switch between Redis and Postgres: to ${target}`,
    { 'only deploying': { doubled: some } },
    async (service, way) => {
      const redis = await openRedis();
      const onRedis =
        target === 'Redis, with an outbox'
          ? { dedup: { store: redisStore({ client: redis }) } }
          : { client: { postgres: undefined, redis } };
      const [before, after] = target === 'Postgres' ? [onRedis, {}] : [{}, onRedis];
      await service.start(before);
      if (way === 'steps') {
        const old = { ...before, ...group(service, 'billing', { invoice: isOld }) };
        await service.deploy(old);
        const from = await passCutOver(service);
        await service.deploy(old, { ...after, ...group(service, 'billing-2', { invoice: isNew }), from });
      } else await service.deploy(after);
      return service.count();
    },
  );

recipe('Copy the database to staging', {}, async (service) => {
  const cancelled = await service.schedule();
  await service.start();
  const staging = await service.newDatabase('staging');
  const [copyAll, adopt] = listings.copyToStaging().split('\n') as [string, string];
  const urls = {
    PRODUCTION_URL: service.database.url,
    STAGING_URL: staging.url,
    KAFKA_BROKERS: service.brokers.join(),
  };
  await runScript(copyAll, urls);
  await expect(service.newClient({ postgres: staging.pool })).rejects.toMatchObject({ code: 'OUTBOX_COPIED' });
  await runScript(adopt, urls);
  expect((await staging.pool.query('TABLE effects')).rowCount).toEqual(some);
  for (const { id } of cancelled) expect(await service.shop.cancel(`placed-${id}`)).toBe(true);
  const copy = await service.newClient({ postgres: staging.pool });
  await service.deploy();
  await service.releaseDelayed(staging.pool, copy);
  return service.count(['invoice'], service.placed.slice(cancelled.length));
});

recipe(
  'Move to another Postgres server',
  { 'leaving out sendonce’s schema': { lost: some, doubled: some } },
  async (service, way) => {
    const server = await startPostgres({ own: true });
    onTestFinished(() => server.close());
    await service.schedule();
    await service.start();
    await service.stop();
    // One wave waits in Kafka, and one in the outbox.
    await service.wave();
    await service.restartShop({ relay: false });
    await service.wave();
    await service.shop.close();

    const moved = await service.newDatabase('moved', server);
    const steps = listings.movePostgres();
    const script =
      way === 'steps' ? steps : steps.replace('pg_dump', '$& --exclude-schema sendonce').replace(/npx .*/, '');
    await runScript(script, {
      OLD_URL: service.database.url,
      NEW_URL: moved.url,
      KAFKA_BROKERS: service.brokers.join(),
    });
    service.database = moved;
    await service.restartShop();
    await service.start();
    await service.releaseDelayed();
    return service.count();
  },
);

// A client with both postgres and redis kept its idempotency keys in Redis, where a client with only redis keeps them too.
test.for([
  ['with the client’s store options, gives each order one effect', { prefix: 'billing:' }, flawless],
  ['control: without those options, does harm (doubled)', {}, { doubled: some }],
  ['control: left out, does harm (doubled)', null, { doubled: some }],
] as const)('dedup.store, in place of redis beside postgres, %s', async ([, options, expected]) => {
  const service = await Service.open();
  const redis = await openRedis();
  await expect(
    createClient({ kafka: { brokers: service.brokers }, postgres: service.database.pool, redis }),
  ).rejects.toThrow('dedup: { store: redisStore({ client: redis }) }');
  await service.start({ client: { postgres: undefined, redis, store: { prefix: 'billing:' } } });
  const finished = service.repeats;
  await service.deploy(options === null ? {} : { dedup: { store: redisStore({ client: redis, ...options }) } });
  service.repeats = finished;
  await service.wave();
  expect(await service.count()).toMatchObject(expected);
});

recipe('Remove sendonce', { 'draining only the outbox': { lost: some } }, async (service, way) => {
  const { brokers, billing: groupId, orders: topic } = service;
  await service.start();
  await service.wave();
  await (way === 'steps' ? service.drain() : service.settle());
  for (const _ of [1, 2]) {
    const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING });
    const plain = kafka.consumer({ groupId, heartbeatInterval: 100, maxWaitTimeInMs: 50 });
    onTestFinished(() => plain.disconnect());
    await plain.subscribe({ topics: [topic], fromBeginning: true });
    await plain.run({ eachMessage: ({ message }) => service.write('invoice', JSON.parse(String(message.value)).id) });
    await service.stop(1);
  }
  await withAdmin(brokers, async (admin) => {
    // KafkaJS would handle a repeat again.
    service.repeats = [];
    await service.wave();
    await service.shop.close();
    await service.database.pool.query(listings.removeSendonce());
    const ends = (await admin.fetchTopicOffsets(topic)).map(({ partition, offset }) =>
      expect.objectContaining({ partition, offset }),
    );
    await until(async () => {
      const [committed] = await admin.fetchOffsets({ groupId, topics: [topic] });
      expect(committed!.partitions).toEqual(expect.arrayContaining(ends));
    });
  });
  return service.count();
});
