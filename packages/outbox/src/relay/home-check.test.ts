import { describe, expect, it } from 'vitest';
import { homeTableOf } from '../outbox.ts';
import { table, useRelays } from './relays.testkit.ts';

const setUp = useRelays();
const home = `${table}_v6_home`;
const ofProduction = "cluster_id = 'P', address = 'kafka.example:9092', is_local = false";

describe('O5: a relay without a client', () => {
  it('sends nothing for another cluster, says why, and starts once the home is its own', async () => {
    const { runtime, start, add, sent, column, holder } = await setUp();
    await column(`UPDATE ${home} SET ${ofProduction}`);
    await add('a');
    const { relay, logs } = await start();
    await runtime.advance(3_000);
    const reason = expect.stringMatching(/belongs to the Kafka cluster P \(kafka.example:9092\).*adopt --moved/);
    expect(relay.health()).toMatchObject({ state: 'standby', canPublish: false, reason });
    expect(logs.filter(({ code }) => code)).toMatchObject([{ code: 'SENDONCE_CLUSTER_MISMATCH', message: reason }]);
    expect([await holder(), sent()]).toEqual([null, []]);
    await column(`UPDATE ${home} SET cluster_id = NULL`);
    await runtime.advance(1_000);
    expect([sent(), relay.health().canPublish]).toEqual([['a'], true]);
  });

  it('stops when its tables are replaced by a copy of another outbox, and then closes at once', async () => {
    const { runtime, start, add, sent, column } = await setUp();
    const { relay } = await start({ leaseMs: 300 });
    await runtime.advance(150);
    await column(`UPDATE ${table}_lease SET holder = 'of the original'`);
    await column(`UPDATE ${home} SET id = 'original', table_oid = 1`);
    await add('a');
    await runtime.advance(1_000);
    expect(relay.health()).toMatchObject({ canPublish: false, reason: expect.stringContaining('was copied') });
    await runtime.runUntilSettled(relay.close(), { untilMs: runtime.monotonicMs() + 1 });
    expect(sent()).toEqual([]);
  });

  it.each([
    ['a renewal', 4_000],
    ['closing', 0],
  ])('vouches for a move of its own tables at %s, without a break in its lease', async (_, waitMs) => {
    const { runtime, start, add, sent, column } = await setUp();
    const { relay, logs } = await start();
    await runtime.advance(150);
    const ids = await column(`UPDATE ${home} SET table_oid = 1 RETURNING id`);
    await add('a');
    await runtime.advance(waitMs);
    if (waitMs === 0) await runtime.runUntilSettled(relay.close());
    expect(await column(`SELECT id FROM ${home} WHERE table_oid = tableoid`)).toEqual(ids);
    expect([sent(), logs.length]).toEqual([['a'], 1]);
  });

  it('goes on after its home was emptied, and makes no request for it while nothing changes', async () => {
    const { runtime, start, add, sent, column } = await setUp();
    const { postgres, logs } = await start();
    await runtime.advance(150);
    await column(`DELETE FROM ${home}`);
    await runtime.advance(4_000);
    const reads = postgres.count('home');
    await add('a');
    await runtime.advance(10_000);
    expect([sent(), logs.length, postgres.count('home')]).toEqual([['a'], 1, reads]);
    expect(await column(`SELECT address FROM ${home}`)).toEqual(['memory']);
  });

  it('names a trigger that discards its writes, and starts once that is gone', async () => {
    const { db, runtime, start } = await setUp();
    await db.exec(`DELETE FROM ${home}; CREATE FUNCTION discard() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
      CREATE TRIGGER discard BEFORE INSERT ON ${home} FOR EACH ROW EXECUTE FUNCTION discard()`);
    const { relay } = await start();
    await runtime.advance(150);
    const { reason } = relay.health();
    await db.exec('DROP FUNCTION discard CASCADE');
    await runtime.advance(2_000);
    expect([reason, relay.health().state]).toEqual([expect.stringContaining('Remove any trigger'), 'active']);
  });
});

describe('an operator’s adoption', () => {
  it.each([
    ['has given the copy its own ID', "id = 'own', table_oid = tableoid"],
    ['has vouched for a move', 'table_oid = tableoid'],
  ])('deletes nothing if another process %s meanwhile', async (_, change) => {
    const { operator, column, add, rows } = await setUp();
    const homes = homeTableOf(operator);
    await column(`UPDATE ${home} SET table_oid = 1`);
    const copied = (await homes.read())!;
    await column(`UPDATE ${home} SET ${change}`);
    await add('a');
    const cluster = { id: 'S', address: 'staging:9092', isLocal: false };
    expect([await homes.adopt(copied, cluster, true), await rows()]).toEqual([false, ['a']]);
    expect([await homes.adopt((await homes.read())!, cluster, true), await rows()]).toEqual([true, []]);
  });

  it.each([
    ['renews it late', "expires_at + interval '1 min'", true],
    ['has crashed, and it expires', "'-infinity'", false],
  ])('waits for a long lease whose relay %s', async (_, expiry, isRenewed) => {
    const { operator, runtime, column } = await setUp();
    await column(`INSERT INTO ${table}_lease DEFAULT VALUES ON CONFLICT DO NOTHING`);
    await column(`UPDATE ${table}_lease SET holder = 'a', expires_at = now() + interval '5 min'`);
    const watching = homeTableOf(operator).isLeaseRenewed({ runtime, isAborted: () => false });
    await runtime.advance(40_000);
    await column(`UPDATE ${table}_lease SET expires_at = ${expiry}`);
    expect(await runtime.runUntilSettled(watching)).toBe(isRenewed);
  });
});
