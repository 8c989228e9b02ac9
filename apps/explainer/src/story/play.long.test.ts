import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { breakIt, opening } from '../chapters/double-payment.ts';
import { play } from './play.ts';
import { type Fault, price } from './story.ts';
import type { Trace } from './trace.ts';

const lengthMs = 14_000;

const moment = fc.integer({ min: 0, max: lengthMs });
const fault: fc.Arbitrary<Fault> = fc.oneof(
  fc.record({ what: fc.constantFrom('lose-request', 'lose-reply'), nth: fc.integer({ min: 1, max: 6 }), atMs: moment }),
  fc.record({ what: fc.constant('kill-broker'), brokerId: fc.integer({ min: 1, max: 3 }), atMs: moment }),
  fc.record({ what: fc.constant('restart-service'), atMs: moment }),
);

/** What one could have seen of a story up to a time. */
function past({ news, cluster, ledger }: Trace, untilMs: number): unknown {
  const before = <T extends { readonly atMs: number }>(list: readonly T[]) => list.filter(({ atMs }) => atMs < untilMs);
  return { news: before(news), cluster: before(cluster), ledger: before(ledger) };
}

describe('a story', () => {
  it('takes a payment twice after a lost reply without numbers, and once with them', async () => {
    const endOf = async (numbers: boolean) => (await play({ ...opening.story, numbers })).ledger.at(-1)?.now;
    const before = opening.story.before.length * price;
    expect(await endOf(false)).toEqual({ taken: before + 40, tooMuch: 20 });
    expect(await endOf(true)).toEqual({ taken: before + 20, tooMuch: 0 });
  });

  it('plays the same each time, to the last event', async () => {
    const faults: Fault[] = [
      { what: 'lose-reply', nth: 2, atMs: 4_000 },
      { what: 'kill-broker', brokerId: 1, atMs: 6_000 },
    ];
    expect(await play({ ...breakIt.story, faults })).toEqual(await play({ ...breakIt.story, faults }));
  });

  it('has the same past, whatever breaks later: so a click can play it anew and continue from there', async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(fault, { maxLength: 2 }), fault, fc.boolean(), async (earlier, last, numbers) => {
        const story = { ...breakIt.story, numbers, lengthMs };
        const faults = earlier.filter(({ atMs }) => atMs <= last.atMs);
        const without = await play({ ...story, faults });
        // A visitor can only drop a request that has left, and has not arrived.
        const target =
          'nth' in last
            ? without.flights.find((flight) => flight.nth === last.nth && last.what.endsWith(flight.kind))
            : undefined;
        const atMs = target === undefined ? last.atMs : Math.ceil(target.leavesMs) + 100;
        fc.pre(!('nth' in last) || (target !== undefined && faults.every((each) => each.atMs < atMs)));
        const broken = await play({ ...story, faults: [...faults, { ...last, atMs }] });
        expect(past(broken, atMs)).toEqual(past(without, atMs));
      }),
      { numRuns: 60 },
    );
  });

  it('takes every payment once with numbers, whatever is lost and whoever dies', async () => {
    const breakable = fault.filter(({ what }) => what !== 'restart-service');
    await fc.assert(
      fc.asyncProperty(fc.array(breakable, { maxLength: 4 }), async (faults) => {
        const { ledger, ordered } = await play({ ...breakIt.story, faults, lengthMs: 60_000 });
        expect(ledger.at(-1)?.now).toEqual({
          taken: (breakIt.story.before.length + ordered.at(-1)!.now) * price,
          tooMuch: 0,
        });
      }),
      { numRuns: 30 },
    );
  });
});
