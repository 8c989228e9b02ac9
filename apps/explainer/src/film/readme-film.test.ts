import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { filmPath, lostReplyFilm } from '../../film.ts';

/** What can be read in it, element by element. Positions and times may differ slightly. */
const words = (svg: string): string[] => [...svg.matchAll(/<text[^>]*>([^<]*)/g)].map((match) => match[1]!);

it('the film in the README shows what the page shows today (node --conditions=@sendonce/source apps/explainer/film.ts makes it anew)', async () => {
  expect(words(await lostReplyFilm())).toEqual(words(readFileSync(filmPath, 'utf8')));
});
