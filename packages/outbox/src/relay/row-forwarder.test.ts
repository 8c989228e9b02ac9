/**
 * What a relay sends and deletes. A relay also looks for rows behind its cursor every two seconds, which would hide a skipped row. So the
 * tests of the cursor end sooner.
 */
import { pgliteStore } from '@sendonce/consumer-dedup/postgres';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { Producer, ProducerRecord, RecordMetadata, SendOptions } from '@sendonce/producer-core';
import { describe, expect, it, vi } from 'vitest';
import { withdrawnError } from '../model/errors.ts';
import type { OutboxHooks, RelayedRow } from '../model/hooks.ts';
import { numbers, table, tooLarge, useRelays } from './relays.testkit.ts';

const setUp = useRelays();
const small = (value: string, key = 'k') => ({ topic: 'tiny', key, value });

/** Wraps a producer, so that `instead` decides the result of the first send of the record with this value. */
const once =
  (value: string, instead: (send: () => Promise<unknown>) => Promise<unknown>) =>
  (producer: Producer): Partial<Producer> => {
    let hasStruck = false;
    return {
      send(record: ProducerRecord, options?: SendOptions) {
        if (hasStruck || String(record.value) !== value) return producer.send(record, options);
        hasStruck = true;
        return instead(() => producer.send(record, options)) as Promise<RecordMetadata>;
      },
    };
  };

describe('O2: a row', () => {
  it('is sent once, and stays in the table until Kafka has acknowledged it', async () => {
    const { runtime, cluster, start, add, sent, rows } = await setUp();
    const held = cluster.faults.holdReplies({ topic: 'orders' });
    await add('a', 'b');
    const { relay, warnings } = await start();
    await runtime.advance(350);
    expect([sent(), await rows(), relay.health().published]).toEqual([['a'], ['a', 'b'], 0]);
    held.release();
    await runtime.advance(250);
    expect([sent(), await rows(), warnings()]).toEqual([['a', 'b'], [], []]);
    expect(relay.health()).toMatchObject({ published: 2, bufferedRows: 0 });
  });

  it('arrives with every field, and with an idempotency key that no hook can replace', async () => {
    const { runtime, cluster, start, add } = await setUp();
    const fields = { key: 'ké,y', value: null, partition: 2, timestamp: runtime.wallClockMs() - 1 };
    await add({ topic: 'wide', headers: { 'idempotency-key': 'own', note: 'a,b' }, ...fields });
    const onRecord = () => ({ headers: { 'idempotency-key': 'hook', note: 'a,b' } });
    await start({ producer: { hooks: { onRecord } } });
    await runtime.advance(50);
    expect(cluster.records('wide')).toMatchObject([{ ...fields, headers: { 'idempotency-key': 'own', note: 'a,b' } }]);
  });

  it.each<[string, () => Promise<never>]>([
    ['rejects', () => Promise.reject(new Error('down'))],
    ['rejects with null', () => Promise.reject(null)],
    [
      'throws',
      () => {
        throw new Error('down');
      },
    ],
  ])('is sent again, before the next of its key, if the producer %s', async (_, instead) => {
    const { runtime, start, add, sent, rows } = await setUp();
    await add('a', 'b');
    const { relay } = await start({ wrap: once('a', instead) });
    await runtime.advance(450);
    expect([sent(), await rows(), relay.health().published]).toEqual([['a', 'b'], [], 2]);
  });

  it.each(['fail', 'hold'] as const)('is not sent again while its deletion is made to %s', async (fault) => {
    const { runtime, start, add, sent, rows } = await setUp();
    await add('a');
    const { postgres, warnings } = await start();
    const heal = postgres[fault]('delete');
    await runtime.advance(500);
    expect([sent(), await rows()]).toEqual([['a'], ['a']]);
    if (fault === 'fail') expect(warnings()).toEqual(['SENDONCE_OUTBOX_DATABASE']);
    else expect(postgres.count('delete')).toBe(1);
    heal();
    await add('b');
    await runtime.advance(900);
    expect([sent(), await rows()]).toEqual([['a', 'b'], []]);
  });

  it('that is acknowledged during the deletion of another is deleted too', async () => {
    const { runtime, cluster, start, add, sent, rows } = await setUp();
    const held = cluster.faults.holdReplies({ topic: 'orders', nth: 2 });
    await add('a', 'b');
    const { postgres } = await start();
    const release = postgres.hold('delete');
    await runtime.advance(150);
    held.release();
    await runtime.advance(50);
    release();
    await runtime.advance(250);
    expect([sent(), await rows()]).toEqual([['a', 'b'], []]);
  });
});

