/** Runs generated handlers on a client package, and collects what became of their events. */
import { callSummaries } from '@sendonce/consumer-dedup/internal';
import { platformRuntime } from '@sendonce/foundation';
import { createMemoryCluster } from '@sendonce/transport-memory';
import * as fc from 'fast-check';
import { expect, onTestFinished, vi } from 'vitest';
import { callRuntime } from '../src/testkit/call-clock.testkit.ts';
import { billing, order } from '../src/testkit/service.testkit.ts';
import { cases, GeneratedEvent } from './generated-handlers.testkit.ts';

/** Creates `count` events for each seed, in an empty database. `sdk` is the client package that handles them. */
export async function setUp({ pool, connect }, sdk, { seeds, count, ...options }) {
  await pool.query(`CREATE TABLE booked (id text, calls text[]);
    CREATE TABLE busy (id text PRIMARY KEY, visits int); INSERT INTO busy SELECT generate_series(0, ${seeds.length * count}), 0`);
  const toucher = (id) => () => pool.query('UPDATE busy SET visits = visits + 1 WHERE id = $1', [id]);
  const samples = await Promise.all(seeds.map((seed) => fc.sample(cases(options), { seed, numRuns: count })));
  const events = samples.flat().map((each, index) => new GeneratedEvent(String(index), each, toucher(index), sdk));
  await pool.query(events.map(({ id }) => `CREATE TABLE audit_${id} ()`).join(';'));
  let skippedMs = 0;
  const runtime = { ...platformRuntime, monotonicMs: () => platformRuntime.monotonicMs() + skippedMs };
  const kafka = createMemoryCluster({ topics: { orders: { partitions: 3 }, invoices: {} }, runtime });
  /** Moves the cluster's clock past the session timeout, so that a killed member that could not leave its group does not hold up the next. */
  const expireSessions = () => {
    skippedMs += 60_000;
  };
  async function start(clientOptions) {
    const sendonce = await sdk.createClient({ kafka, ...clientOptions });
    onTestFinished(() => sendonce.close({ timeoutMs: 1_000 }));
    return sendonce;
  }
  const shop = await start({ postgres: pool, logger: () => {} });
  const handled = new Set();
  const logs = [];
  const refusals = new Map();
  /** Retries for ever, except for an event whose runs keep missing an earlier run's call. That one would be left to an operator. */
  function onFailure({ message, error }) {
    const event = events[String(message.key)];
    const isUnreached = error.code === 'CALL_UNSETTLED' && error.cause === undefined;
    refusals.set(event, isUnreached ? (refusals.get(event) ?? 0) + 1 : 0);
    if (refusals.get(event) < 3) return { outcome: 'retry', afterMs: 1 };
    event.isRefused = true;
    handled.add(event.id);
    return { outcome: 'skip' };
  }
  async function startMember(own) {
    const sendonce = await start({
      postgres: own,
      relay: false,
      logger: (entry) => logs.push(entry),
    });
    const consumer = await sendonce.consume({
      ...billing,
      concurrency: events.length,
      runtime: callRuntime,
      heartbeatIntervalMs: 200,
      onFailure,
      dedup: { hooks: { onOutcome: ({ status, key }) => status === 'processed' && handled.add(String(key)) } },
      handle: ({ value }, context) => events[value.id].handle(context, own),
    });
    return { sendonce, consumer };
  }
  return { seeds, pool, connect, events, kafka, shop, handled, logs, startMember, expireSessions };
}

/** What became of each event, once all are handled. `what` describes it in a failed assertion. */
export async function outcomesOf({ seeds, pool, events, kafka, shop, logs }) {
  await shop.idle();
  const { rows: booked } = await pool.query('TABLE booked');
  const { rows: kept } = await pool.query('TABLE sendonce.sendonce_dedup_v7_calls');
  return events.map((event) => {
    const { id, generated } = event;
    const published = kafka.records('invoices').filter(({ key }) => String(key) === id);
    const records = callSummaries(kept.filter(({ key }) => String(key) === `orders//${id}`));
    const warnedWith = (wanted) =>
      logs
        .filter(({ code, message }) => code === wanted && message.includes(`event "${id}"`))
        .map(({ message }) => /call "(.*?)"/.exec(message)[1]);
    return {
      event,
      what: `event ${id} of seeds ${seeds}: ${JSON.stringify(generated)}`,
      rows: booked.filter((row) => row.id === id).map(({ calls }) => calls),
      published: published.map(({ value }) => JSON.parse(value)),
      kept: records.map(({ name }) => name).sort(),
      /** By `sendonce status`. */
      reported: records.flatMap(({ name, outcome }) => (outcome === 'failed' ? [] : name)),
      warned: warnedWith('SENDONCE_CALL_UNSETTLED'),
      warnedOfOverlap: warnedWith('SENDONCE_CALL_OVERLAP'),
    };
  });
}

/**
 * Waits until no event is `running`, or until none has ended or run again for a minute. A limit on the whole wait would fail on a busy
 * machine. So would a limit on the time between two ends, since an endless event backs off between its runs.
 */
async function whileProgressing(running) {
  const workLeft = () => running().reduce((sum, { runsLeft }) => sum + runsLeft + 1, 0);
  for (let before = Number.POSITIVE_INFINITY; workLeft() > 0 && workLeft() < before;) {
    before = workLeft();
    await vi.waitUntil(() => workLeft() < before, { timeout: 60_000, interval: 20 }).catch(() => {});
  }
}

/** Publishes the events, and handles them in one member, which is killed and replaced whenever all its runs wait for that. */
export async function handleThroughCrashes({ pool, connect, events, shop, handled, startMember, expireSessions }) {
  await shop.publish(events.map(({ id }) => ({ ...order(id), idempotencyKey: id })));

  for (let instance = 0; handled.size < events.length; instance++) {
    // A run that waits for its crash may hold a connection.
    const own = connect({ max: 60, application_name: `instance ${instance}` });
    const held = new Set();
    own.on('acquire', (client) => held.add(client)).on('release', (_, client) => held.delete(client));
    const { sendonce } = await startMember(own);
    const running = () => events.filter(({ id, awaitsCrash }) => !handled.has(id) && !awaitsCrash);
    await whileProgressing(running);
    const { reasons } = sendonce.health();

    // From here on, nothing of this instance reaches the database.
    vi.spyOn(own, 'connect').mockRejectedValue(Object.assign(new Error('crashed'), { code: 'ECONNRESET' }));
    for (const client of held) {
      client.release(true);
      client.release = () => {};
    }
    await pool.query(
      'SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = $1 AND datname = current_database()',
      [`instance ${instance}`],
    );
    await sendonce.close({ timeoutMs: 200 });
    expireSessions();
    expect(
      running()
        .slice(0, 3)
        .map(({ generated }) => JSON.stringify(generated)),
      reasons.join(),
    ).toEqual([]);
    for (const event of events) event.noteCrash();
  }
}
