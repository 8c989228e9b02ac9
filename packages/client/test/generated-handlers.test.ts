/** Other tests vary the faults. This one varies the program too. */
import { callSummaries } from '@sendonce/consumer-dedup/internal';
import fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { billing, order, start } from '../src/testkit/service.testkit.ts';
import { useDatabases } from './databases.testkit.ts';
import { cases, GeneratedEvent } from './generated-handlers.testkit.ts';

const newDatabase = useDatabases();
const seed = Number(process.env.PROPERTY_SEED ?? 1);

async function setUp({ count, mayCrash }) {
  const { pool, connect } = await newDatabase();
  await pool.query(`CREATE TABLE booked (id text, calls text[]);
    CREATE TABLE busy (id text PRIMARY KEY, visits int); INSERT INTO busy SELECT generate_series(0, ${count}), 0`);
  const toucher = (id) => () => pool.query('UPDATE busy SET visits = visits + 1 WHERE id = $1', [id]);
  const events = fc
    .sample(cases({ mayCrash }), { seed, numRuns: count })
    .map((each, index) => new GeneratedEvent(String(index), each, toucher(index)));
  await pool.query(events.map(({ id }) => `CREATE TABLE audit_${id} ()`).join(';'));
  const shop = await start({ postgres: pool });
  const handled = new Set();
  const logs = [];
  async function startMember(own) {
    const { sendonce } = await start({
      postgres: own,
      kafka: shop.kafka,
      relay: false,
      logger: (entry) => logs.push(entry),
    });
    const consumer = await sendonce.consume({
      ...billing,
      concurrency: events.length,
      heartbeatIntervalMs: 200,
      onFailure: () => ({ outcome: 'retry', afterMs: 1 }),
      dedup: { hooks: { onOutcome: ({ status, key }) => status === 'processed' && handled.add(String(key)) } },
      handle: ({ value }, context) => events[value.id].handle(context, own),
    });
    return { sendonce, consumer };
  }
  return { pool, connect, events, shop, handled, logs, startMember };
}

/** What became of each event, once all are handled. `what` describes it in a failed assertion. */
async function outcomesOf({ pool, events, shop, logs }) {
  await shop.sendonce.idle();
  const { rows: booked } = await pool.query('TABLE booked');
  const { rows: kept } = await pool.query('TABLE sendonce.sendonce_dedup_v7_calls');
  const warnings = logs.filter(({ code }) => code === 'SENDONCE_CALL_UNSETTLED').map(({ message }) => message);
  return events.map((event) => {
    const { id, generated } = event;
    const published = shop.kafka.records('invoices').filter(({ key }) => String(key) === id);
    const records = callSummaries(kept.filter(({ key }) => String(key) === `orders//${id}`));
    return {
      event,
      what: `event ${id} of seed ${seed}: ${JSON.stringify(generated)}`,
      rows: booked.filter((row) => row.id === id).map(({ calls }) => calls),
      published: published.map(({ value }) => JSON.parse(value)),
      kept: records.map(({ name }) => name).sort(),
      /** By `sendonce status`. */
      reported: records.flatMap(({ name, outcome }) => (outcome === 'failed' ? [] : name)),
      warned: warnings.filter((text) => text.includes(`event "${id}"`)).map((text) => /call "(.*?)"/.exec(text)[1]),
    };
  });
}

function expectAgreement(outcomes, requestsPerAttempt) {
  let differences = 0;
  for (const { event, what, rows, published, reported } of outcomes) {
    expect([rows.length, published], what).toEqual([1, rows]);
    const unreported = [...event.ledger.values()].filter((name) => !reported.includes(name));
    expect(unreported.sort(), what).toEqual(rows[0].toSorted());
    expect(event.excessRequests(requestsPerAttempt), what).toEqual([]);
    differences += event.ledger.size - rows[0].length;
  }
  expect(differences, 'some handlers leave a difference to report').toBeGreaterThan(0);
}

it('the provider’s ledger and the database agree, or the difference is reported', async () => {
  const world = await setUp({ count: 150, mayCrash: true });
  const { pool, connect, events, shop, handled, logs, startMember } = world;
  await shop.sendonce.publish(events.map(({ id }) => ({ ...order(id), idempotencyKey: id })));

  for (let instance = 0; handled.size < events.length; instance++) {
    // A run that waits for its crash may hold a connection.
    const own = connect({ max: 60, application_name: `instance ${instance}` });
    const held = new Set();
    own.on('acquire', (client) => held.add(client)).on('release', (_, client) => held.delete(client));
    const { sendonce } = await startMember(own);
    const running = () => events.filter(({ id, awaitsCrash }) => !handled.has(id) && !awaitsCrash);
    await vi.waitUntil(() => running().length === 0, { timeout: 60_000, interval: 20 }).catch(() => {});
    const { reasons } = sendonce.health();

    // From here on, nothing of this instance reaches the database.
    vi.spyOn(own, 'connect').mockRejectedValue(Object.assign(new Error('crashed'), { code: 'ECONNRESET' }));
    for (const client of held) {
      client.release(true);
      client.release = () => {};
    }
    await pool.query('SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = $1', [
      `instance ${instance}`,
    ]);
    await sendonce.close({ timeoutMs: 200 });
    expect(
      running()
        .slice(0, 3)
        .map(({ generated }) => JSON.stringify(generated)),
      reasons.join(),
    ).toEqual([]);
    for (const event of events) event.noteCrash();
  }

  const outcomes = await outcomesOf(world);
  expectAgreement(outcomes, 1);
  for (const { event, what, kept, warned } of outcomes) {
    const { id, generated, repeats } = event;
    expect([repeats, warned.sort()], what).toEqual([[], kept]);
    if (generated.isTame) expect(kept, what).toEqual([]);
    const escapes = logs.some(
      ({ code, message }) => code === 'SENDONCE_ESCAPED_WRITE' && message.includes(`audit_${id},`),
    );
    expect(escapes, what).toBe(generated.audit === 'escaping');
  }
});

it('they also agree if a second member runs each event at the same time', async () => {
  const world = await setUp({ count: 60, mayCrash: false });
  const { connect, events, shop, startMember } = world;
  const members = await Promise.all(
    ['one', 'other'].map((name) => startMember(connect({ max: 20, application_name: name }))),
  );
  const assigned = () => members.map(({ consumer }) => consumer.health().partitions.map(({ partition }) => partition));
  await vi.waitFor(
    () =>
      expect(
        assigned()
          .map(({ length }) => length)
          .sort(),
      ).toEqual([1, 2]),
    30_000,
  );
  await shop.sendonce.publish(
    events.flatMap(({ id }) => assigned().map(([partition]) => ({ ...order(id), idempotencyKey: id, partition }))),
  );
  await shop.sendonce.idle();
  await Promise.all(members.map(({ sendonce }) => sendonce.idle({ timeoutMs: 60_000 })));

  const outcomes = await outcomesOf(world);
  // A member that finds the other making its call makes one more request.
  expectAgreement(outcomes, 2);
  for (const { what, reported, warned } of outcomes) expect(reported, what).toEqual(expect.arrayContaining(warned));
  expect(events.filter(({ members }) => members.size === 2).length).toBeGreaterThan(events.length / 2);
});