describe('O3: a row that Kafka refuses', () => {
  it('holds back its own key until it is discarded', async () => {
    const { runtime, operator, start, add, sent, rows } = await setUp();
    await add(small('a'), tooLarge('b'), small('c'), small('other', 'j'));
    const { warnings } = await start();
    await runtime.advance(350);
    await add(small('d'));
    await runtime.advance(200);
    expect([sent('tiny').sort(), await rows()]).toEqual([['a', 'other'], [...'bcd']]);
    expect(warnings()).toEqual(['SENDONCE_OUTBOX_ROW_FAILED']);
    await operator.discard({ id: '2' });
    await runtime.advance(250);
    expect([sent('tiny').slice(2), await rows()]).toEqual([['c', 'd'], []]);
  });

  it.each(['fail', 'hold'] as const)('is not overtaken, or reported, while marking it is made to %s', async (fault) => {
    const { runtime, operator, start, add, sent, rows } = await setUp();
    await add(tooLarge('a'), small('b'));
    const { postgres, warnings } = await start();
    const heal = postgres[fault]('markFailed');
    await runtime.advance(400);
    expect(warnings()).not.toContain('SENDONCE_OUTBOX_ROW_FAILED');
    heal();
    await runtime.advance(700);
    expect([sent('tiny'), await rows(), postgres.count('delete')]).toEqual([[], ['a', 'b'], 0]);
    expect((await operator.stats()).failed).toMatchObject([{ id: '1', code: 'RECORD_TOO_LARGE' }]);
  });
});

describe('O3: the backlog of a key', () => {
  it('shares batches, and keeps its order where one is full', async () => {
    const { runtime, start, add, sent, rows } = await setUp();
    await add(...numbers(30).map((value) => value.padEnd(200)));
    const { relay, producer } = await start({ producer: { batchSize: 2_048 } });
    await runtime.advance(150);
    expect([sent(), await rows(), relay.health().published]).toEqual([numbers(30), [], 30]);
    expect(producer.stats()).toMatchObject({ recordsNotStored: 0 });
    expect(producer.stats().requests).toBeLessThan(15);
  });

  it('keeps its order if a hook makes a record too large for the batch of those before it', async () => {
    const { runtime, start, add, sent, rows } = await setUp();
    await add(...numbers(6));
    const onRecord = ({ value }: ProducerRecord) =>
      String(value) === '4' ? { headers: { baggage: 'b'.repeat(2_000) } } : undefined;
    const { relay } = await start({ producer: { batchSize: 2_048, hooks: { onRecord } } });
    await runtime.advance(150);
    expect([sent(), await rows(), relay.health().published]).toEqual([numbers(6), [], 6]);
  });

  it('goes one record at a time through a producer that cannot keep records in one batch', async () => {
    const { runtime, start, add, sent } = await setUp();
    await add(...numbers(4));
    const failing = once('2', () => Promise.reject(new Error('down')));
    const wrap = (producer: Producer): Partial<Producer> => {
      const { send } = failing(producer);
      return { send: (record, options) => send!(record, { signal: options?.signal }) };
    };
    await start({ wrap });
    await runtime.advance(350);
    expect(sent()).toEqual(numbers(4));
  });

  it('keeps its order if the broker refuses a batch', async () => {
    const { runtime, cluster, start, add, sent, rows } = await setUp();
    cluster.faults.injectError(protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED, { topic: 'orders', nth: 2 });
    await add(...numbers(5));
    await start();
    await runtime.advance(450);
    expect([sent(), await rows()]).toEqual([numbers(5), []]);
  });

  it.each(['2', '3'])('stays in the table until the send of record %s in a batch has succeeded too', async (value) => {
    const { runtime, start, add, sent, rows } = await setUp();
    await add(...numbers(3));
    const { promise, reject } = Promise.withResolvers<never>();
    await start({ wrap: once(value, (send) => send().then(() => promise)) });
    await runtime.advance(250);
    expect(await rows()).toEqual(['2', '3']);
    reject(new Error('The outcome is unknown.'));
    await runtime.advance(350);
    expect([sent(), await rows()]).toEqual([[...'12323'], []]);
  });

  it('is sent once up to a malformed row, which then fails', async () => {
    const { db, runtime, operator, start, add, sent, rows } = await setUp();
    await add(...numbers(5));
    await db.exec(`UPDATE ${table} SET headers = 'nonsense' WHERE id = 4`);
    await start();
    await runtime.advance(250);
    expect([sent(), await rows()]).toEqual([numbers(3), ['4', '5']]);
    expect((await operator.stats()).failed).toMatchObject([{ id: '4', code: 'CONFIG' }]);
  });

  it('goes through a small buffer without waiting for polls', async () => {
    const { runtime, start, add, sent } = await setUp();
    await add(...numbers(12));
    await start({ maxBufferedRows: 4, pollIntervalMs: 60_000 });
    await runtime.advance(90);
    expect(sent()).toEqual(numbers(12));
  });

  it('lets a quiet key go ahead', async () => {
    const { runtime, start, add, sent } = await setUp();
    await add(...numbers(60), { topic: 'orders', key: 'quiet', value: 'quiet' });
    const { postgres } = await start({ maxBufferedRows: 32 });
    await runtime.advance(90);
    expect(sent().filter((value) => value !== 'quiet')).toEqual(numbers(60));
    expect([sent().slice(0, 30).includes('quiet'), postgres.count('scan')]).toEqual([true, 1]);
  });

  it('is read again, in order, after a slow response has made the relay drop most of it for another key', async () => {
    const { runtime, start, add, sent, rows } = await setUp();
    await add(...numbers(16));
    const { promise, reject } = Promise.withResolvers<never>();
    await start({ maxBufferedRows: 16, wrap: once('1', () => promise) });
    await runtime.advance(450);
    await add({ topic: 'orders', key: 'other', value: 'other' });
    await runtime.advance(150);
    expect(sent()).toEqual(['other']);
    reject(new Error('timed out'));
    await runtime.run({ until: () => sent().length > 16, untilMs: 5_000 });
    expect([sent(), (await rows()).includes('1')]).toEqual([['other', ...numbers(16)], false]);
  });
});

