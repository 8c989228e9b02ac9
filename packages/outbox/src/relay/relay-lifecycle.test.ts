import type { Producer } from '@sendonce/producer-core';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { RelayInfo } from '../model/hooks.ts';
import { type OutboxRelay, Relay } from './relay.ts';
import { table, tooLarge, useRelays } from './relays.testkit.ts';

const setUp = useRelays();
const rarePolls = { pollIntervalMs: 60_000 };
const containing = (text: string) => expect.stringContaining(text);
const outcomeOf = (promise: Promise<void>) => {
  const outcome: { value: unknown } = { value: 'pending' };
  promise.then(
    () => Object.assign(outcome, { value: 'resolved' }),
    (value: unknown) => Object.assign(outcome, { value }),
  );
  return outcome;
};

/** Returns the members of a producer that a test can change, and the option `wrap` that installs them. */
function changeable() {
  const members: { -readonly [Name in keyof Producer]?: Producer[Name] } = {};
  const cannotSend = (producer: Producer) => {
    const health = { ...producer.health(), canSend: false, reason: 'no broker' };
    members.health = () => health;
  };
  return { members, cannotSend, wrap: () => members };
}

it('a relay starts, publishes and closes, and its health and hooks tell each step', async () => {
  const { runtime, cluster, start, add, sent, rows, holder } = await setUp();
  const held = cluster.faults.holdReplies({ topic: 'orders' });
  const headers = { 'idempotency-key': 'a' };
  await add({ topic: 'orders', value: 'a', headers }, { topic: 'orders', value: 'later', delayMs: 3_600_000 });
  const seen: string[] = [];
  const note = ({ table: name, health }: RelayInfo) => void seen.push(`${name} ${health().state}`);
  const hooks = { aroundRelay: (_: unknown, info: RelayInfo) => note(info), onRelayClosed: note };
  const { relay, logs } = await start({ outbox: { hooks }, ...rarePolls });
  const unknown = { backlog: null, oldestAgeMs: null, delayed: null, failedRows: null, failed: [], measuredAt: null };
  const idle = { ...unknown, canPublish: false, blockedTopics: [], bufferedRows: 0, bufferedBytes: 0 };
  expect(relay.health()).toEqual({ ...idle, state: 'starting', reason: 'The relay is starting.', published: 0 });

  await runtime.advance(600);
  expect(relay.health()).toEqual({
    ...{ state: 'active', canPublish: true, reason: null, backlog: 1, delayed: 1, failedRows: 0, failed: [] },
    ...{ oldestAgeMs: expect.any(Number), measuredAt: containing('2026-01-01T00:00:00'), blockedTopics: [] },
    ...{ bufferedRows: 1, bufferedBytes: 26, published: 0 },
  });
  expect([Relay.waitingTopicsOf(relay), Relay.waitingTopicsOf({} as OutboxRelay)]).toEqual([['orders'], []]);
  const flushing = outcomeOf(relay.flush());
  await runtime.advance(10);
  expect(flushing.value).toBe('pending');
  held.release();
  await runtime.advance(30);
  expect([flushing.value, sent(), await rows(), Relay.waitingTopicsOf(relay)]).toEqual(['resolved', ['a'], [], []]);

  const closing = relay[Symbol.asyncDispose]() as Promise<void>;
  expect([relay.close() === closing, relay.health().state]).toEqual([true, 'closing']);
  await runtime.runUntilSettled(closing);
  expect(relay.health()).toEqual({ ...idle, state: 'closed', reason: 'The relay is closed.', published: 1 });
  expect([await holder(), seen]).toEqual([null, [`public.${table} starting`, `public.${table} closed`]]);
  expect(logs.map(({ message }) => message)).toEqual([containing('is active')]);
  await expect(relay.flush()).rejects.toMatchObject({ code: 'OUTBOX_RELAY_CLOSED' });
});

