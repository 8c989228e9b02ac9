import { createProducerPool, type ProducerRecord } from '@sendonce/producer-core';
import { platformRuntime, protocolErrorCodes } from '@sendonce/producer-core/transport';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { createOutbox } from '../src/index.ts';
import { RowBuffer } from '../src/relay/row-buffer.ts';
import { begin, eventually, inTransaction, numbers, openPool, quiet, setUp, startForwarder } from './setup.testkit.ts';

let service: PostgresService;
let pool: pg.Pool;

beforeAll(async () => {
  service = await startPostgres({ settings: { max_prepared_transactions: '2' } });
  pool = openPool(service.url);
});

afterAll(async () => {
  await pool.end();
  await service.close();
});

const record = (key: string | null, value: string, topic = 'a'): ProducerRecord => ({ topic, key, value });
const tooLarge = (key: string | null): ProducerRecord => record(key, 'x'.repeat(5_000));
const smallTopics = { topics: { a: { maxMessageBytes: 4_000 }, b: {} } };

describe('O3: order', () => {
  const immediate = 'SET CONSTRAINTS ALL IMMEDIATE';

  it.each([
    [['add', 'add']],
    [[immediate, 'add', 'add']],
    [['add', 'add', immediate]],
    [['add', immediate, 'add', immediate, immediate]],
    [['add', `${immediate}; SET CONSTRAINTS ALL DEFERRED`, 'add', `DO $$ BEGIN ${immediate}; END $$`]],
    [['add', 'SAVEPOINT one', immediate, 'ROLLBACK TO one', immediate, 'add']],
  ])('is that of the lock on the business row, taken after %j', async (steps) => {
    const { outbox, table, relay, sent, backlog } = await setUp(pool);
    await pool.query(`CREATE TABLE ${table}_account AS SELECT 0 AS balance`);
    const [second, first] = [await begin(pool), await begin(pool)];
    const values = ['2', '3'];
    for (const step of steps) {
      await (step === 'add' ? outbox.add(second, record('k', values.shift()!)) : second.query(step));
    }
    await first.query(`UPDATE ${table}_account SET balance = 1`);
    const waiting = second.query(`UPDATE ${table}_account SET balance = 2`);
    await outbox.add(first, record('k', '1'));
    await first.query('COMMIT');
    await waiting;
    await second.query('COMMIT');
    await relay();
    await backlog(0);
    expect(sent).toEqual(['1', '2', '3']);
  });

  it('is that of a lock that a deferred foreign key takes during the commit', async () => {
    const { outbox, table, relay, sent, backlog } = await setUp(pool);
    await pool.query(`CREATE TABLE ${table}_account (id int PRIMARY KEY); INSERT INTO ${table}_account VALUES (1);
      CREATE TABLE ${table}_entry (account int REFERENCES ${table}_account INITIALLY DEFERRED)`);
    const [second, first] = [await begin(pool), await begin(pool)];
    await first.query(`SELECT FROM ${table}_account FOR UPDATE`);
    await outbox.add(second, record('k', '2'));
    const waiting = second.query(`INSERT INTO ${table}_entry VALUES (1); COMMIT`);
    await eventually(async () => expect((await pool.query('SELECT FROM pg_locks WHERE NOT granted')).rowCount).toBe(1));
    await outbox.add(first, record('k', '1'));
    await first.query('COMMIT');
    await waiting;
    await relay();
    await backlog(0);
    expect(sent).toEqual(['1', '2']);
  });

  it('holds in a session with session_replication_role = replica', async () => {
    const { outbox, table, commit, relay, sent, backlog } = await setUp(pool, smallTopics);
    const asReplica = (work: (client: pg.PoolClient) => Promise<unknown>): Promise<unknown> =>
      inTransaction(pool, (client) =>
        client.query('SET LOCAL session_replication_role = replica').then(() => work(client)),
      );
    await commit(tooLarge('k'), record('k', '1'));
    await asReplica((client) => outbox.add(client, record('k', '2')));
    const running = await relay();
    await eventually(() => expect(running.health()).toMatchObject({ failedRows: 1, bufferedRows: 0 }));
    await asReplica((client) => client.query(`DELETE FROM ${table} WHERE failed_at IS NOT NULL`));
    await commit(record('k', '3'));
    await backlog(0);
    expect(sent).toEqual(['1', '2', '3']);
  });

  it.each([
    // The query of such a cursor runs during the commit, after all triggers.
    [
      'is slow to commit',
      'DECLARE slow CURSOR WITH HOLD FOR SELECT pg_advisory_xact_lock(1); COMMIT',
      'SELECT pg_advisory_unlock(1)',
    ],
    ['is prepared', "PREPARE TRANSACTION 'slow'", "COMMIT PREPARED 'slow'"],
  ])('holds for a transaction that has its ids and %s, which stalls nothing', async (_, takeIds, end) => {
    let checks = 0;
    const query = (config: { text: string }): Promise<unknown> => {
      if (config.text.includes('pg_locks')) checks++;
      return pool.query(config);
    };
    const { outbox, table, commit, relay, sent, backlog } = await setUp(
      pool,
      {},
      { pool: Object.assign(Object.create(pool), { query }) },
    );
    const [slow, other] = [await begin(pool), await begin(pool, 'SELECT pg_advisory_lock(1)')];
    await outbox.add(slow, record('k', 'slow'));
    const taking = slow.query(takeIds);
    await eventually(async () =>
      expect((await pool.query(`SELECT FROM ${table}_commit_seq WHERE is_called`)).rowCount).toBe(1),
    );
    await commit(record('other', 'fast'));
    await relay();
    await eventually(() => expect([sent, checks > 3]).toEqual([['fast'], true]));
    await (end.startsWith('COMMIT') ? taking.then(() => other.query(end)) : other.query(end).then(() => taking));
    await commit(record('k', 'after'));
    await backlog(0);
    expect(sent).toEqual(['fast', 'slow', 'after']);
  });

  it('holds with concurrent writers and three relays behind PgBouncer', async () => {
    const bouncer = openPool(await service.startPgBouncer(), { max: 12 });
    onTestFinished(() => bouncer.end());
    const { outbox, table, relay, sent, backlog } = await setUp(bouncer, { topics: { a: { partitions: 4 } } });
    await pool.query(`CREATE TABLE ${table}_counters AS SELECT generate_series(0, 2) AS id, 0 AS n`);
    const relays = [await relay(), await relay(), await relay()];
    const write = async (id: number): Promise<void> => {
      for (let round = 0; round < 25; round++) {
        await inTransaction(bouncer, async (client) => {
          const { rows } = await client.query(`UPDATE ${table}_counters SET n = n + 1 WHERE id = ${id} RETURNING n`);
          await outbox.add(client, record(`k${id}`, `${id}:${rows[0].n}`));
        });
      }
    };
    await Promise.all([0, 0, 1, 1, 2, 2].map(write));
    await backlog(0);
    for (const id of '012')
      expect(sent.filter((value) => value[0] === id)).toEqual(numbers(50).map((n) => `${id}:${n}`));
    await eventually(() =>
      expect(relays.map((each) => each.health().state).sort()).toEqual(['active', 'standby', 'standby']),
    );
  });
});