describe('O2: the cursor skips no row', () => {
  const restartIds = `ALTER SEQUENCE ${table}_commit_seq RESTART`;
  const insert = (id: number, value: string) =>
    `INSERT INTO ${table} (id, topic, value) VALUES (${id}, 'orders', '${value}')`;

  it('of a transaction that has taken its ID, and commits after a later one', async () => {
    const { db, runtime, start, add, sent } = await setUp();
    const { postgres } = await start();
    postgres.committers = ['slow'];
    await db.exec(`SELECT nextval('${table}_commit_seq')`);
    await add('second');
    await runtime.advance(650);
    await db.exec(insert(1, 'first'));
    postgres.committers = [];
    await runtime.advance(400);
    expect(sent()).toEqual(['second', 'first']);
  });

  it('of such a transaction after a failover, although the lost ID had been settled', async () => {
    const { db, runtime, start, add, sent } = await setUp();
    await add('lost');
    const { postgres } = await start();
    await runtime.advance(350);
    // The new primary lacks the event and the revision, and has given the ID to another transaction.
    await db.exec(`UPDATE ${table}_lease SET revision = 0`);
    postgres.committers = ['slow'];
    await runtime.advance(300);
    await db.exec(insert(1, 'new'));
    postgres.committers = [];
    await runtime.advance(200);
    expect(sent()).toEqual(['lost', 'new']);
  });

  it('whose ID a failover has lost, even if that was the only new one', async () => {
    const { db, runtime, start, add, sent, revision } = await setUp();
    await start();
    await runtime.advance(50);
    const before = await revision();
    await add('lost');
    await runtime.advance(300);
    await db.exec(`UPDATE ${table}_lease SET revision = ${before}; ${insert(1, 'new')}`);
    await runtime.advance(150);
    expect(sent()).toEqual(['lost', 'new']);
  });

  it('after the sequence has been reset', async () => {
    const { db, runtime, start, add, sent } = await setUp();
    await add('a', 'b');
    await start();
    await runtime.advance(350);
    await db.exec(restartIds);
    await add('c');
    await runtime.advance(400);
    expect(sent()).toEqual([...'abc']);
  });

  it('that is back after a database error, because a crash has undone its deletion', async () => {
    const { db, runtime, start, add, sent, rows } = await setUp();
    await add('a');
    const { postgres } = await start();
    await runtime.advance(350);
    const heal = postgres.fail('read');
    await runtime.advance(100);
    await db.exec(insert(1, 'a'));
    heal();
    await runtime.advance(450);
    expect([sent(), await rows()]).toEqual([['a', 'a'], []]);
  });

  it('whose mark as failed a failover has undone', async () => {
    const { db, runtime, start, add, sent, revision } = await setUp();
    await add(tooLarge('a'));
    const { postgres } = await start();
    const release = postgres.hold('markFailed');
    await runtime.advance(150);
    const before = await revision();
    release();
    await runtime.advance(400);
    await db.exec(`UPDATE ${table} SET failed_at = NULL, value = 'a'`);
    await db.exec(`UPDATE ${table}_lease SET revision = ${before}`);
    await runtime.advance(200);
    expect(sent('tiny')).toEqual(['a']);
  });

  it('and yet moves, so that a poll does not scan the deleted rows', async () => {
    const { db, runtime, start, add, sent } = await setUp();
    await add('a');
    await start();
    await runtime.advance(350);
    await db.exec(insert(1, 'behind the cursor'));
    await add('b');
    await runtime.advance(400);
    expect(sent()).toEqual(['a', 'b']);
  });
});