describe('the lease', () => {
  it.each(['acks', 'state'] as const)(
    'O2: is released, and nothing is sent, while the producer’s %s could lose records',
    async (member) => {
      const { runtime, start, add, sent, holder } = await setUp();
      const { members, wrap } = changeable();
      const { relay, producer, postgres, warnings } = await start({ wrap, leaseMs: 300 });
      await runtime.advance(50);
      // A pool replaces its producer, and the new one may have other options.
      if (member === 'acks') members.guarantees = { ...producer.guarantees, acks: 'leader' };
      else members.state = 'initializing';
      await runtime.advance(60);
      await add('a');
      await runtime.advance(300);
      expect([await holder(), sent(), postgres.count('release')]).toEqual([null, [], 1]);
      expect(relay.health()).toMatchObject({ state: 'standby', canPublish: member === 'state' });
      expect(warnings()).toEqual(member === 'acks' ? ['SENDONCE_OUTBOX_BLOCKED'] : []);
      delete members[member === 'acks' ? 'guarantees' : 'state'];
      await runtime.advance(150);
      expect(sent()).toEqual(['a']);
    },
  );

  it('O2: is not taken with acks: none either', async () => {
    const { runtime, instance, add, sent, holder } = await setUp();
    await add('a');
    const { members, wrap } = changeable();
    const { outbox, producer, relayOptions } = await instance({ wrap });
    Object.assign(members, { state: 'initializing', guarantees: { ...producer.guarantees, acks: 'none' } });
    outbox.startRelay(relayOptions);
    members.state = 'ready';
    await runtime.advance(600);
    expect([await holder(), sent()]).toEqual([null, []]);
  });

  it('has one holder, who sends each event once, and passes to the other relay when that one closes', async () => {
    const { runtime, start, add, sent } = await setUp();
    const first = await start({ leaseMs: 300 });
    const second = await start({ leaseMs: 300, ...rarePolls });
    await add('a');
    await runtime.advance(450);
    expect([sent(), first.postgres.count('release')]).toEqual([['a'], 0]);
    expect(second.relay.health()).toMatchObject({ state: 'standby', canPublish: true, reason: null, published: 0 });
    expect(second.logs.map(({ message }) => message)).toEqual([containing('is on standby')]);
    await runtime.runUntilSettled(first.relay.close());
    await add('b');
    await runtime.advance(110);
    expect([sent(), second.relay.health().state]).toEqual([['a', 'b'], 'active']);
  });

  it('is offered by a relay that cannot send, after its first term', async () => {
    const { runtime, start, add, sent } = await setUp();
    const { cannotSend, wrap } = changeable();
    const first = await start({ leaseMs: 300, wrap, ...rarePolls });
    const second = await start({ leaseMs: 300, ...rarePolls });
    await runtime.advance(1);
    cannotSend(first.producer);
    await add('a');
    await runtime.advance(249);
    expect(first.relay.health()).toMatchObject({ state: 'active', canPublish: false, reason: containing('no broker') });
    await runtime.advance(300);
    expect([sent(), second.relay.health().published]).toEqual([['a'], 1]);
    expect(first.warnings()).toEqual(['SENDONCE_OUTBOX_BLOCKED']);
  });

  it('stays free for three polls after an offer, and is then taken back', async () => {
    const { runtime, start, holder } = await setUp();
    const { cannotSend, wrap } = changeable();
    const { producer } = await start({ leaseMs: 300, wrap, ...rarePolls });
    cannotSend(producer);
    await runtime.advance(550);
    expect(await holder()).toBeNull();
    await runtime.advance(100);
    expect(await holder()).not.toBeNull();
  });

  it('is no longer claimed by a relay that cannot renew it, which warns once, and resumes', async () => {
    const { runtime, start, add, sent } = await setUp();
    const { relay, postgres, logs, warnings } = await start({ leaseMs: 300 });
    await runtime.advance(50);
    const heal = postgres.fail('lease');
    await runtime.advance(300);
    await add('a');
    await runtime.advance(200);
    const failing = { state: 'standby', canPublish: false, reason: containing('Connection refused'), backlog: null };
    expect([relay.health(), sent()]).toMatchObject([failing, []]);
    heal();
    await runtime.advance(900);
    expect([sent(), warnings()]).toEqual([['a'], ['SENDONCE_OUTBOX_DATABASE']]);
    expect(logs.filter(({ message }) => message.includes('use the database again'))).toHaveLength(1);
  });
});