describe('a long transaction', () => {
  it('does not make reads pass over the rows that it keeps from vacuum', async () => {
    let lastRead = '';
    const query = (config: { text: string }): Promise<unknown> => {
      if (config.text.includes('AS packed')) lastRead = config.text;
      return pool.query(config);
    };
    const { outbox, fill, relay, backlog } = await setUp(
      pool,
      {},
      { pool: Object.assign(Object.create(pool), { query }) },
    );
    await outbox.add(await begin(pool, 'BEGIN ISOLATION LEVEL REPEATABLE READ'), record('1', 'uncommitted'));
    await fill('a', 5_000, 'n');
    await relay();
    await backlog(0);
    await eventually(async () => {
      const results = await pool.query(lastRead.replace('SELECT topic', 'EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) $&'));
      const explained = [results].flat().find(({ command }) => command === 'EXPLAIN')!;
      const [{ Plan }] = explained.rows[0]['QUERY PLAN'];
      expect(Plan['Shared Hit Blocks'] + Plan['Shared Read Blocks']).toBeLessThan(15);
    });
  });
});

describe('a refused row', () => {
  it('holds back only its key, however many rows follow, until it is discarded', async () => {
    const { outbox, commit, fill, relay, sent, backlog } = await setUp(pool, smallTopics);
    await commit(tooLarge('k'), tooLarge(null));
    await fill('a', 60, "'k'");
    await commit(record('other', 'other key'), record('k', 'other topic', 'b'), record(null, 'no key'));
    const logs: unknown[] = [];
    const running = await relay({ maxBufferedRows: 40, logger: (entry) => logs.push(entry) });
    await backlog(62);
    expect(sent.splice(0).sort()).toEqual(['no key', 'other key', 'other topic']);
    await eventually(() =>
      expect(running.health()).toMatchObject({ canPublish: true, backlog: 62, failedRows: 2, bufferedRows: 0 }),
    );
    expect(running.health().failed[0]).toMatchObject({ id: '1', topic: 'a', code: 'RECORD_TOO_LARGE' });
    expect(running.health().reason).toContain('Row 1 for topic a has failed');
    expect(logs).toContainEqual(
      expect.objectContaining({ code: 'SENDONCE_OUTBOX_ROW_FAILED', topic: 'a', err: expect.anything() }),
    );
    expect(await outbox.discard({ id: '1' })).toBe(1);
    await commit(record('k', 'last'));
    await backlog(1);
    expect(sent).toEqual([...numbers(60), 'last']);
  });

  it('shows its key as text in stats(), and not in health()', async () => {
    const { outbox, commit, relay } = await setUp(pool);
    const keys = ["zäh'\0", Uint8Array.of(0xff, 1), null, `x${'é'.repeat(200)}`];
    await commit(...keys.map((key) => ({ topic: 'a', key, value: '', partition: 9 })));
    await commit(record(keys[0] as string, '1'), record(keys[0] as string, '2'), record(null, '3', 'missing'));
    const running = await relay();
    await eventually(() => expect(running.health().failed).toHaveLength(4));
    await outbox.discard({ topic: 'missing' });
    const { failed } = await outbox.stats();
    expect(failed.map(({ key }) => key)).toEqual(["zäh'\0", '0xff01', null, `x${'é'.repeat(127)}…`]);
    expect(failed.map(({ heldBackRows }) => heldBackRows)).toEqual([2, 0, 0, 0]);
    expect(running.health().failed[0]).not.toHaveProperty('key');
  });

  it('is sent before the rest of its key when it is retried, by any relay', async () => {
    const { outbox, commit, relay, sent, backlog, cluster } = await setUp(pool);
    await commit({ ...record('k', '1'), partition: 1 }, record('k', '2'));
    const first = await relay();
    await eventually(() => expect(first.health().failed).toMatchObject([{ code: 'UNKNOWN_PARTITION' }]));
    await first.close();
    cluster.addPartitions('a', 2);
    await commit(record('k', '3'), record('other', 'other'));
    await relay();
    await backlog(3);
    expect(await outbox.retry()).toBe(1);
    await backlog(0);
    expect(sent).toEqual(['other', '1', '2', '3']);
  });

  it.each([
    ['deleted', 'DELETE FROM $table', 0],
    ['given another key', "UPDATE $table SET key = 'other'", 1],
  ])('releases its key in order when it is %s with SQL', async (_, change, left) => {
    const { table, commit, relay, sent, backlog } = await setUp(pool);
    await pool.query(`INSERT INTO ${table} (topic, key, headers) VALUES ('a', 'k', 'not JSON')`);
    await commit(record('k', '1'));
    const running = await relay();
    await eventually(() => expect(running.health().failed).toMatchObject([{ code: 'CONFIG' }]));
    await commit(record('other', 'other'));
    await backlog(2);
    await pool.query(`${change.replace('$table', table)} WHERE failed_at IS NOT NULL`);
    await commit(record('k', '2'));
    await backlog(left);
    expect(sent).toEqual(['other', '1', '2']);
  });

  it('stalls nothing while a transaction that deleted it stays open', async () => {
    const { table, commit, relay, sent, backlog } = await setUp(pool, smallTopics);
    await commit(tooLarge('k'), record('k', '1'));
    const first = await relay();
    await eventually(() => expect(first.health().failedRows).toBe(1));
    await first.close();
    const operator = await begin(pool, `BEGIN; DELETE FROM ${table} WHERE failed_at IS NOT NULL`);
    await commit(record('other', 'other'));
    await relay();
    await backlog(2);
    await operator.query('COMMIT');
    await backlog(0);
    expect(sent).toEqual(['other', '1']);
  });

  it('is not one that only shared a refused batch', async () => {
    const { commit, fill, relay, sent, backlog, cluster } = await setUp(pool);
    await commit(record('k', 'first'));
    await relay();
    await backlog(0);
    cluster.faults.injectError(protocolErrorCodes.INVALID_RECORD, { topic: 'a' }, { when: 'before' });
    await fill('a', 40, 'n % 20');
    await backlog(0);
    for (let n = 1; n <= 20; n++) expect(sent.indexOf(String(n))).toBeLessThan(sent.indexOf(String(n + 20)));
  });
});

