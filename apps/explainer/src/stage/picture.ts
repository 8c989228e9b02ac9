import { paintBrokers } from './brokers.ts';
import { paintCaptions } from './captions.ts';
import { paintFlights, paintWires } from './flights.ts';
import { type Layout, mix } from './layout.ts';
import { paintingOf, type View } from './painting.ts';
import { paintPath } from './path.ts';
import { paintLedger, paintService } from './service.ts';
import type { Sprite } from './sprite.ts';
import { ease, type Timeline } from './timeline.ts';

const takeOverMs = 650;

/** 1 for the leader and 0 for a follower, and in between while another takes over. */
export function leaderShare({ leaders, trace }: Timeline, brokerId: number, ms: number): number {
  let share = 0;
  for (const { atMs, now } of leaders) {
    if (atMs > ms) break;
    const ledBefore = atMs <= (trace.beginsMs ?? 0);
    share = mix(share, now === brokerId ? 1 : 0, ledBefore ? 1 : ease(ms, atMs, atMs + takeOverMs));
  }
  return share;
}

/** Everything that is to be seen at a time. The same trace, time and size give the same picture. */
export function pictureAt(timeline: Timeline, ms: number, layout: Layout, view: View): Sprite[] {
  const painting = paintingOf(timeline, ms, layout, view);
  return [
    ...(layout.path === null ? paintWires(painting) : paintPath(painting, layout.path)),
    ...paintService(painting),
    ...paintLedger(painting),
    ...paintBrokers(painting),
    ...paintCaptions(painting),
    ...paintFlights(painting),
  ];
}