describe('close', () => {
  it('publishes the backlog, and leaves no timer behind', async () => {
    const { runtime, start, add, sent, rows } = await setUp();
    const { relay, producer, warnings } = await start(rarePolls);
    await add('a', 'b');
    await runtime.runUntilSettled(relay.close());
    expect([sent(), await rows(), warnings()]).toEqual([['a', 'b'], [], []]);
    await runtime.runUntilSettled(producer.close());
    await runtime.advance(100);
    expect(runtime.describePending().filter((task) => task.includes('the runtime'))).toEqual([]);
  });

  it('keeps the lease until Kafka has responded and the row is deleted, so that the next relay repeats nothing', async () => {
    const { runtime, cluster, start, add, sent, rows, holder } = await setUp();
    const held = cluster.faults.holdReplies({ topic: 'orders' });
    await add('a', 'b');
    const first = await start({ leaseMs: 150, ...rarePolls });
    const second = await start({ leaseMs: 300, ...rarePolls });
    const closing = outcomeOf(first.relay.close({ timeoutMs: 1_400 }));
    const flushing = outcomeOf(first.relay.flush());
    await runtime.advance(900);
    expect([closing.value, flushing.value]).toMatchObject(['pending', { code: 'OUTBOX_RELAY_CLOSED' }]);
    const release = first.postgres.hold('delete');
    held.release();
    await runtime.advance(200);
    expect([closing.value, first.relay.health().state, sent()]).toEqual(['pending', 'closing', ['a']]);
    const unlock = first.postgres.hold('release');
    release();
    await runtime.advance(1);
    expect([closing.value, await rows()]).toEqual(['pending', ['b']]);
    unlock();
    await runtime.advance(250);
    expect([closing.value, sent(), second.relay.health().published]).toEqual(['resolved', ['a', 'b'], 1]);
    expect([await holder(), first.warnings()]).toEqual([expect.any(String), ['SENDONCE_OUTBOX_BACKLOG']]);
  });

  it.each([
    ['cannot be reached', 8_000, 200],
    ['has too few replicas', 8_000, 200],
    ['has too few replicas', 100, 5_200],
  ])('ends early if Kafka %s for %i ms, and the next relay sends each event once', async (fault, outageMs, closeMs) => {
    const { runtime, cluster, start, add, sent } = await setUp();
    await add('a');
    const { relay, producer, kafka } = await start({ leaseMs: 60_000 });
    await runtime.advance(500);
    if (fault === 'cannot be reached') kafka.isCut = true;
    else cluster.faults.injectError(19, { topic: 'orders', times: Number.POSITIVE_INFINITY });
    await add('b', 'c');
    await runtime.advance(outageMs / 2);
    await add({ topic: 'orders', key: 'other', value: 'd' });
    await runtime.advance(outageMs / 2);
    const closing = relay.close({ timeoutMs: 60_000 }).then(() => producer.close());
    await runtime.runUntilSettled(closing, { untilMs: runtime.monotonicMs() + closeMs });
    cluster.faults.clear();
    await runtime.runUntilSettled((await start()).relay.flush());
    expect([sent().filter((value) => value !== 'd'), sent().length]).toEqual([['a', 'b', 'c'], 4]);
  });

  it('goes on retrying a record that Kafka may have stored, so that the next relay does not repeat it', async () => {
    const { runtime, cluster, start, add, sent, rows } = await setUp();
    const { relay } = await start({ leaseMs: 60_000 });
    cluster.faults.injectError(20, { topic: 'orders', times: Number.POSITIVE_INFINITY }, { when: 'after' });
    await add('a');
    await runtime.advance(8_000);
    const closing = outcomeOf(relay.close({ timeoutMs: 60_000 }));
    await runtime.advance(8_000);
    expect(closing.value).toBe('pending');
    cluster.faults.clear();
    await runtime.advance(2_000);
    expect([closing.value, sent(), await rows()]).toEqual(['resolved', ['a'], []]);
  });

  it('stops waiting for a record in time to release the lease, and counts only earlier events as left', async () => {
    const { runtime, start, add, rows, holder } = await setUp();
    await add('a');
    const { relay, logs } = await start({ wrap: () => ({ send: () => new Promise(() => {}) }), ...rarePolls });
    const closing = outcomeOf(relay.close({ timeoutMs: 100 }));
    await runtime.advance(70);
    await add('b');
    expect(closing.value).toBe('pending');
    await runtime.advance(15);
    expect([closing.value, await holder(), await rows()]).toEqual(['resolved', null, ['a', 'b']]);
    expect(logs.at(-1)).toMatchObject({ code: 'SENDONCE_OUTBOX_BACKLOG', message: containing('1 row unpublished') });
  });

  it.each([0, 2])('does not wait for a closed producer, and warns if %i events are left', async (count) => {
    const { runtime, start, add, sent } = await setUp();
    const { relay, producer, logs } = await start(rarePolls);
    await runtime.advance(10);
    await runtime.runUntilSettled(producer.close());
    await add(...Array(count).fill('a'));
    await runtime.runUntilSettled(relay.close(), { untilMs: runtime.monotonicMs() + 1 });
    expect([sent(), logs.slice(1).map(({ message }) => message)]).toEqual([[], count ? [containing('2 rows')] : []]);
  });

  it('waits for a producer pool that is still starting, even without a time limit', async () => {
    const { runtime, start, add, sent } = await setUp();
    const { members, wrap } = changeable();
    members.state = 'initializing';
    await add('a');
    const { relay } = await start({ wrap, leaseMs: 150 });
    const closing = relay.close({ timeoutMs: Number.POSITIVE_INFINITY });
    await runtime.advance(20);
    delete members.state;
    await runtime.runUntilSettled(closing);
    expect(sent()).toEqual(['a']);
  });

  it('does not leave the lease taken by a request that was on its way', async () => {
    const { runtime, instance, holder } = await setUp();
    const { outbox, postgres, relayOptions } = await instance();
    const release = postgres.hold('lease');
    const closing = outbox.startRelay(relayOptions).close();
    await runtime.advance(50);
    release();
    await runtime.runUntilSettled(closing);
    expect(await holder()).toBeNull();
  });

  it.each([
    ['hold', 100, []],
    ['fail', 0, ['SENDONCE_OUTBOX_DATABASE']],
  ] as const)('ends if every request is made to %s, and the relay then stays away', async (fault, tookMs, codes) => {
    const { runtime, start, add, sent } = await setUp();
    const { relay, postgres, warnings } = await start({ leaseMs: 150, pollIntervalMs: 20 });
    await runtime.advance(10);
    const heal = postgres[fault]('any');
    await runtime.runUntilSettled(relay.close({ timeoutMs: 100 }), { untilMs: runtime.monotonicMs() + tookMs });
    expect([relay.health().state, warnings()]).toEqual(['closed', codes]);
    await add('a');
    heal();
    await runtime.advance(10);
    const requests = postgres.count('any');
    await runtime.advance(5_000);
    expect([sent(), postgres.count('any')]).toEqual([[], requests]);
  });

  it('rejects an invalid timeout, and the relay goes on', async () => {
    const { runtime, start } = await setUp();
    const { relay } = await start();
    await expect(relay.close({ timeoutMs: -1 })).rejects.toMatchObject({ code: 'CONFIG' });
    await runtime.advance(1);
    expect(relay.health().state).toBe('active');
  });
});

