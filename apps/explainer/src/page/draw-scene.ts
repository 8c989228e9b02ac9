import { layoutIn } from '../stage/layout.ts';
import type { View } from '../stage/painting.ts';
import { leaderShare, pictureAt } from '../stage/picture.ts';
import type { Box } from '../stage/shapes.ts';
import type { Sprite } from '../stage/sprite.ts';
import { timelineOf } from '../stage/timeline.ts';
import type { Trace } from '../story/trace.ts';

export interface Shot {
  readonly trace: Trace;
  /** Shown beside it, without notebook. */
  readonly twin: Trace | null;
  readonly view: View;
  readonly storyMs: number;
  /** Of the stage. */
  readonly w: number;
  readonly h: number;
}

/** Everything on the stage at a time of the story. */
export function drawScene({ trace, twin, view, storyMs, w, h }: Shot): Sprite[] {
  if (twin === null) return drawIn({ x: 0, y: 0, w, h }, trace, storyMs, view);
  // One beside the other on a phone, and one above the other on a laptop: what flies has a long way on both.
  const isTall = h > w;
  const gap = Math.max(12, (isTall ? w : h) * 0.05);
  const half = isTall ? { w: (w - gap) / 2, h } : { w, h: (h - gap) / 2 };
  const second = isTall ? { x: half.w + gap, y: 0 } : { x: 0, y: half.h + gap };
  const without = drawIn({ x: 0, y: 0, ...half }, twin, storyMs, { ...view, notebook: false });
  const withNumbers = drawIn({ ...second, ...half }, trace, storyMs, view);
  return [...without.map((sprite) => ({ ...sprite, key: `without ${sprite.key}` })), ...withNumbers];
}

function drawIn(box: Box, trace: Trace, storyMs: number, view: View): Sprite[] {
  const timeline = timelineOf(trace);
  const brokers = trace.cluster[0]?.now.brokers ?? [];
  const layout = layoutIn(box, {
    shares: brokers.map(({ brokerId }) => leaderShare(timeline, brokerId, storyMs)),
    slots: view.slots,
    hasNotebook: view.notebook,
    hasDetails: view.details ?? false,
    hasCaptions: view.captions ?? false,
    hasLedger: view.ledger === 'card',
    hasPath: view.ledger === 'path',
    hasHeading: view.ledger === 'heading',
  });
  return pictureAt(timeline, storyMs, layout, view);
}
