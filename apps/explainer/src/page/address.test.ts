import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { chapters } from '../chapters/index.ts';
import { addressOf, type Route, routeOf } from './address.ts';
import { showingOf } from './showing.ts';

const scenes = chapters.flatMap((chapter) => chapter.scenes);
const [opening] = scenes;
const lab = scenes.at(-1)!;

it('an address leads back to the same moment, with everything that was broken', () => {
  const route: Route = {
    scene: lab,
    moment: 2,
    numbers: false,
    faults: [
      { what: 'lose-reply', nth: 4, atMs: 5_200 },
      { what: 'kill-broker', brokerId: 1, atMs: 7_000 },
      { what: 'restart-service', atMs: 9_000 },
    ],
  };
  expect(routeOf(addressOf(route), scenes)).toEqual(route);
});

it.each([
  '',
  '#',
  '#nowhere/x',
  '#lost-reply/-1?kill-broker=2@1000&numbers=off',
  '#lost-reply?lose-reply=x@y&restart-service=0@-5&explode=1@2&lose-reply=0@1',
])('what an address says wrongly is left out: %s', (address) => {
  expect(routeOf(address, scenes)).toEqual({ scene: opening, moment: 0, numbers: true, faults: [] });
});

it('every address has a story, whatever was written into it', async () => {
  const whom = fc.integer({ min: -1, max: 30 });
  const word = fc.oneof(
    fc.constant('numbers=off'),
    fc
      .tuple(fc.constantFrom('lose-request', 'lose-reply', 'kill-broker', 'restart-service'), whom, fc.nat(70_000))
      .map(([what, whom, atMs]) => `${what}=${whom}@${atMs}`),
  );
  await fc.assert(
    fc.asyncProperty(fc.constantFrom(...scenes), fc.array(word, { maxLength: 5 }), async ({ id }, words) => {
      const { film } = await showingOf(routeOf(`#${id}?${words.join('&')}`, scenes));
      expect(film.lines.length).toBeGreaterThan(0);
    }),
    { numRuns: 40 },
  );
});