describe('an error that may pass', () => {
  it.each([
    'POLICY_VIOLATION',
    'UNKNOWN_SERVER_ERROR',
    'UNSUPPORTED_COMPRESSION_TYPE',
    'INVALID_REQUEST',
    'INVALID_TIMESTAMP',
    'TOPIC_AUTHORIZATION_FAILED',
  ] as const)('fails no row and is shown in health(): %s', async (name) => {
    const { fill, relay, sent, cluster } = await setUp(pool);
    const fault = cluster.faults.injectError(protocolErrorCodes[name], { topic: 'a', times: Number.POSITIVE_INFINITY });
    await fill('a', 40, 'n % 20');
    const running = await relay();
    await eventually(() => expect(running.health().blockedTopics[0]?.reason).toContain(name));
    fault.cancel();
    await running.flush();
    expect(sent.toSorted((x, y) => (+x % 20) - (+y % 20))).toEqual(numbers(40).sort((x, y) => (+x % 20) - (+y % 20)));
  });

  it('holds back only one key if one record causes it', async () => {
    const { outbox, commit, fill, relay, sent, backlog, cluster, producer } = await setUp(pool);
    const transport = cluster.transport();
    const produce = transport.produce.bind(transport);
    let refusals = 0;
    transport.produce = (broker, request) => {
      if (request.partitions.some(({ batch }) => Buffer.from(batch).includes('poison'))) {
        refusals++;
        cluster.faults.injectError(protocolErrorCodes.UNKNOWN_SERVER_ERROR, { topic: 'a' });
      }
      return produce(broker, request);
    };
    await commit(record('k', 'poison'), record('k', 'held back'));
    await relay({ maxBufferedRows: 8, producer: await producer({ transport }) });
    // By now the topic counts as stalled as soon as the buffer fills.
    await eventually(() => expect(refusals).toBeGreaterThan(5));
    await fill('a', 20, 'n');
    await backlog(2);
    expect([sent.toSorted((x, y) => +x - +y), (await outbox.stats()).failedRows]).toEqual([numbers(20), 0]);
  });

  it.each([
    ['INVALID_RECORD', undefined],
    ['INVALID_TIMESTAMP', 1],
    ['INVALID_TOPIC_EXCEPTION', undefined],
  ] as const)('is not %s', async (name, timestamp) => {
    const { commit, relay, cluster } = await setUp(pool);
    cluster.faults.injectError(protocolErrorCodes[name], { topic: 'a', times: Number.POSITIVE_INFINITY });
    await commit({ ...record('k', '1'), timestamp });
    await expect((await relay()).flush()).rejects.toMatchObject({ code: 'OUTBOX_ROW_FAILED' });
  });
});