describe('a row that an operator discards', () => {
  it.each([100, 1])('is not sent if it waits for its topic, in a buffer of %i rows', async (maxBufferedRows) => {
    const { runtime, cluster, operator, start, add, sent } = await setUp();
    await add({ topic: 'new', value: 'discarded' });
    const { relay, warnings } = await start({ maxBufferedRows });
    await runtime.advance(150);
    await operator.discard({ topic: 'new' });
    await add('a');
    await runtime.advance(350);
    expect([sent(), relay.health().published, warnings()]).toEqual([['a'], 1, []]);
    cluster.createTopic('new');
    await add({ topic: 'new', value: 'kept' });
    await runtime.advance(1_200);
    expect(sent('new')).toEqual(['kept']);
  });
});

describe('O7: a relay that loses the lease', () => {
  const steal = `UPDATE ${table}_lease SET holder = 'other', revision = revision + 1, expires_at = 'infinity'`;
  const giveBack = `UPDATE ${table}_lease SET holder = NULL, expires_at = '-infinity'`;

  it('notices that at its next read, sends no more, and still deletes what Kafka acknowledges', async () => {
    const { db, runtime, start, add, sent, rows } = await setUp();
    const response = Promise.withResolvers<void>();
    await add('a', 'b');
    const { relay, postgres, logs } = await start({ wrap: once('a', (send) => send().then(() => response.promise)) });
    await runtime.advance(50);
    await db.exec(steal);
    await runtime.advance(100);
    expect([relay.health().state, logs.at(-1)!.message]).toEqual(['standby', expect.stringContaining('standby')]);
    const reads = postgres.count('read');
    response.resolve();
    await runtime.advance(600);
    expect([sent(), await rows(), postgres.count('read')]).toEqual([['a'], ['b'], reads]);
    expect(relay.health().bufferedRows).toBe(0);
  });

  it('keeps the row of a record that it withdraws from the producer, and sends it once it has the lease again', async () => {
    const { db, runtime, start, add, sent, rows } = await setUp();
    await add('a');
    const { kafka } = await start();
    await runtime.advance(50);
    kafka.isCut = true;
    await add('b', 'c');
    await runtime.advance(100);
    await db.exec(steal);
    await runtime.advance(200);
    kafka.isCut = false;
    await runtime.advance(700);
    expect([sent(), await rows()]).toEqual([['a'], ['b', 'c']]);
    await db.exec(giveBack);
    await runtime.advance(1_200);
    expect([sent(), await rows()]).toEqual([[...'abc'], []]);
  });

  it('does not send a withdrawn record again from memory, since another relay may have sent its row', async () => {
    const { db, runtime, start, add, sent } = await setUp();
    await add('a', 'b');
    const { promise, reject } = Promise.withResolvers<void>();
    await start({ wrap: once('a', () => promise) });
    await runtime.advance(50);
    await db.exec(`DELETE FROM ${table} WHERE id = 1`);
    reject(withdrawnError());
    await runtime.advance(300);
    expect(sent()).toEqual(['b']);
  });

  it('does not send the rows that it had read, if it has the lease back before it reads again', async () => {
    const { db, runtime, start, add, sent } = await setUp();
    await add('a', 'b');
    const { promise, resolve } = Promise.withResolvers<void>();
    const sends: string[] = [];
    const aroundSend: OutboxHooks['aroundSend'] = ({ value }) => void sends.push(String(value));
    const wrap = once('a', (send) => send().then(() => promise));
    const { postgres, relay } = await start({ leaseMs: 300, wrap, outbox: { hooks: { aroundSend } } });
    await runtime.advance(50);
    const release = postgres.hold('read');
    await runtime.advance(100);
    // Another relay takes the lease, publishes the rows and closes.
    await db.exec(`${steal}; DELETE FROM ${table}; ${giveBack}`);
    await runtime.advance(200);
    expect(relay.health().state).toBe('active');
    resolve();
    await runtime.advance(50);
    release();
    await runtime.advance(200);
    expect([sent(), sends]).toEqual([['a'], ['a']]);
  });
});