describe('flush rejects', () => {
  it('for a failed row, which health names at once, and resolves after the row has been discarded', async () => {
    const { runtime, start, add, sent } = await setUp();
    const { relay, outbox, logs } = await start();
    await runtime.advance(10);
    await add(tooLarge('a'), { topic: 'tiny', key: 'k', value: 'b' });
    await expect(runtime.runUntilSettled(relay.flush())).rejects.toMatchObject({ code: 'OUTBOX_ROW_FAILED' });
    await runtime.advance(10);
    const failing = { canPublish: true, reason: containing('Row 1 for topic tiny'), failedRows: 1 };
    expect(relay.health()).toMatchObject({ ...failing, failed: [{ id: '1' }] });
    expect(logs.at(-1)).toMatchObject({ code: 'SENDONCE_OUTBOX_ROW_FAILED', topic: 'tiny' });
    await outbox.discard({ id: '1' });
    await runtime.runUntilSettled(relay.flush());
    expect([sent('tiny'), relay.health()]).toMatchObject([['b'], { reason: null, failedRows: 0 }]);
  });

  it('after its timeout, and says why', async () => {
    const { runtime, cluster, start, add, rows } = await setUp();
    cluster.faults.holdReplies({ topic: 'orders' });
    await add('a');
    const { cannotSend, wrap } = changeable();
    const [active, standby] = [await start({ wrap }), await start()];
    const expectTimeout = ({ relay }: typeof active, text: string) =>
      expect(runtime.runUntilSettled(relay.flush({ timeoutMs: 5 }))).rejects.toMatchObject({
        code: 'OUTBOX_FLUSH_TIMEOUT',
        message: containing(text),
      });
    await expectTimeout(active, 'Raise timeoutMs');
    await expectTimeout(standby, 'Another relay has the lease');
    cannotSend(active.producer);
    await expectTimeout(active, 'no broker');
    active.postgres.fail('flush');
    await expectTimeout(active, 'Connection refused');
    expect(await rows()).toEqual(['a']);
  });
});

