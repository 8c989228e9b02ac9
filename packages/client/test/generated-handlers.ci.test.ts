/**
 * Other tests vary the faults. This one varies the program too.
 *
 * 150 random handlers catch, fall back, compensate, race, loop and write through joined and other connections, on real Postgres. Errors,
 * conflicts and crashes interrupt them anywhere. The provider's ledger must match the database, apart from the calls that are reported as
 * unsettled, and each call's requests are bounded. Providers also throw errors of random shapes after acting, never respond, and change
 * rows that were read at repeatable read. No call may follow a caught doubt, and only a wild handler may be refused for good.
 * Slow functions take minutes of virtual time. Another 60 handlers run in two members at once.
 */
import { expect, it, vi } from 'vitest';
import * as sdk from '../src/index.ts';
import { order } from '../src/testkit/service.testkit.ts';
import { useDatabases } from './databases.testkit.ts';
import { handleThroughCrashes, outcomesOf, setUp } from './generated-handlers-world.testkit.ts';

const newDatabase = useDatabases();
const seeds = [Number(process.env.PROPERTY_SEED ?? 1)];

function expectAgreement(outcomes, requestsPerAttempt) {
  let differences = 0;
  for (const { event, what, rows, published, reported } of outcomes) {
    expect([rows.length, published, event.pastDoubt], what).toEqual([event.isRefused ? 0 : 1, rows, []]);
    const unreported = [...event.ledger.values()].filter((name) => !reported.includes(name));
    expect(unreported.sort(), what).toEqual(rows[0]?.toSorted() ?? []);
    expect(event.excessRequests(requestsPerAttempt), what).toEqual([]);
    if (!event.isRefused) differences += event.ledger.size - rows[0].length;
  }
  const refused = outcomes.filter(({ event }) => event.isRefused);
  console.log('REFUSED', refused.map(({what,kept})=>what+kept));
  expect(refused.filter(({ event }) => event.generated.isTame).map(({ what }) => what)).toEqual([]);
  expect(refused.length, 'few handlers cannot reach their earlier calls').toBeLessThan(outcomes.length / 20);
  expect(differences, 'some handlers leave a difference to report').toBeGreaterThan(0);
}

it('the provider’s ledger and the database agree, or the difference is reported', async () => {
  const world = await setUp(await newDatabase(), sdk, { seeds, count: 150, mayCrash: true });
  await handleThroughCrashes(world);

  const outcomes = await outcomesOf(world);
  expectAgreement(outcomes, 1);
  for (const { event, what, kept, warned, warnedOfOverlap } of outcomes) {
    const { generated, repeats, overlaps } = event;
    expect([repeats, warned.sort()], what).toEqual([[], event.isRefused ? [] : kept]);
    expect(new Set(warnedOfOverlap), what).toEqual(new Set(overlaps.map(({ name }) => name)));
    if (generated.isTame) expect([kept, overlaps], what).toEqual([[], []]);
  }
  expect(world.logs.filter(({ code }) => code === 'SENDONCE_ESCAPED_WRITE')).toEqual([]);
});

it('they also agree if a second member runs each event at the same time', async () => {
  const world = await setUp(await newDatabase(), sdk, { seeds, count: 60, mayCrash: false });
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
  await shop.publish(
    events.flatMap(({ id }) => assigned().map(([partition]) => ({ ...order(id), idempotencyKey: id, partition }))),
  );
  await shop.idle();
  await Promise.all(members.map(({ sendonce }) => sendonce.idle({ timeoutMs: 60_000 })));

  const outcomes = await outcomesOf(world);
  // A member that finds the other making its call makes one more request.
  expectAgreement(outcomes, 2);
  for (const { what, reported, warned } of outcomes) expect(reported, what).toEqual(expect.arrayContaining(warned));
  for (const { event, what, warnedOfOverlap } of outcomes) {
    const repeated = event.returned.filter((name, index) => event.returned.indexOf(name) < index);
    expect(warnedOfOverlap, what).toEqual(expect.arrayContaining(repeated));
  }
  expect(events.filter(({ members }) => members.size === 2).length).toBeGreaterThan(events.length / 2);
});
