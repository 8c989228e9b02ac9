import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { demoFilm, filmPath } from './demo-film.ts';

it('the film in the demo’s README shows what the demo prints today (node scripts/demo-film.ts makes it anew)', () => {
  expect(demoFilm()).toBe(readFileSync(filmPath, 'utf8'));
});
