/**
 * The generated handlers run on this checkout and on earlier releases, taken from git. No event may have a flaw here that it did not have on a
 * release, apart from the `conflicts` below.
 */
import { join } from 'node:path';
import { checkOutRelease, releases } from '@sendonce/test-services/releases';
import { expect, it, onTestFinished } from 'vitest';
import * as current from '../src/index.ts';
import { useDatabases } from './databases.testkit.ts';
import { handleThroughCrashes, outcomesOf, setUp } from './generated-handlers-world.testkit.ts';

const firstSeed = Number(process.env.PROPERTY_SEED ?? 1);
const seeds = [firstSeed, firstSeed + 1, firstSeed + 2];

/**
 * The programs for which one release's right result rules out another's, since sendonce cannot tell them from programs that need the
 * opposite. A conflict excuses its `flaws` in an event that has met such a failure. CHANGELOG.md has a step for each, under 0.3.0 or 0.4.0.
 */
const conflicts = [
  {
    name: 'a refusal whose error shows nothing is an unknown outcome',
    isCause: (failure) => failure === 'refused without a sign',
    flaws: ['false report'],
  },
  {
    name: 'a function that outlasts its timeoutMs, or five minutes, is taken to hang',
    isCause: (failure) => failure?.takesMs > (failure?.timeoutMs === undefined ? 300_000 : failure.timeoutMs + 2_000),
    // Its late result restarts the handler, which may then neither reach a fallback again nor have stored that fallback's refusal.
    flaws: ['second request beside a slow one', 'difference', 'false report'],
  },
  {
    name: 'a refusing status is believed if its cause shows nothing',
    isCause: (failure) => failure === 'disguised as a refusal',
    flaws: ['difference', 'unreported difference'],
  },
];

function flawsOf({ event, rows, published, reported, warned, warnedOfOverlap }) {
  const { generated, ledger, overlaps, cutOff } = event;
  const effects = [...ledger.values()];
  const booked = rows[0] ?? [];
  const differences = [
    ...effects.filter((name) => !booked.includes(name)),
    ...booked.filter((name) => !effects.includes(name)),
  ];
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

async function runOn(release, newDatabase) {
  const checkedOut = release === 'current' ? null : checkOutRelease(release);
  onTestFinished(() => checkedOut?.remove());
  const sdk = checkedOut === null ? current : await import(join(checkedOut.tree, 'packages/client/src/index.ts'));
  const world = await setUp(await newDatabase(), sdk, { seeds, count: 60, mayCrash: true, mayDisguise: true });
  await handleThroughCrashes(world).catch((cause) => {
    throw new Error(`The handlers did not end on ${release}.`, { cause });
  });
  return { release, outcomes: await outcomesOf(world), codes: new Set(world.logs.flatMap(({ code }) => code ?? [])) };
}

export function itIsNoWorseThanOn(commits) {
  /** The versions mostly wait, so they run at the same time, each with the connections of a server of its own. */
  const versions = ['current', ...commits].map((release) => [release, useDatabases()]);

  it(`no generated handler has a worse result than on ${commits.join(' or ')}`, { timeout: 900_000 }, async () => {
    const [today, ...earlier] = await Promise.all(versions.map((version) => runOn(...version)));
    const worse = [];
    const excused = new Set();
    for (const { release, outcomes, codes } of earlier) {
      for (const [index, outcome] of today.outcomes.entries()) {
        const before = flawsOf(outcomes[index]);
        // An event that has not ended has no result to compare with.
        if (before.includes('never ends')) continue;
        for (const flaw of flawsOf(outcome).filter((each) => !before.includes(each))) {
          const met = [...outcome.event.met];
          const conflict = conflicts.find(({ flaws, isCause }) => flaws.includes(flaw) && met.some(isCause));
          if (conflict === undefined) worse.push(`${flaw}, unlike on ${release}, for ${outcome.what}`);
          else excused.add(conflict.name);
        }
      }
      // The reports of calls have been checked for each event. The other two are true reports of this test's crashes: a member gets 200 ms to
      // leave its group, and repeated crashes start a search that the releases made without a log line.
      for (const code of today.codes)
        if (!codes.has(code) && !/^SENDONCE_(CALL_OVERLAP|CALL_UNSETTLED|LEAVE_FAILED|CRASH_SEARCH)$/.test(code))
          worse.push(`${code}, unlike on ${release}`);
    }
    expect(worse).toEqual([]);
    const flawless = today.outcomes.filter((outcome) => flawsOf(outcome).length === 0);
    expect(flawless.length, 'most handlers have a right result').toBeGreaterThan(0.75 * today.outcomes.length);
    // A conflict may show beside only one release.
    if (firstSeed === 1 && commits.length === releases.length)
      expect(excused, 'each conflict occurs').toEqual(new Set(conflicts.map(({ name }) => name)));
  });
}
