import { describe, expect, it } from 'vitest';
import { breakIt } from '../chapters/double-payment.ts';
import { chapters } from '../chapters/index.ts';
import { drawScene } from '../page/draw-scene.ts';
import { stages } from '../page/sizes.testkit.ts';
import { play } from '../story/play.ts';
import { price } from '../story/story.ts';
import { landMs } from './painting.ts';
import type { Sprite } from './sprite.ts';

const scenes = chapters.flatMap((chapter) => chapter.scenes);

const is = ({ looks }: Sprite, ...names: readonly string[]) => names.includes(looks.split(' ')[0]!);
const covers = (one: Sprite, other: Sprite) =>
  one.x < other.x + other.w - 1 &&
  other.x < one.x + one.w - 1 &&
  one.y < other.y + other.h - 1 &&
  other.y < one.y + one.h - 1;
const isSeen = ({ opacity = 1, looks }: Sprite) => opacity > 0.3 && !looks.includes('torn');

describe.each(scenes)('the picture of “$title”', ({ story, view, isTwin }) => {
  it('has what a broker says where it covers nothing', async () => {
    const trace = await play(story);
    const twin = isTwin ? await play({ ...story, numbers: false }) : null;
    const found = new Set<string>();
    const handled = trace.news.filter((event) => event.type === 'judged');
    for (const { atMs } of handled) {
      for (const stage of stages) {
        for (let storyMs = atMs; storyMs < atMs + 2_200; storyMs += 50) {
          const sprites = drawScene({ trace, twin, view, storyMs, ...stage }).filter(isSeen);
          for (const tag of sprites.filter((each) => is(each, 'tag'))) {
            const things = sprites.filter((each) =>
              is(each, 'letter', 'reply', 'cell', 'note', 'name', 'page', 'money', 'chip', 'crown'),
            );
            for (const thing of things)
              if (covers(tag, thing)) found.add(`“${tag.text}” covers ${thing.key} on ${stage.w} by ${stage.h}`);
          }
        }
      }
    }
    expect([...found]).toEqual([]);
  });

  it('shows a payment land before its number, its money and its reply', async () => {
    const trace = await play(story);
    for (const { atMs, nth, verdict: result, brokerId } of trace.news.filter((event) => event.type === 'judged')) {
      if (result.kind !== 'stored') continue;
      const draw = (storyMs: number) => drawScene({ trace, twin: null, view, storyMs, ...stages[1]! });
      const [before, landing] = [draw(atMs - 1), draw(atMs + landMs * 0.9)];
      expect(landing.some(({ key }) => key === `reply ${nth}`)).toBe(false);
      const isAlone = trace.news.every(
        (event) => event.type !== 'judged' || Math.abs(event.atMs - atMs) > 800 || event.nth === nth,
      );
      if (!isAlone) continue;
      const textsOf = (sprites: readonly Sprite[]) =>
        sprites.filter(({ key }) => key === 'taken' || key.startsWith(`note ${brokerId}`)).map(({ text }) => text);
      expect(textsOf(landing)).toEqual(textsOf(before));
    }
  });

  it('begins with the money of the payments that are there already', async () => {
    const trace = await play(story);
    expect(trace.ledger[0]?.now.taken).toBe(story.before.flat().length * price);
  });
});

it.each(stages)('what flies to a new leader crosses no other broker, on $w by $h', async (stage) => {
  const trace = await play({ ...breakIt.story, faults: [{ what: 'kill-broker', brokerId: 1, atMs: 5_000 }] });
  const found = new Set<string>();
  let flying = 0;
  for (let storyMs = 0; storyMs < trace.lengthMs; storyMs += 50) {
    const sprites = drawScene({ trace, twin: null, view: breakIt.view, storyMs, ...stage }).filter(isSeen);
    for (const letter of sprites.filter((each) => is(each, 'letter', 'reply'))) {
      flying += 1;
      const others = sprites.filter(({ looks }) => looks.includes('broker') && !looks.includes('leads'));
      for (const broker of others)
        if (covers(letter, broker)) found.add(`${letter.key} over ${broker.key}, ${storyMs} ms`);
    }
  }
  expect(flying).toBeGreaterThan(50);
  expect([...found]).toEqual([]);
});