describe('after a failover that no statement notices', () => {
  /** `failOver` takes the tables back to the last `replicate` between two statements of the relay, and lets the writers go first. */
  async function setUpStandby() {
    let gate: Promise<unknown> = Promise.resolve();
    let reads = 0;
    const query = (config: { text: string }): Promise<unknown> => {
      if (config.text.includes('AS packed')) reads++;
      const result = gate.then(() => pool.query(config));
      gate = result.catch(() => {});
      return result;
    };
    const setup = await setUp(pool, smallTopics, { pool: Object.assign(Object.create(pool), { query }) });
    const { table } = setup;
    const alone = (work: () => Promise<unknown>): Promise<unknown> => {
      gate = gate.then(work);
      return gate;
    };
    const replicate = () =>
      alone(() =>
        pool.query(`CREATE TABLE ${table}_0 AS TABLE ${table}; CREATE TABLE ${table}_1 AS TABLE ${table}_lease;
          CREATE TABLE ${table}_2 AS TABLE ${table}_commit_seq`),
      );
    const failOver = (write: () => Promise<void>) =>
      alone(async () => {
        await pool.query(`TRUNCATE ${table}, ${table}_lease; INSERT INTO ${table} TABLE ${table}_0;
          INSERT INTO ${table}_lease TABLE ${table}_1; SELECT setval('${table}_commit_seq', last_value, is_called) FROM ${table}_2`);
        await write();
      });
    /** Resolves when the relay's cursor has passed every row: 250 ms take at most 25 polls. */
    const settled = (before = reads) => eventually(() => expect(reads).toBeGreaterThan(before + 30));
    return { ...setup, replicate, failOver, settled };
  }

  it.each([
    ['that it has published', 'a'],
    ['that wait in its producer', 'missing'],
  ])('a relay keeps the order of rows with the ids of lost ones %s', async (_, topic) => {
    const { fill, relay, sent, replicate, failOver, settled } = await setUpStandby();
    const running = await relay({ leaseMs: 60_000, pollIntervalMs: 10 });
    await eventually(() => expect(running.health().state).toBe('active'));
    await replicate();
    await fill(topic, 5, 'n');
    await settled();
    await failOver(async () => {
      sent.length = 0;
      await fill('b', 10, "'k'");
    });
    await running.flush();
    await running.close({ timeoutMs: 0 });
    expect(sent).toEqual(numbers(10));
  });

  it('a key does not pass a row that is no longer marked as failed', async () => {
    const { commit, relay, sent, replicate, failOver, settled, cluster } = await setUpStandby();
    await commit({ ...record('k', '1', 'late'), partition: 1 });
    const running = await relay({ leaseMs: 60_000, pollIntervalMs: 10 });
    await settled();
    await replicate();
    cluster.createTopic('late');
    await eventually(() => expect(running.health().failedRows).toBe(1));
    await settled();
    await failOver(() => commit(record('k', '2', 'late')));
    await expect(running.flush()).rejects.toMatchObject({ code: 'OUTBOX_ROW_FAILED' });
    expect(sent).toEqual([]);
  });

  it('a relay leaves connections that never respond within seconds', async () => {
    const proxy = await startForwarder(service.url);
    const forwarded = openPool(proxy.url, { idleTimeoutMillis: 0 });
    const { table, commit, producer, sent } = await setUp(pool);
    const running = createOutbox({ pool: forwarded, table }).startRelay({ producer: await producer(), logger: quiet });
    onTestFinished(() => running.close({ timeoutMs: 0 }).then(() => void forwarded.end()));
    await eventually(() => expect(running.health().state).toBe('active'));
    proxy.silenceConnections();
    await commit(record('k', '1'));
    await vi.waitFor(() => expect(sent).toEqual(['1']), { timeout: 30_000 });
  });
});

