import { expect, it } from 'vitest';
import { chapters } from '../chapters/index.ts';
import type { Sprite } from '../stage/sprite.ts';
import { routeOf } from './address.ts';
import { addresses } from './addresses.testkit.ts';
import { pictureOf, showingOf } from './showing.ts';
import { stages } from './sizes.testkit.ts';

const scenes = chapters.flatMap((chapter) => chapter.scenes);

const looks =
  (...wanted: readonly string[]) =>
  (sprite: Sprite): boolean =>
    wanted.some((look) => sprite.looks.split(' ').includes(look));

/** Words, and what has to be on the stage while one reads them. */
const things: readonly (readonly [RegExp, (sprite: Sprite) => boolean])[] = [
  [/\bbrokers?\b|\bleader\b/i, looks('broker')],
  [/\bleader\b/, looks('crown')],
  [/\bproducer state\b/, looks('note')],
  [/\bservice\b/, looks('service')],
  [/\bledger\b/, looks('money')],
  [/\b(acknowledgements?|ticks?)\b/, looks('reply', 'chip')],
  [/\bpayments?\b|\bbatch(es)?\b/, looks('letter', 'cell', 'chip')],
];

/** A number is on a thing as it is in the sentence: “12–13” shows 12 and 13, and not 1. */
const carries =
  (number: string) =>
  ({ text = '', badge = '' }: Sprite): boolean =>
    `${text} ${badge}`.match(/\d+/g)?.includes(number) ?? false;

function isSeen({ x, y, w, h, opacity = 1 }: Sprite, stage: { readonly w: number; readonly h: number }): boolean {
  return opacity > 0.5 && x >= -1 && y >= -1 && x + w <= stage.w + 1 && y + h <= stage.h + 1;
}

it.each(addresses)('%s: what a sentence speaks of is on the stage', async (address) => {
  const showing = await showingOf(routeOf(address, scenes));
  const { lines, startsMs, lengthMs } = showing.film;
  const missing = new Set<string>();
  for (const [index, { say }] of lines.entries()) {
    // The first may announce what will come.
    const untilMs = index === 0 ? lengthMs : (startsMs[index + 1] ?? lengthMs);
    const named = [
      ...things.filter(([word]) => word.test(say)).map(([word, isIt]) => [word.source, isIt] as const),
      ...(say.match(/\d+/g) ?? []).map((number) => [number, carries(number)] as const),
    ];
    for (const stage of stages) {
      const open = new Map(named);
      for (let ms = startsMs[index]!; ms < untilMs && open.size > 0; ms += 100) {
        const seen = pictureOf(showing, ms, stage).filter((sprite) => isSeen(sprite, stage));
        for (const [name, isIt] of open) if (seen.some(isIt)) open.delete(name);
      }
      for (const name of open.keys()) missing.add(`${name} in “${say}”`);
    }
  }
  expect([...missing]).toEqual([]);
});
