/** The generated handlers run on this checkout and on the last release. No event may have a flaw here that it did not have there. */
import { join } from 'node:path';
import { checkOutRelease, lastRelease } from '@sendonce/test-services/releases';
import { expect, it, onTestFinished } from 'vitest';
import * as current from '../src/index.ts';
import { useDatabases } from './databases.testkit.ts';
import { handleThroughCrashes, outcomesOf, setUp } from './generated-handlers-world.testkit.ts';

const firstSeed = Number(process.env.PROPERTY_SEED ?? 1);
const seeds = [firstSeed, firstSeed + 1, firstSeed + 2];

/** The calls named in `ignored` do not count as differences. */
function flawsOf({ event, rows, published, reported, warned, warnedOfOverlap }, ignored = []) {
  const { generated, ledger, overlaps, cutOff } = event;
  const effects = [...ledger.values()];
  const booked = rows[0] ?? [];
  const differences = [
    ...effects.filter((name) => !booked.includes(name)),
    ...booked.filter((name) => !effects.includes(name)),
  ].filter((name) => !ignored.includes(name));
  // Parallel calls end in another order each time. The handler may then take another branch, and leave a difference that is rightly reported.
  const isSequential = !/"kind":"(race|all)"/.test(JSON.stringify(generated));
  const flaws = {
    'not handled once': rows.length !== 1 || JSON.stringify(published) !== JSON.stringify(rows),
    'never ends': event.hasHung || event.isEndless,
    'repeat after a result': event.repeats.length > 0,
    'second request beside a slow one': overlaps.some(({ failure }) => !failure?.hangs),
    difference: isSequential && differences.length > 0,
    'unreported difference': differences.some((name) => !reported.includes(name)),
    'false report': [...reported, ...warned].some((name) => !differences.includes(name) && !cutOff.has(name)),
    'false report of an overlap': warnedOfOverlap.some((name) => !overlaps.some((each) => each.name === name)),
  };
  return Object.keys(flaws).filter((flaw) => flaws[flaw]);
}

async function runOn(release, sdk, newDatabase) {
  const world = await setUp(await newDatabase(), sdk, { seeds, count: 60, mayCrash: true, mayDisguise: true });
  await handleThroughCrashes(world).catch((cause) => {
    throw new Error(`The handlers did not end on ${release}.`, { cause });
  });
  return { outcomes: await outcomesOf(world), codes: new Set(world.logs.flatMap(({ code }) => code ?? [])) };
}

/** The two versions mostly wait, so they run at the same time, each with the connections of a server of its own. */
const databases = [useDatabases(), useDatabases()];

it('no generated handler has a worse result than on the last release', { timeout: 900_000 }, async () => {
  const { tree, remove } = checkOutRelease(lastRelease);
  onTestFinished(remove);
  const sdk = await import(join(tree, 'packages/client/src/index.ts'));
  const [today, released] = await Promise.all([
    runOn('this checkout', current, databases[0]),
    runOn(lastRelease, sdk, databases[1]),
  ]);
  const worse = today.outcomes.flatMap((outcome, index) => {
    const before = flawsOf(released.outcomes[index]);
    // An event that has not ended has no result to compare with.
    if (before.includes('never ends')) return [];
    // Timing decides whether a handler that is not tame skips an earlier run's call. Such an event is left to an operator, with its records.
    if (outcome.event.isRefused && !outcome.event.generated.isTame)
      return flawsOf(outcome).includes('unreported difference') ? `unreported difference, for ${outcome.what}` : [];
    // Timing also decides how often a call is repeated, so this run can meet a disguised loss that the other never met.
    const unmet = [...outcome.event.disguised].filter((name) => !released.outcomes[index].event.disguised.has(name));
    return flawsOf(outcome, unmet).flatMap((flaw) => (before.includes(flaw) ? [] : `${flaw}, for ${outcome.what}`));
  });
  // The reports of calls have been checked for each event. The other two depend on the timing of this test's crashes: a member gets 200 ms
  // to leave its group, and repeated crashes start a search.
  const expected = /^SENDONCE_(CALL_OVERLAP|CALL_UNSETTLED|LEAVE_FAILED|CRASH_SEARCH)$/;
  worse.push(...[...today.codes].filter((code) => !released.codes.has(code) && !expected.test(code)));
  expect(worse).toEqual([]);
  const flawless = today.outcomes.filter((outcome) => flawsOf(outcome).length === 0);
  expect(flawless.length, 'most handlers have a right result').toBeGreaterThan(0.75 * today.outcomes.length);
});