describe('TRUNCATE', () => {
  it.each([
    ['_lease', ''],
    ['', '_lease'],
  ])('of outbox%s and then outbox%s does not deadlock with a relay or an operator', async (first, second) => {
    const { outbox, table, commit, relay, sent } = await setUp(pool);
    const warnings: unknown[] = [];
    const running = await relay({ leaseMs: 60_000, logger: { ...quiet, warn: (text) => warnings.push(text) } });
    await commit(record('k', '1'));
    await running.flush();
    const cleanup = await begin(pool, `BEGIN; TRUNCATE ${table}${first}`);
    const retried = outbox.retry();
    await eventually(async () =>
      expect((await pool.query('SELECT FROM pg_locks WHERE NOT granted')).rowCount).toBeGreaterThan(1),
    );
    await cleanup.query(`TRUNCATE ${table}${second} RESTART IDENTITY; COMMIT`);
    await commit(record('k', '2'));
    await running.flush();
    expect([await retried, sent, warnings]).toEqual([0, ['1', '2'], []]);
  });
});

describe('other rows do not wait for', () => {
  it('a missing topic, whose rows are sent in order once it exists', async () => {
    const { commit, fill, relay, sent, backlog, cluster, producer } = await setUp(pool);
    await fill('missing', 200, 'n % 10');
    await commit(record('k', 'other'));
    const running = await relay({ maxBufferedRows: 40, producer: await producer({ maxBlockMs: 200 }) });
    await backlog(200);
    await eventually(() => expect(running.health().blockedTopics).toMatchObject([{ topic: 'missing', id: '1' }]));
    expect(running.health().reason).toContain('did not exist');
    cluster.createTopic('missing');
    await backlog(0);
    expect(sent.shift()).toBe('other');
    expect(sent.toSorted((x, y) => (+x % 10) - (+y % 10))).toEqual(numbers(200).sort((x, y) => (+x % 10) - (+y % 10)));
  });

  it('the backlog of one key', async () => {
    const { commit, fill, relay, sent, backlog } = await setUp(pool);
    await fill('a', 100, "'k'");
    await commit(record('other', 'other'));
    await relay({ maxBufferedRows: 40 });
    await backlog(0);
    expect(sent.indexOf('other')).toBeLessThan(40);
    expect(sent.filter((value) => value !== 'other')).toEqual(numbers(100));
  });
});

