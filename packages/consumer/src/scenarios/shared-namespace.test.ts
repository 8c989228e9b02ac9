import { createDeduplicator, type LeaseStore, memoryStore } from '@sendonce/consumer-dedup';
import { beforeEach, expect, test, vi } from 'vitest';
import type { Consumer } from '../index.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const handle = (): void => {};
const keyed = { headers: { 'idempotency-key': 'order-1' } };
const newGroup = () => new SimulatedGroup(1, { topics: { payments: {}, refunds: {} } });
const reported = (consumer: Consumer): string[] => consumer.health().blocked.map(({ name }) => name);
/** A group with this option may be taking over from another, and is therefore not refused. */
const from = new Date(0);
const refused = { code: 'SHARED_NAMESPACE', message: expect.stringMatching(/own namespace.*from to a Date/) };
const shared = ['the deduplication namespace'];

/** Returns stores with the same keys and announcements, as separate processes have them. */
function server({ runtime }: SimulatedGroup): () => LeaseStore {
  const keys = memoryStore();
  const namespaces = new Map<string, Map<string, number>>();
  return () => ({
    kind: 'lease',
    name: 'remote',
    open: () => keys.open(),
    claim: (...request) => keys.claim(...request),
    renew: (...request) => keys.renew(...request),
    complete: (...request) => keys.complete(...request),
    release: (...request) => keys.release(...request),
    async announce(namespace, own) {
      const entries = namespaces.get(namespace) ?? new Map<string, number>();
      namespaces.set(namespace, entries.set(own, runtime.wallClockMs()));
      return Array.from(entries, ([entry, atMs]) => ({ entry, atMs }));
    },
  });
}

/** A process lets a group take over from one that it has stopped itself, so no two tests have the same namespace. */
let shop: string;
let tests = 0;
beforeEach(() => {
  shop = `shop-${tests++}`;
});
const dedupOn = (store: LeaseStore, options: object = {}) => createDeduplicator({ store, namespace: shop, ...options });

/** Leaves a group in the register, as a process does that has since ended. */
const registerElsewhere = (store: LeaseStore, entry: object) =>
  store.announce!(`sendonce groups ${shop}`, JSON.stringify({ topics: ['payments'], ...entry }), Infinity);

