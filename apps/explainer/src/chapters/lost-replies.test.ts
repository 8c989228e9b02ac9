import { describe, expect, it } from 'vitest';
import { narrate } from '../film/narrate.ts';
import { drawScene } from '../page/draw-scene.ts';
import { landMs } from '../stage/painting.ts';
import { play } from '../story/play.ts';
import { price } from '../story/story.ts';
import { chapters } from './index.ts';

const scenes = chapters.flatMap((chapter) => chapter.scenes).filter(({ hasSwitch }) => hasSwitch);
const stage = { w: 358, h: 580 };

describe.each(scenes)('“$title”, whichever payment loses its reply', ({ story, view }) => {
  const all = story.orders.flatMap(({ payments }) => payments).map((payment, index) => ({ payment, nth: index + 1 }));

  it.each(all)('$payment: with numbers that one comes again, and is named, and lights up', async ({ payment, nth }) => {
    const faults = [{ what: 'lose-reply', nth, atMs: 0 } as const];
    const trace = await play({ ...story, faults });
    const again = trace.news.filter((event) => event.type === 'sent' && event.attempt > 1);
    expect(again).toMatchObject([{ batch: { payments: [payment] } }]);
    const known = narrate(trace, 0).filter(({ say }) => say.includes('knows sequence number'));
    expect(known.map(({ say }) => say)).toEqual([
      `The broker knows sequence number ${payment}, and does not store it again: paid once.`,
    ]);
    const draw = (sinceMs: number) =>
      drawScene({ trace, twin: null, view, storyMs: known[0]!.atMs + sinceMs, ...stage });
    expect(
      draw(landMs + 100)
        .filter(({ looks }) => looks === 'note hit')
        .map(({ text }) => text),
    ).toContain(`${payment}`);
    expect(draw(100).find(({ looks }) => looks.startsWith('letter'))?.badge).toBe(`${payment}`);
  });

  it.each(all)('$payment: without numbers that one is taken twice, and no other', async ({ payment, nth }) => {
    const faults = [{ what: 'lose-reply', nth, atMs: 0 } as const];
    const { news: events, ledger } = await play({ ...story, numbers: false, faults });
    expect(events.filter(({ type }) => type === 'taken-twice')).toMatchObject([{ payment }]);
    expect(ledger.at(-1)?.now.tooMuch).toBe(price);
  });
});