describe('flush', () => {
  it.each(['starting', 'standby'])(
    'resolves when earlier commits are published, on a relay that is %s',
    async (state) => {
      const { fill, relay, sent } = await setUp(pool);
      if (state === 'standby') {
        const active = await relay();
        await eventually(() => expect(active.health().state).toBe('active'));
      }
      await fill('a', 30, "'k'");
      const running = await relay({ pollIntervalMs: 60_000 });
      await Promise.all(numbers(100).map(() => running.flush()));
      expect(sent).toEqual(numbers(30));
    },
  );

  it('waits neither for an open transaction nor for later commits', async () => {
    const { outbox, commit, relay, sent, cluster } = await setUp(pool);
    await outbox.add(await begin(pool), record('k', 'open'));
    await commit(record('k', 'before', 'late'));
    const running = await relay();
    const flushed = running.flush();
    await expect(running.flush({ timeoutMs: 500 })).rejects.toMatchObject({ code: 'OUTBOX_FLUSH_TIMEOUT' });
    await commit(record('k', 'after', 'missing'));
    cluster.createTopic('late');
    await flushed;
    expect(sent).toEqual(['before']);
  });

  it('names a failed row once all other keys are published', async () => {
    const { outbox, commit, fill, relay, sent } = await setUp(pool, smallTopics);
    await commit(tooLarge('k'), record('k', 'held back'));
    await fill('a', 20, "'other'");
    const running = await relay();
    await expect(running.flush({ timeoutMs: Number.POSITIVE_INFINITY })).rejects.toMatchObject({
      code: 'OUTBOX_ROW_FAILED',
      message: expect.stringMatching(/row 1 for topic a .*RECORD_TOO_LARGE/),
    });
    expect(sent).toEqual(numbers(20));
    await outbox.discard({ id: '1' });
    await running.flush();
    expect(sent.at(-1)).toBe('held back');
  });

  it('says why it timed out, and rejects when the relay closes or the table is missing', async () => {
    const { commit, relay, producer } = await setUp(pool);
    await commit(record('k', '1', 'missing'));
    const running = await relay({ producer: await producer({ maxBlockMs: 100 }) });
    await eventually(() => expect(running.health().blockedTopics).toHaveLength(1));
    await expect(running.flush({ timeoutMs: 10 })).rejects.toThrow('Topic missing is blocked');
    await expect(running.flush({ timeoutMs: -1 })).rejects.toMatchObject({ fields: ['timeoutMs'] });
    const closed = { code: 'OUTBOX_RELAY_CLOSED' };
    await Promise.all([expect(running.flush()).rejects.toMatchObject(closed), running.close({ timeoutMs: 100 })]);
    await expect(running.flush()).rejects.toMatchObject(closed);
    const outbox = createOutbox({ pool, table: 'never_created' });
    await using other = outbox.startRelay({ producer: await producer(), logger: quiet });
    await expect(other.flush()).rejects.toMatchObject({ code: 'OUTBOX_NOT_MIGRATED' });
  });
});

describe('close', () => {
  it('publishes a small backlog without a warning, even before the relay has the lease', async () => {
    const { outbox, fill, relay, sent } = await setUp(pool);
    await fill('a', 10, "'k'");
    const warnings: unknown[] = [];
    await (await relay({ logger: { ...quiet, warn: (text) => warnings.push(text) } })).close();
    expect([sent, warnings, (await outbox.stats()).backlog]).toEqual([numbers(10), [], 0]);
  });

  it.each(['a missing topic', 'a failed row', 'a closed producer', 'the lease of a dead relay'])(
    'reports the rows that it leaves because of %s',
    async (cause) => {
      const { table, commit, relay, producer } = await setUp(pool, smallTopics);
      const topic = cause === 'a missing topic' ? 'missing' : 'a';
      await commit(cause === 'a failed row' ? tooLarge('k') : record('k', '1', topic), record('k', '2', topic));
      const sender = await producer();
      if (cause === 'a closed producer') await sender.close();
      if (cause.includes('lease')) await pool.query(`INSERT INTO ${table}_lease VALUES (true, 'dead', 'infinity')`);
      const logs: unknown[] = [];
      await (await relay({ producer: sender, logger: (entry) => logs.push(entry) })).close({ timeoutMs: 1_000 });
      const warning = { code: 'SENDONCE_OUTBOX_BACKLOG', message: expect.stringContaining('2 rows unpublished') };
      await eventually(() => expect(logs).toContainEqual(expect.objectContaining(warning)));
    },
  );
});

