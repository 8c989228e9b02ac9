import { chapters, EventFinder, type PageScene, play, price, type Trace } from '@sendonce/explainer/script';
import { drawMoment } from './draw-moment.ts';
import type { Scene, Stage } from './stage.ts';

/**
 * Plays the page's stories, with the page's sentences.
 * @param ids Scenes of the page, by the names in their addresses.
 */
export function fromPage(title: string, ids: readonly string[]): Scene {
  return {
    title,
    hasOwnClock: true,
    play: async (stage) => {
      for (const id of ids) {
        const scene = chapters.flatMap(({ scenes }) => scenes).find((each) => each.id === id);
        if (scene === undefined) throw new RangeError(`The page has no scene ${id}.`);
        await playPageScene(stage, scene);
      }
    },
  };
}

async function playPageScene(stage: Stage, { story, lines }: PageScene): Promise<void> {
  const trace = await play(story);
  const script = lines(new EventFinder(trace));
  for (const [index, { atMs, say }] of script.entries()) {
    stage.say(say);
    if (index === 0) stage.event(beginningOf(story));
    stage.picture(drawMoment(trace, atMs, script[index + 1]?.atMs ?? trace.lengthMs));
  }
  checkPaidOnce(stage, trace);
}

/** Each story has a cluster of its own, whose log is not empty and does not begin at offset 0. */
function beginningOf({ before, firstOffset = 0 }: PageScene['story']): string {
  return `we start over. The log begins at offset ${firstOffset}, and has ${before.flat().length} earlier payments`;
}

function checkPaidOnce(stage: Stage, { ledger, ordered }: Trace): void {
  const taken = ledger.at(-1)!.now.taken - ledger[0]!.now.taken;
  const payments = ordered.at(-1)!.now;
  stage.checkEqual(`${payments === 1 ? 'the' : 'every'} payment is taken once: €${taken}`, taken, payments * price);
}