it.each([
  ['flush', (relay: OutboxRelay) => void relay.flush()],
  ['a commit', (relay: OutboxRelay) => (relay as Relay).noteCommit()],
  ['a retry', (relay: OutboxRelay) => (relay as Relay).refresh()],
  ['an add', (relay: OutboxRelay) => (relay as Relay).expectRows()],
])('%s ends an idle relay’s pause', async (_, call) => {
  const { runtime, start, add, sent } = await setUp();
  const { relay } = await start({ pollIntervalMs: undefined });
  await runtime.advance(10);
  await add('a');
  call(relay);
  await runtime.advance(10);
  expect(sent()).toEqual(['a']);
});

describe('the count of the backlog', () => {
  it('O2: finds a row that has reappeared behind the cursor, and disturbs no record in flight', async () => {
    const { db, runtime, cluster, start, add, sent } = await setUp();
    await add('a');
    const { relay } = await start({ pollIntervalMs: 500 });
    await runtime.advance(1_100);
    const held = cluster.faults.holdReplies({ topic: 'orders' });
    await add('b');
    await runtime.advance(1_500);
    held.release();
    await runtime.advance(1_000);
    await db.exec(`INSERT INTO ${table} (id, topic, value) VALUES (2, 'wide', 'restored')`);
    await runtime.advance(300);
    expect([sent(), sent('wide'), relay.health().measuredAt]).toEqual([['a', 'b'], [], containing('00:00:02')]);
    await runtime.advance(700);
    expect([sent(), sent('wide')]).toEqual([['a', 'b'], ['restored']]);
  });

  it('warns once that Postgres does not keep sent events, and stays silent once it does', async () => {
    const { db, runtime, start } = await setUp();
    const first = await start({ outbox: { keepSentMs: 60_000 }, ...rarePolls });
    await runtime.advance(10);
    expect(first.warnings()).toHaveLength(1);
    await runtime.advance(2_100);
    const pending = { code: 'SENDONCE_MIGRATION_PENDING', message: containing('--keep-sent 60s') };
    expect(first.logs.filter(({ code }) => code)).toMatchObject([pending]);
    onTestFinished(
      async () => void (await db.exec(`DROP FUNCTION ${table}_v5_keep CASCADE; DROP TABLE ${table}_v5_sent`)),
    );
    await first.outbox.ensureSchema();
    const second = await start({ outbox: { keepSentMs: 60_000 }, ...rarePolls });
    const longer = await start({ outbox: { keepSentMs: 61_000 }, ...rarePolls });
    await runtime.advance(10);
    expect([second.warnings(), longer.warnings()]).toEqual([[], [pending.code]]);
  });
});