describe('a relay', () => {
  it('keeps the process alive when Postgres ends idle and checked-out connections', async () => {
    const bare = new pg.Pool({ connectionString: service.url, application_name: 'bare' });
    onTestFinished(() => bare.end());
    await bare.query('SELECT');
    const { outbox, commit, relay, sent } = await setUp(bare);
    for (const _ of numbers(20)) createOutbox({ pool: bare });
    expect(bare.listenerCount('error')).toBe(1);
    const client = await bare.connect();
    await outbox.stats();
    const ended = new Promise((resolve) => client.once('end', resolve));
    await pool.query("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'bare'");
    await ended;
    await expect(client.query('COMMIT')).rejects.toThrow('not queryable');
    client.release();
    await eventually(() => expect(bare.totalCount).toBe(0));
    await commit(record('k', '1'));
    await (await relay()).flush();
    expect(sent).toEqual(['1']);
  });

  it('forgets discarded rows that wait in its producer', async () => {
    const { outbox, commit, relay, sent, backlog, cluster } = await setUp(pool);
    await commit(record('k', 'discarded', 'missing'));
    const running = await relay({ maxBufferedRows: 1 });
    await eventually(() => expect(running.health().bufferedRows).toBe(1));
    expect(await outbox.discard({ topic: 'missing' })).toBe(1);
    await eventually(() => expect(running.health().bufferedRows).toBe(0));
    cluster.createTopic('missing');
    await commit(record('k', 'kept', 'missing'));
    await backlog(0);
    expect(sent).toEqual(['kept']);
  });

  it('keeps no more bytes than maxBufferedBytes and one record', async () => {
    const { commit, relay, backlog, producer } = await setUp(pool);
    await commit(...numbers(30).map((n) => record(n, 'x'.repeat(10_000))));
    let most = 0;
    const onRecord = (): undefined => {
      most = Math.max(most, running.health().bufferedBytes);
    };
    const running = await relay({ maxBufferedBytes: 35_000, producer: await producer({ hooks: { onRecord } }) });
    await backlog(0);
    expect(most).toBeGreaterThan(10_000);
    expect(most).toBeLessThan(45_100);
  });

  it('O2: loses nothing while Kafka is down', async () => {
    const { fill, relay, sent, backlog, cluster, producer } = await setUp(pool, { brokers: 1 });
    const running = await relay({
      producer: await producer({ maxBlockMs: 100, requestTimeoutMs: 2_000, deliveryTimeoutMs: 3_000 }),
    });
    cluster.broker(1).kill();
    await fill('a', 20, "'k'");
    await eventually(() => expect(running.health().reason).toContain('blocked'));
    cluster.broker(1).restart();
    await backlog(0);
    expect([...new Set(sent)]).toEqual(numbers(20));
  });

  it('starts while Kafka is down, with a producer pool', async () => {
    const { commit, relay, sent, backlog, cluster, producer } = await setUp(pool, { brokers: 1 });
    cluster.broker(1).kill();
    let attempts = 0;
    const create = () => producer({ maxBlockMs: 1_000 }).finally(() => attempts++);
    const shared = createProducerPool({ create });
    onTestFinished(() => shared.close());
    await relay({ producer: shared });
    await commit(record('k', '1'));
    await eventually(() => expect(attempts).toBeGreaterThan(0));
    cluster.broker(1).restart();
    await backlog(0);
    expect(sent).toEqual(['1']);
  });

  it('reports an outage of Postgres, and continues after it', async () => {
    const { fill, relay, sent, backlog } = await setUp(pool);
    await fill('a', 100, "'k'");
    const running = await relay();
    await eventually(() => expect(sent.length).toBeGreaterThan(0));
    await service.stop('immediate');
    await eventually(() =>
      expect(running.health()).toMatchObject({ canPublish: false, backlog: null, oldestAgeMs: null }),
    );
    await service.start();
    await backlog(0);
    expect([...new Set(sent)]).toEqual(numbers(100));
    await eventually(() => expect(running.health()).toMatchObject({ canPublish: true, reason: null }));
  });

  it('finds rows whose ids are assigned again, and does not take them for acknowledged ones', async () => {
    const { table, commit, relay, sent, backlog, cluster } = await setUp(pool);
    await commit(record('k', 'lost by the failover', 'late'));
    const running = await relay();
    await eventually(() => expect(running.health().bufferedRows).toBe(1));
    await pool.query(`DELETE FROM ${table}; SELECT setval('${table}_commit_seq', 1, false);
      INSERT INTO ${table} (topic, value) VALUES ('a', 'same id')`);
    cluster.createTopic('late');
    await backlog(0);
    expect(sent).toContain('same id');
  });

  it('removes only the acknowledged rows among others of the same age', async () => {
    const { table, relay, backlog } = await setUp(pool);
    const waiting = 'id % 3 = 0 OR id BETWEEN 50 AND 250';
    await pool.query(`INSERT INTO ${table} (id, topic)
      SELECT id, CASE WHEN ${waiting} THEN 'missing' ELSE 'a' END
      FROM (SELECT nextval('${table}_commit_seq') AS id FROM generate_series(1, 300)) ids`);
    const select = async (condition: string) =>
      (await pool.query(`SELECT id FROM ${table} WHERE ${condition} ORDER BY id`)).rows;
    const expected = await select(waiting);
    await relay();
    await backlog(expected.length);
    expect(await select('true')).toEqual(expected);
  });

  it('sends rows that were committed with triggers disabled', async () => {
    const { table, commit, relay, sent, backlog } = await setUp(pool);
    await commit(record('k', '1'));
    await relay();
    await backlog(0);
    await pool.query(`ALTER TABLE ${table} DISABLE TRIGGER USER`);
    await commit(record('k', '2'));
    await backlog(0);
    expect(sent).toEqual(['1', '2']);
  });

  it('continues after all tables were emptied, as by a test cleanup or a schema-only dump', async () => {
    const { outbox, table, commit, relay, sent, backlog } = await setUp(pool);
    await commit(record('k', '1'));
    await relay();
    await backlog(0);
    for (const suffix of ['', '_lease', '_versions']) await pool.query(`TRUNCATE ${table}${suffix} RESTART IDENTITY`);
    await commit(record('k', '2'));
    await backlog(0);
    await outbox.ensureSchema();
    expect(sent).toEqual(['1', '2']);
  });

  it('hands over without duplicates when it closes, or when its producer stops', async () => {
    const { commit, fill, relay, sent, backlog, producer } = await setUp(pool);
    await fill('a', 200, 'n % 2');
    const leaseMs = 3_600_000;
    // No time is left for the backlog, so it closes with records in flight.
    const schedule: typeof platformRuntime.schedule = (ms, run) => platformRuntime.schedule(ms === 5_000 ? 0 : ms, run);
    const first = await relay({ leaseMs, runtime: Object.assign(Object.create(platformRuntime), { schedule }) });
    await eventually(() => expect(sent.length).toBeGreaterThan(0));
    await first.close();
    expect(first.health()).toMatchObject({ state: 'closed', canPublish: false });
    const shared = createProducerPool({ create: () => producer() });
    const second = await relay({ leaseMs, producer: shared });
    await backlog(0);
    await shared.close();
    await commit(record('k', '201'));
    await relay({ leaseMs });
    await backlog(0);
    expect(sent.toSorted((x, y) => +x - +y)).toEqual(numbers(201));
    expect(second.health()).toMatchObject({
      state: 'standby',
      canPublish: false,
      reason: expect.stringContaining('closed'),
    });
  });

  it('keeps publishing while its producer reports an outage, until another relay takes the lease that it offers', async () => {
    const { commit, relay, sent, backlog, producer } = await setUp(pool);
    const partlyDown = await producer();
    const health = partlyDown.health();
    partlyDown.health = () => ({ ...health, canSend: false, reason: 'partition b-0: It has no leader.' });
    const first = await relay({ producer: partlyDown, leaseMs: 300 });
    await commit(record('k', '1'));
    await backlog(0);
    expect([sent[0], first.health().canPublish]).toEqual(['1', false]);
    const second = await relay();
    await eventually(() => expect([first.health().state, second.health().state]).toEqual(['standby', 'active']));
  });

  it('closes in time while the database does not respond', async () => {
    const { producer } = await setUp(pool);
    const silent = { connect() {}, query: () => new Promise(() => {}) };
    const relay = createOutbox({ pool: silent }).startRelay({ producer: await producer(), logger: quiet });
    await relay.close({ timeoutMs: 10 });
    expect(relay.health().state).toBe('closed');
  });

  it("keeps a row's idempotency key from the hooks of its producer", async () => {
    const { commit, relay, producer, cluster } = await setUp(pool);
    await commit({ ...record('k', '1'), headers: { 'idempotency-key': 'stored' } });
    const hooks = { onRecord: () => ({ headers: { 'idempotency-key': 'changed' } }) };
    await (await relay({ producer: await producer({ hooks }) })).flush();
    expect(cluster.records('a')[0]!.headers).toEqual({ 'idempotency-key': 'stored' });
  });

  it('reports an internal error while handling a response, and continues', async () => {
    const { commit, relay, sent } = await setUp(pool);
    const { acknowledged } = RowBuffer.prototype;
    const spy = vi.spyOn(RowBuffer.prototype, 'acknowledged').mockImplementationOnce(function (
      this: RowBuffer,
      ...all
    ) {
      acknowledged.apply(this, all);
      throw new Error('broken');
    });
    onTestFinished(() => spy.mockRestore());
    await commit(record('k', '1'), record('k', '2'));
    const warnings: unknown[] = [];
    await (await relay({ logger: { ...quiet, warn: (text) => warnings.push(text) } })).flush();
    expect([sent, warnings]).toEqual([['1', '2'], [expect.stringContaining('broken')]]);
  });

  it('is not affected by hooks and loggers that fail', async () => {
    const fail = (): never => {
      throw new Error('broken');
    };
    const hooks = { onAdd: fail, aroundSend: async () => fail(), aroundRelay: fail, onRelayClosed: fail };
    const { commit, relay, sent, backlog } = await setUp(pool, {}, { hooks });
    await commit(record('k', '1'));
    await relay({ logger: async () => fail() });
    await backlog(0);
    expect(sent).toEqual(['1']);
  });

  it('refuses a producer that could lose records, and invalid options', async () => {
    const { outbox, producer } = await setUp(pool);
    const weak = await producer({ idempotence: false, acks: 1 });
    expect(() => outbox.startRelay({ producer: weak })).toThrow("acks: 'all'");
    expect(() => createOutbox({})).toThrow('either pool');
    expect(() => createOutbox({ pool, table: 'a"b' })).toThrow('table must be');
    const client = await begin(pool);
    expect(() => createOutbox({ pool: client })).toThrow("pg's Pool");
    await expect(outbox.discard({ id: '1 OR true' })).rejects.toMatchObject({ fields: ['id'] });
    await expect(outbox.discard({} as never)).rejects.toMatchObject({ code: 'CONFIG' });
  });
});
