/** Other tests vary the faults. This one varies the program too. */
import { callSummaries } from '@sendonce/consumer-dedup/internal';
import fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { billing, order, start } from '../src/testkit/service.testkit.ts';
import { useDatabases } from './databases.testkit.ts';
import { cases, GeneratedEvent } from './generated-handlers.testkit.ts';

const newDatabase = useDatabases();
const seed = Number(process.env.PROPERTY_SEED ?? 1);

it('the provider’s ledger and the database agree, or the difference is reported', async () => {
  const { pool, connect } = await newDatabase();
  await pool.query('CREATE TABLE booked (id text, calls text[])');
  const events = fc.sample(cases, { seed, numRuns: 150 }).map((each, index) => new GeneratedEvent(String(index), each));
  await pool.query(events.map(({ id }) => `CREATE TABLE audit_${id} ()`).join(';'));
  const shop = await start({ postgres: pool });
  await shop.sendonce.publish(events.map(({ id }) => ({ ...order(id), idempotencyKey: id })));
  const handled = new Set();
  const logs = [];

  for (let instance = 0; handled.size < events.length; instance++) {
    // A run that waits for its crash may hold a connection.
    const own = connect({ max: 60, application_name: `instance ${instance}` });
    const held = new Set();
    own.on('acquire', (client) => held.add(client)).on('release', (_, client) => held.delete(client));
    const { sendonce } = await start({
      postgres: own,
      kafka: shop.kafka,
      relay: false,
      logger: (entry) => logs.push(entry),
    });
    await sendonce.consume({
      ...billing,
      concurrency: events.length,
      onFailure: () => ({ outcome: 'retry', afterMs: 1 }),
      dedup: { hooks: { onOutcome: ({ status, key }) => status === 'processed' && handled.add(String(key)) } },
      handle: ({ value }, context) => events[value.id].handle(context, own),
    });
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

  await shop.sendonce.idle();
  const { rows: booked } = await pool.query('TABLE booked');
  const { rows: kept } = await pool.query('TABLE sendonce.sendonce_dedup_v7_calls');
  const warnings = logs.filter(({ code }) => code === 'SENDONCE_CALL_UNSETTLED').map(({ message }) => message);
  let differences = 0;
  for (const { id, generated, ledger, repeats } of events) {
    const what = `event ${id} of seed ${seed}: ${JSON.stringify(generated)}`;
    const rows = booked.filter((row) => row.id === id).map(({ calls }) => calls);
    const published = shop.kafka.records('invoices').filter(({ key }) => String(key) === id);
    expect([rows.length, repeats, published.map(({ value }) => JSON.parse(value))], what).toEqual([1, [], rows]);

    const reported = callSummaries(kept.filter(({ key }) => String(key) === `orders//${id}`)).map(({ name }) => name);
    const warned = warnings
      .filter((text) => text.includes(`event "${id}"`))
      .map((text) => /call "(.*?)"/.exec(text)[1]);
    const unreported = [...ledger.values()].filter((name) => !reported.includes(name));
    expect(unreported.sort(), what).toEqual(rows[0].toSorted());
    expect(warned.sort(), what).toEqual(generated.isTame ? [] : reported.sort());
    if (generated.isTame) expect(reported, what).toEqual([]);
    const escapes = logs.some(
      ({ code, message }) => code === 'SENDONCE_ESCAPED_WRITE' && message.includes(`audit_${id},`),
    );
    expect(escapes, what).toBe(generated.audit === 'escaping');
    differences += ledger.size - rows[0].length;
  }
  expect(differences, 'some handlers leave a difference to report').toBeGreaterThan(0);
});