describe('a relay that closes', () => {
  it('waits for the records in flight, deletes their rows, and sends no others', async () => {
    const { runtime, start, add, sent, rows } = await setUp();
    await add('a', 'b', { topic: 'wide', value: 'x' });
    let sends = 0;
    // The responses arrive after the half of the time in which the relay still sends.
    const wrap = (producer: Producer): Partial<Producer> => ({
      async send(record, options) {
        sends++;
        const stored = await producer.send(record, options);
        await new Promise<void>((resolve) => runtime.schedule(record.topic === 'wide' ? 250 : 220, resolve));
        return stored;
      },
    });
    const { relay } = await start({ wrap });
    await runtime.runUntilSettled(relay.close({ timeoutMs: 400 }));
    expect(runtime.monotonicMs()).toBeLessThan(300);
    await runtime.advance(500);
    expect([sent(), sent('wide'), await rows(), sends]).toEqual([['a'], ['x'], ['b'], 2]);
  });

  it('does not wait if no record is in flight', async () => {
    const { runtime, start, holder } = await setUp();
    const { relay } = await start();
    await runtime.advance(10);
    await runtime.runUntilSettled(relay.close(), { untilMs: runtime.monotonicMs() + 1 });
    expect(await holder()).toBeNull();
  });

  it('withdraws a record that waits for its topic, and keeps the row', async () => {
    const { runtime, cluster, start, add, sent, rows } = await setUp();
    await add({ topic: 'new', value: 'a' });
    const { relay, producer } = await start();
    await runtime.runUntilSettled(relay.close({ timeoutMs: 200 }));
    expect(producer.stats().pendingRecords).toBe(0);
    cluster.createTopic('new');
    await runtime.advance(2_000);
    expect([sent('new'), await rows()]).toEqual([[], ['a']]);
  });
});

describe('the hook aroundSend', () => {
  it('learns a row’s age and whether it is sent again, and gets the result of the send', async () => {
    const { db, runtime, start, add, sent } = await setUp();
    await add('a', 'b');
    await db.exec(`UPDATE ${table} SET created_at = created_at - interval '1 hour'`);
    const seen: unknown[] = [];
    const aroundSend = ({ value }: ProducerRecord, send: () => Promise<unknown>, row?: RelayedRow) => {
      const note = (outcome: string) => () => seen.push([`${value}`, outcome, row!.isResent, row!.ageMs >= 3_599_000]);
      send().then(note('stored'), note('failed'));
    };
    await start({ outbox: { hooks: { aroundSend } }, wrap: once('a', () => Promise.reject(new Error('down'))) });
    await runtime.advance(350);
    expect(sent()).toEqual(['a', 'b']);
    expect(seen).toEqual([
      ['a', 'failed', false, true],
      ['a', 'stored', true, true],
      ['b', 'stored', false, true],
    ]);
  });

  it('can neither lose a record nor send it twice', async () => {
    const { runtime, start, add, sent, rows } = await setUp();
    await add('skipped', 'twice', 'thrown');
    const aroundSend: OutboxHooks['aroundSend'] = ({ value }, send) => {
      if (String(value) === 'twice') void Promise.all([send(), send()]);
      if (String(value) === 'thrown') throw new Error('A mistake in the hook');
    };
    await start({ outbox: { hooks: { aroundSend } } });
    await runtime.advance(150);
    expect([sent(), await rows()]).toEqual([['skipped', 'twice', 'thrown'], []]);
  });
});

