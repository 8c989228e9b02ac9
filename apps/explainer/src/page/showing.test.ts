import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { chapters } from '../chapters/index.ts';
import { addressOf, routeOf } from './address.ts';
import { showingOf } from './showing.ts';

const scenes = chapters.flatMap((chapter) => chapter.scenes);
const filmAt = async (address: string) => (await showingOf(routeOf(address, scenes))).film;

it('plays on beyond a chapter’s end until a payment that the visitor held up is taken', async () => {
  const asWritten = await filmAt('#leader-dies');
  const { trace, lines } = await filmAt('#leader-dies?kill-broker=1@122&lose-request=1@7109');
  expect(trace.ledger.at(-1)!.now).toEqual(asWritten.trace.ledger.at(-1)!.now);
  expect(lines.map(({ say }) => say)).toContain('This time it arrived. It is stored, and paid once.');
});

it('keeps a fault that the visitor causes in that extra time', async () => {
  const address = '#leader-dies?kill-broker=1@122&lose-request=1@7109&lose-request=2@12000';
  expect(addressOf(routeOf(address, scenes))).toBe(address);
  expect((await filmAt(address)).trace.waiting.map(({ fate }) => fate)).toEqual(['stored']);
});

it('follows a question with its answer, although a broker dies in between', async () => {
  const { lines } = await filmAt('#break-it/2?lose-request=1@965&kill-broker=2@5363');
  const asking = lines.findIndex(({ guess }) => guess !== undefined);
  expect(lines[asking + 1]!.say).toBe('This time it arrived. It is stored, and paid once.');
});

it('whatever a visitor breaks, no payment is left waiting, and every question is followed by its answer', async () => {
  const word = fc
    .tuple(
      fc.constantFrom('lose-request', 'lose-reply', 'kill-broker', 'restart-service'),
      fc.integer({ min: 1, max: 3 }),
      fc.nat(11_000),
    )
    .map(([what, whom, atMs]) => `${what}=${whom}@${atMs}`);
  const ids = fc.constantFrom('break-it', 'leader-dies', 'lab');
  await fc.assert(
    fc.asyncProperty(ids, fc.array(word, { minLength: 1, maxLength: 3 }), async (id, words) => {
      const route = routeOf(`#${id}?${words.join('&')}`, scenes);
      fc.pre(route.faults.length > 0);
      const { trace, lines } = (await showingOf(route)).film;
      expect(trace.waiting.filter(({ fate }) => fate === null)).toEqual([]);
      for (const [index, { guess }] of lines.entries()) {
        if (guess === undefined) continue;
        expect(lines[index + 1]).toMatchObject({
          atMs: guess.atMs,
          say: expect.stringContaining(guess.times === 1 ? 'once' : 'twice'),
        });
      }
    }),
    { numRuns: 40 },
  );
});
