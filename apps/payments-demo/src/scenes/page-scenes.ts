import { chapters, EventFinder, type PageScene, play, price, type Trace } from '@sendonce/explainer/script';
import { drawMoment } from './draw-moment.ts';
import type { Scene, Stage } from './stage.ts';

type Paid = 'once' | 'twice';

/**
 * Plays the page's stories, with the page's sentences.
 * @param parts Scenes of the page, by the names in their addresses, and how often their customers pay in the end.
 */
export function fromPage(title: string, parts: Readonly<Record<string, Paid>>): Scene {
  return {
    title,
    hasOwnClock: true,
    play: async (stage) => {
      for (const [id, paid] of Object.entries(parts)) {
        const scene = chapters.flatMap(({ scenes }) => scenes).find((each) => each.id === id);
        if (scene === undefined) throw new RangeError(`The page has no scene ${id}.`);
        await playPageScene(stage, scene, paid);
      }
    },
  };
}

async function playPageScene(stage: Stage, { story, view, lines, isTwin }: PageScene, paid: Paid): Promise<void> {
  const trace = await play(story);
  const variants = isTwin
    ? [
        { title: 'not idempotent', trace: await play({ ...story, numbers: false }), paid: 'twice' as const },
        { title: 'idempotent    ', trace, paid },
      ]
    : [{ title: '', trace, paid }];
  // A log that begins with one batch is first drawn when it grows, since that picture shows the first batch too.
  const isLogShort = story.before.length === 1;
  const script = lines(new EventFinder(trace));
  for (const [index, { atMs, say }] of script.entries()) {
    stage.say(say);
    if (index === 0) stage.event(beginningOf(story));
    const untilMs = script[index + 1]?.atMs ?? trace.lengthMs;
    for (const each of variants) {
      const rows = drawMoment(each.trace, view, atMs, untilMs);
      stage.picture(
        each.title,
        index === 0 && isLogShort ? rows.filter(({ text }) => text.startsWith('service')) : rows,
      );
    }
  }
  for (const each of variants) checkPaid(stage, each.title.trim(), each.trace, each.paid);
}

/** Each story has a service and a cluster of its own. The reader is told so, since IDs and offsets begin again, and the log may not be empty. */
function beginningOf({ before, brokers }: PageScene['story']): string {
  const earlier = before.flat().length;
  const log =
    earlier === 0 ? 'The log is empty' : `The log already has ${earlier} earlier payment${earlier === 1 ? '' : 's'}`;
  return `we start over, with a new service and ${brokers === 1 ? 'a new broker' : 'new brokers'}. ${log}`;
}

function checkPaid(stage: Stage, how: string, { ledger, ordered }: Trace, paid: Paid): void {
  const taken = ledger.at(-1)!.now.taken - ledger[0]!.now.taken;
  const payments = ordered.at(-1)!.now;
  const due = payments * price * { once: 1, twice: 2 }[paid];
  const what = `${how === '' ? '' : `${how}: `}${payments === 1 ? 'the' : 'every'} payment`;
  const claim = `${what} is taken ${paid}: €${taken}`;
  if (paid === 'once') stage.checkEqual(claim, taken, due);
  else stage.checkBadOutcome(claim, taken, due);
}