test.each([
  ['handle', { handle }],
  ['handleBatch', { handleBatch: handle }],
])('D1: two groups on one store object are reported, with %s', async (_, handler) => {
  const group = newGroup();
  await group.play(async () => {
    const store = memoryStore();
    for (const groupId of ['billing', 'shipping'])
      await group.consume({ groupId, from, dedup: dedupOn(store), ...handler });
    await group.send(['paid'], 0, keyed);
    await group.until(() => group.eventsOf('message-duplicate').length > 0);
    await group.pause(20_000);
    expect(group.consumers.map(reported)).toEqual([shared, shared]);
    expect(group.warnings).toEqual(Array(2).fill(expect.stringMatching(/"\w+ing" and "\w+ing" both use .* "shop-/)));
  });
});

test.each([
  ['one topic', ['payments'], {}, shared],
  ['a pattern that matches it', [/^pay/], {}, shared],
  ["another topic, with scope: 'namespace'", ['refunds'], { scope: 'namespace' }, shared],
  ['another topic', ['refunds'], {}, []],
  ['its dead-letter topic', ['refunds'], { originalTopics: { refunds: 'payments' } }, []],
  ['one topic, with allowSharedNamespace', ['payments'], { allowSharedNamespace: true }, []],
])('D1: two groups in separate processes that read %s', async (_, topics, options, expected) => {
  const group = newGroup();
  await group.play(async () => {
    const store = server(group);
    const first = await group.consume({ groupId: 'billing', dedup: dedupOn(store(), options), handle });
    await group.pause(61_234);
    const second = await group.consume({ groupId: 'shipping', topics, from, dedup: dedupOn(store(), options), handle });
    await group.pause(30_000);
    expect([reported(first), reported(second), first.health().canHandle]).toEqual([expected, expected, true]);
    expect(group.warnings).toHaveLength(2 * expected.length);
    await second.close();
    await group.pause(30_000);
    expect(reported(first)).toEqual([]);
  });
});

test.each([
  ['in one process', 0],
  ['in a deploy with a short overlap', 9_000],
])('D1: a group that is renamed %s skips what it had handled, without a warning', async (_, overlapMs) => {
  const group = newGroup();
  await group.play(async () => {
    const one = memoryStore();
    const store = overlapMs === 0 ? () => one : server(group);
    const old = await group.consume({ groupId: 'billing', dedup: dedupOn(store()), handle });
    await group.send(['paid'], 0, keyed);
    await group.pause(32_000);
    await group.consume({ groupId: 'billing-v2', from, dedup: dedupOn(store()), handle });
    if (overlapMs > 0) await group.pause(overlapMs);
    await old.close();
    await group.pause(120_000);
    expect([group.eventsOf('message-duplicate').length, group.warnings]).toEqual([1, []]);
  });
});

test.each([
  ['one store object', 0],
  ['separate processes', 61_234],
  ['separate processes that start together', 0],
])(
  'D1: a second group without from is refused with %s, and handles every event in its own namespace',
  async (name, laterMs) => {
    const group = newGroup();
    await group.play(async () => {
      const one = memoryStore();
      const store = name === 'one store object' ? () => one : server(group);
      const handled: string[] = [];
      const start = (groupId: string, options = {}) =>
        group.consume({ groupId, dedup: dedupOn(store(), options), handle: () => void handled.push(groupId) });
      const billing = await start('billing');
      await group.send(['paid'], 0, keyed);
      await group.pause(laterMs);
      for (const _ of [1, 2, 3]) await expect(start('shipping')).rejects.toMatchObject(refused);
      await start('shipping', { namespace: 'shipping' });
      await group.pause(30_000);
      expect([handled.sort(), reported(billing), group.warnings]).toEqual([['billing', 'shipping'], [], []]);
    });
  },
);

test.each([
  ['a name', ['payments']],
  ['a pattern', [/ments$/]],
])('D1: a second group is refused if its pattern matches a topic that the first reads by %s', async (_, topics) => {
  const group = newGroup();
  await group.play(async () => {
    const store = server(group);
    const billing = await group.consume({ groupId: 'billing', topics, dedup: dedupOn(store()), handle });
    await group.pause(61_234);
    const starting = group.consume({ groupId: 'shipping', topics: [/^pay/], dedup: dedupOn(store()), handle });
    await expect(starting).rejects.toMatchObject(refused);
    await group.pause(30_000);
    expect([reported(billing), group.warnings]).toEqual([[], []]);
  });
});

test.each([
  ['another topic', { mayTakeOver: false, topics: ['refunds'] }],
  ['its dead letters', { mayTakeOver: false, topics: ['payments.dlq'] }],
  ['a topic that this group cannot see', { mayTakeOver: false, topics: ['payroll'] }],
  ['its topic with an earlier release', {}],
])('D1: a group with a pattern starts at once beside one that reads %s', async (_, traits) => {
  const group = new SimulatedGroup(1, { topics: { payments: {}, 'payments.dlq': {}, refunds: {} } });
  await group.play(async () => {
    const store = server(group);
    void announceElsewhere(group, store(), traits, 10);
    const startMs = group.runtime.monotonicMs();
    await group.consume({ groupId: 'billing', topics: [/^pay/], dedup: dedupOn(store()), handle });
    expect(group.runtime.monotonicMs() - startMs).toBeLessThan(1_000);
  });
});

test('D1: a second group is refused although the broker takes long to list the topics', async () => {
  const group = newGroup();
  await group.play(async () => {
    const store = server(group);
    await group.consume({ groupId: 'billing', dedup: dedupOn(store()), handle });
    await group.pause(61_234);
    const transport = group.cluster.transport();
    const request = transport.request.bind(transport);
    transport.request = (async (...given: Parameters<typeof request>) => {
      if (given[3]?.connection === 'topics') await group.pause(8_000);
      return request(...given);
    }) as typeof request;
    const options = { groupId: 'shipping', topics: [/^pay/], transport, dedup: dedupOn(store()), handle };
    await expect(group.consume(options)).rejects.toMatchObject(refused);
  });
});

test('D1: a second group is refused at once although the first has been down for half an hour', async () => {
  const group = newGroup();
  await group.play(async () => {
    const store = server(group);
    await registerElsewhere(store(), { groupId: 'billing' });
    await group.pause(1_800_000);
    const startMs = group.runtime.monotonicMs();
    for (const _ of ['first try', 'restart'])
      await expect(group.consume({ groupId: 'mail', dedup: dedupOn(store()), handle })).rejects.toMatchObject(refused);
    expect(group.runtime.monotonicMs() - startMs).toBeLessThan(1_000);
    await group.consume({ groupId: 'billing', dedup: dedupOn(store()), handle });
  });
});

test('D1: after a rename, the new group needs its from no more, and the old one can come back', async () => {
  const group = newGroup();
  await group.play(async () => {
    const store = server(group);
    await registerElsewhere(store(), { groupId: 'billing' });
    const start = (groupId: string, more = {}) => group.consume({ groupId, dedup: dedupOn(store()), handle, ...more });
    await start('invoicing', { from });
    await start('invoicing');
    await start('billing');
    await expect(start('mail')).rejects.toMatchObject(refused);
  });
});

test('D1: of two groups that register at the same moment, one is refused, also at its restart', async () => {
  const group = newGroup();
  await group.play(async () => {
    const store = server(group);
    const watchOf = (groupId: string) => dedupOn(store()).watchGroup!(groupId, false)!;
    const register = () => Promise.all(['mail', 'billing'].map((each) => watchOf(each).register(['payments'])));
    expect([await register(), await register()]).toMatchObject(Array(2).fill([refused, null]));
    expect(await store().announce!(`sendonce groups ${shop}`, '{}', Infinity)).toEqual(
      expect.arrayContaining([expect.objectContaining({ entry: expect.stringContaining('mail') })]),
    );
    await dedupOn(store()).watchGroup!('mail', true)!.register(['payments']);
    expect(await register(), 'once the refused one has taken over').toEqual([null, null]);
  });
});

test('D1: a further member of the first group does not let the second group in', async () => {
  const group = newGroup();
  await group.play(async () => {
    const store = server(group);
    /** Reads the empty register at once, and writes its entry after `writeMs`. */
    const register = (groupId: string, writeMs: number, readMs = 0) => {
      const announce: LeaseStore['announce'] = async (list, entry, keepMs) => {
        const isWrite = entry.includes('"topics":["payments"]');
        if (isWrite) await group.pause(writeMs);
        const found = await store().announce!(list, entry, keepMs);
        if (isWrite) await group.pause(readMs);
        return found;
      };
      return dedupOn({ ...store(), announce }).watchGroup!(groupId, false)!.register(['payments']);
    };
    const outcomes = await Promise.all([register('billing', 10), register('mail', 20, 20), register('billing', 30)]);
    expect(outcomes).toMatchObject([null, refused, null]);
  });
});

test.each([{}, { takesOver: true }])(
  'D1: a namespace’s own group waits only for a group that runs: %j',
  async (more) => {
    const store = server(newGroup())();
    const register = (groupId: string, keys = store) =>
      dedupOn(keys).watchGroup!(groupId, false)!.register(['payments']);
    await registerElsewhere(store, { groupId: 'mail', ...more });
    const entry = JSON.stringify({ groupId: 'mail', topics: ['payments'], scope: 'topic', mayTakeOver: false });
    const announce: LeaseStore['announce'] = async (...request) =>
      request[0] === shop ? [{ entry, atMs: Date.now() }] : store.announce!(...request);
    expect((await register(shop, { ...store, announce }))?.message).toContain('Give "mail" its own namespace');
    expect(await register(shop)).toBeNull();
    expect([await register('mail')]).toMatchObject(['takesOver' in more ? null : refused]);
  },
);

test.each([
  ['started during an outage of the store', ['payments'], 'payments'],
  ['has come to share a topic through a pattern', [/^pay/], 'payouts'],
])('D1: a group that %s stops, so that the other gets every event', async (_, topics, topic) => {
  const group = newGroup();
  await group.play(async () => {
    const store = server(group);
    const other = 'ledger';
    const handled: string[] = [];
    const start = (groupId: string, own: (string | RegExp)[], keys = store()) =>
      group.consume({
        ...{ groupId, topics: own, metadataMaxAgeMs: 5_000 },
        ...{ dedup: dedupOn(keys), handle: () => void handled.push(groupId) },
      });
    const staying = await start(other, [topic]);
    await group.pause(61_234);
    let isDown = topic === 'payments';
    const announce: LeaseStore['announce'] = (...request) =>
      isDown ? Promise.reject(new Error('down')) : store().announce!(...request);
    const mail = await start('mail', topics, { ...store(), announce });
    isDown = false;
    if (topic === 'payouts') group.cluster.createTopic(topic);
    await group.pause(90_000);
    expect(JSON.stringify(mail.health().blocked)).toMatch(/Give .{1,2}mail.{1,2} its own namespace/);
    expect([mail.health().canHandle, reported(staying)]).toEqual([false, []]);

    // The other group's deploy neither is refused nor lets the stopped one take its events.
    await staying.close();
    await group.pause(120_000);
    const producer = await group.producer();
    await producer.send({ topic, value: 'paid', ...keyed });
    await group.pause(30_000);
    await start(other, [topic]);
    await group.pause(30_000);
    expect(handled).toEqual([other]);
  });
});

test.each([
  ['may be taking over', { mayTakeOver: true }],
  ['runs an earlier release', {}],
  ['is being refused', { mayTakeOver: false, isStarting: true }],
  ['shares only a dead-letter topic that the pattern matches', { mayTakeOver: false, topics: ['payments.dlq'] }],
  ['is the one to stop', { mayTakeOver: false, groupId: 'shipping' }],
])('D1: a running group goes on if another one in its namespace %s', async (_, traits) => {
  const group = new SimulatedGroup(1, { topics: { payments: {}, 'payments.dlq': {} } });
  await group.play(async () => {
    const store = server(group);
    const handle = vi.fn();
    const billing = await group.consume({ groupId: 'billing', topics: [/^pay/], dedup: dedupOn(store()), handle });
    await announceElsewhere(group, store(), traits, 12);
    await group.send(['paid'], 0, keyed);
    await group.pause(5_000);
    expect([billing.health().canHandle, handle.mock.calls.length]).toEqual([true, 1]);
  });
});

/** Announces a group of another process every five seconds, `times` times. */
async function announceElsewhere(group: SimulatedGroup, store: LeaseStore, traits: object, times: number) {
  const entry = JSON.stringify({ groupId: 'audit', topics: ['payments'], scope: 'topic', ...traits });
  for (let left = times; left > 0; left--) await store.announce!(shop, entry, 60_000).then(() => group.pause(5_000));
}

test.each([
  ['keeps being refused', { mayTakeOver: false, isStarting: true }],
  ['has taken over in a rename that is now rolled back', { mayTakeOver: true }],
  ['uses a KafkaJS adapter', {}],
  ['reads another topic', { mayTakeOver: false, topics: ['payments.dlq'] }],
])('D1: a group starts at once if an unregistered one in its namespace %s', async (_, traits) => {
  const group = newGroup();
  await group.play(async () => {
    const store = server(group);
    void announceElsewhere(group, store(), traits, 10);
    const startMs = group.runtime.monotonicMs();
    await group.consume({ groupId: 'billing', dedup: dedupOn(store()), handle });
    expect(group.runtime.monotonicMs() - startMs).toBeLessThan(500);
  });
});

test.each([
  ['just now', 0, refused],
  ['an hour ago', 3_600_000, null],
])('D1: a group meets one of release 0.13.0, which has only announced itself, %s', async (_, ageMs, expected) => {
  const entry = JSON.stringify({ groupId: 'audit', topics: ['payments'], scope: 'topic', mayTakeOver: false });
  const announce = async (list: string) => (list === shop ? [{ entry, atMs: Date.now() - ageMs }] : []);
  const watch = dedupOn({ ...server(newGroup())(), announce }).watchGroup!('billing', false)!;
  expect([await watch.register(['payments'])]).toMatchObject([expected]);
});

test('D1: a group takes over from one that its own process has just closed', async () => {
  const group = newGroup();
  await group.play(async () => {
    const store = server(group);
    const startMs = group.runtime.monotonicMs();
    for (const groupId of ['test-1', 'test-2'])
      await (await group.consume({ groupId, dedup: dedupOn(store()), handle })).close();
    expect(group.runtime.monotonicMs() - startMs).toBeLessThan(5_000);
  });
});

test('a store that does not respond to the check delays close() by a second at most', async () => {
  const group = newGroup();
  await group.play(async () => {
    const store = { ...server(group)(), announce: () => new Promise<never>(() => {}) };
    const consumer = await group.consume({ dedup: dedupOn(store, { storeTimeoutMs: 1_000 }), handle });
    await group.pause(6_000);
    const startMs = group.runtime.monotonicMs();
    await consumer.close();
    expect(group.runtime.monotonicMs() - startMs).toBeLessThan(1_500);
  });
});