describe('health', () => {
  it('names a topic whose sends fail, and the log does so once', async () => {
    const { runtime, start, add } = await setUp();
    await add('a');
    await runtime.advance(100);
    const send = () => Promise.reject(new Error('quota'));
    const { relay, logs } = await start({ wrap: () => ({ send }), ...rarePolls });
    const since = new Date(runtime.wallClockMs()).toISOString();
    await runtime.advance(1_100);
    expect(relay.health()).toMatchObject({
      canPublish: true,
      reason: containing('Topic orders is blocked: quota'),
      blockedTopics: [{ topic: 'orders', id: '1', reason: 'quota', since }],
    });
    const blocked = { code: 'SENDONCE_OUTBOX_BLOCKED', topic: 'orders', err: { message: 'quota' } };
    expect(logs.filter(({ code }) => code)).toMatchObject([blocked]);
    void relay.close();
    expect(relay.health().blockedTopics).toEqual([]);
  });

  it.each(['read', 'lease'] as const)('names a database that has not answered a %s for five seconds', async (kind) => {
    const { runtime, instance } = await setUp();
    const { outbox, postgres, relayOptions } = await instance({ leaseMs: 60_000 });
    postgres.hold('measure');
    postgres.hold(kind);
    const relay = outbox.startRelay(relayOptions);
    await runtime.advance(4_999);
    expect(relay.health().reason ?? '').not.toContain('database');
    await runtime.advance(1);
    expect(relay.health()).toMatchObject({ canPublish: false, reason: containing('has not responded for 5 s') });
  });

  it.each(['read', 'measure'] as const)('names the error of a %s', async (kind) => {
    const { runtime, instance } = await setUp();
    const { outbox, postgres, relayOptions, logs } = await instance();
    postgres.fail(kind);
    const relay = outbox.startRelay(relayOptions);
    await runtime.advance(550);
    expect(relay.health()).toMatchObject({ canPublish: false, reason: containing('Connection refused') });
    expect(logs.map(({ message }) => message).join()).not.toContain('again');
  });

  it('names delayed events that the role may not move', async () => {
    const { db, runtime, start, add } = await setUp();
    await add({ topic: 'orders', value: 'a', at: 0 });
    await db.exec(`SELECT pg_stat_force_next_flush(); CREATE ROLE limited;
      GRANT ALL ON ${table}, ${table}_lease, ${table}_v6_home, ${table}_commit_seq TO limited`);
    await db.exec('SET ROLE limited');
    onTestFinished(async () => void (await db.exec('RESET ROLE; DROP OWNED BY limited; DROP ROLE limited')));
    const { relay, warnings } = await start(rarePolls);
    await runtime.advance(550);
    expect([relay.health().reason, warnings()]).toEqual([
      containing('Delayed events wait'),
      ['SENDONCE_OUTBOX_BLOCKED'],
    ]);
  });
});