describe('an event does not wait for the next poll', () => {
  const event = (value: string) => ({ topic: 'orders', key: 'k', value });

  /** Starts a relay with one acknowledged row. Its own process can then commit events while time stands still. */
  async function startCommitting(pollIntervalMs?: number) {
    const { db, runtime, start, add, rows } = await setUp();
    const sends: string[] = [];
    const aroundSend: OutboxHooks['aroundSend'] = ({ value }) => void sends.push(String(value));
    await add('a');
    const { outbox, relay, postgres } = await start({ pollIntervalMs, outbox: { hooks: { aroundSend } } });
    await runtime.run({ until: () => relay.health().published > 0, untilMs: 100 });
    const store = pgliteStore({ db });
    async function commit(value: string): Promise<void> {
      await store.withTransaction!((client) => outbox.add(client, { ...event(value), key: value }));
      await runtime.settle();
    }
    return { runtime, postgres, commit, sends, rows };
  }

  it('if the relay’s own process commits it, and only every other such read puts off the writes', async () => {
    const { runtime, postgres, commit, sends, rows } = await startCommitting();
    const settled = postgres.count('settle');
    runtime.stall(5);
    await commit('b');
    expect([sends, await rows(), postgres.count('settle')]).toEqual([[...'ab'], [...'ab'], settled]);
    await commit('c');
    expect([sends, (await rows()).includes('a')]).toEqual([[...'abc'], false]);
  });

  it('unless pollIntervalMs is given', async () => {
    const { runtime, commit, sends } = await startCommitting(100);
    await commit('b');
    await runtime.advance(50);
    expect(sends).toEqual(['a']);
    await runtime.advance(50);
    expect(sends).toEqual(['a', 'b']);
  });

  it('if an ORM’s transaction adds it while the relay is idle', async () => {
    const { db, runtime, start, sent } = await setUp();
    const { outbox } = await start({ pollIntervalMs: undefined });
    await runtime.advance(20);
    await db.transaction((tx) => outbox.add(tx, event('a')));
    await runtime.advance(20);
    expect(sent()).toEqual(['a']);
  });

  it('O6: if it is one of many delayed events that are due, while a later one waits', async () => {
    const { runtime, operator, start, add, sent } = await setUp();
    await add(...numbers(7).map((value) => ({ ...event(value), at: 0 })), { ...event('later'), delayMs: 3_600_000 });
    await start({ maxBufferedRows: 8, pollIntervalMs: 60_000 });
    await runtime.advance(90);
    expect([sent().slice(0, 6), (await operator.stats()).delayed]).toEqual([numbers(6), 1]);
  });
});

it('an error in the handling of a failed send is logged, and the row stays', async () => {
  const { runtime, start, add, rows } = await setUp();
  await add('a');
  const random = vi.fn(runtime.random).mockImplementationOnce(() => {
    throw new Error('No entropy');
  });
  const { logs } = await start({
    runtime: { ...runtime, random },
    wrap: once('a', () => Promise.reject(new Error('down'))),
  });
  await runtime.advance(150);
  expect([logs.at(-1)!.message, await rows()]).toEqual([expect.stringContaining('No entropy'), ['a']]);
});

it('polls share the other statements, and an idle relay commits nothing', async () => {
  const { runtime, start, add, revision } = await setUp();
  await add('a');
  const { postgres } = await start({ pollIntervalMs: 50 });
  await runtime.advance(25);
  const [before, requests] = [await revision(), postgres.count('any')];
  await runtime.advance(250);
  const counts = (['read', 'move', 'settle', 'delete'] as const).map((kind) => postgres.count(kind));
  // The lease's revision needs one read of its own. Since then there were five polls, a deletion and an update of the settled ID.
  expect([counts, postgres.count('any') - requests, await revision()]).toEqual([[7, 2, 2, 1], 7, before]);
});

it('a flush does not wait for the usual pause between deletions, which lets them share a commit', async () => {
  const { runtime, start, add, rows } = await setUp();
  const { relay, postgres } = await start({ pollIntervalMs: 10 });
  for (const value of 'abc') {
    await add(value);
    await runtime.advance(20);
  }
  expect(postgres.count('delete')).toBe(1);
  const startedAtMs = runtime.monotonicMs();
  await runtime.runUntilSettled(relay.flush());
  expect([await rows(), runtime.monotonicMs() - startedAtMs < 10]).toEqual([[], true]);
});
