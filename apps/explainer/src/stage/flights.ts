import type { Flight } from '../story/trace.ts';
import { landMs, lookOf, type Painting, tagMs, textOn } from './painting.ts';
import type { Point } from './shapes.ts';
import { moved, type Sprite } from './sprite.ts';
import { ease } from './timeline.ts';

const tearMs = 1_100;

/** The ways between the service and whoever leads. */
export function paintWires({ layout }: Painting): Sprite[] {
  return (['request', 'reply'] as const).map((kind) => {
    const end = (progress: number): Point => {
      const sum = { x: 0, y: 0 };
      for (const [index, { share }] of layout.brokers.entries()) {
        const { x, y } = layout.wayTo(index, kind, progress);
        sum.x += share * x;
        sum.y += share * y;
      }
      return sum;
    };
    const [from, to] = [end(0), end(1)];
    const length = Math.hypot(to.x - from.x, to.y - from.y);
    return {
      key: `wire ${kind}`,
      looks: 'wire',
      x: (from.x + to.x - length) / 2,
      y: (from.y + to.y) / 2 - 1.5,
      w: length,
      h: 3,
      turnDeg: (Math.atan2(to.y - from.y, to.x - from.x) * 180) / Math.PI,
    };
  });
}

/** Requests and replies on their way, what is left of lost ones, and what becomes of those that arrive. */
export function paintFlights(painting: Painting): Sprite[] {
  return painting.trace.flights.flatMap((flight) => paintFlight(painting, flight));
}

function paintFlight(painting: Painting, flight: Flight): Sprite[] {
  const { ms, layout, view } = painting;
  const { kind, nth, leavesMs, arrivesMs, breaksMs, brokerId, batch, says } = flight;
  const isRequest = kind === 'request';
  const handledMs = painting.timeline.handled.get(nth)?.atMs ?? arrivesMs;
  // A reply leaves when one has seen the batch land, and its copies, too.
  const fromMs = isRequest ? leavesMs : leavesMs + landMs;
  if (ms < fromMs) return [];
  const isOver = ms > (breaksMs ?? arrivesMs) + tearMs && (!isRequest || ms > handledMs + tagMs);
  if (isOver) return [];
  const isRefusal = says?.kind === 'refused';
  // Where the log shows offsets, the reply shows the one that the broker returns.
  const replyText = says === undefined || isRefusal ? '✕' : view.offsets ? String(says.offset) : '✓';
  const h = layout.letter.h * 0.86;
  const fontPx = Math.max(14, layout.letter.h * 0.42);
  const size = isRequest ? layout.letter : { w: Math.max(h, fontPx * (replyText.length * 0.62 + 0.9)), h };
  const { text, badge } = textOn(painting, batch);
  const spriteAt = (time: number): Sprite => {
    const share = ease(time, fromMs, arrivesMs);
    const center = layout.wayTo(brokerId - 1, kind, isRequest ? share : 1 - share);
    return {
      key: `${kind} ${nth}`,
      looks: isRequest ? `letter ${lookOf(batch)}${view.keys ? ' keyed' : ''}` : `reply${isRefusal ? ' no' : ''}`,
      x: center.x - size.w / 2,
      y: center.y - size.h / 2,
      ...size,
      text: isRequest ? text : replyText,
      fontPx,
      ...(isRequest && badge !== undefined && { badge }),
    };
  };
  if (breaksMs !== null && ms >= breaksMs) return ms < breaksMs + tearMs ? torn(spriteAt(breaksMs), ms - breaksMs) : [];
  if (ms >= arrivesMs) return isRequest ? landed(painting, flight, spriteAt(arrivesMs)) : [];
  const label = isRequest ? `Lose the payment ${text}` : `Lose the acknowledgement of ${text}`;
  const opacity = ease(ms, fromMs, fromMs + 60);
  return [{ ...spriteAt(ms), opacity, ...(view.targets.includes(kind) && { target: { on: kind, nth }, label }) }];
}

/** Two halves that fall apart. */
function torn(whole: Sprite, sinceMs: number): Sprite[] {
  const share = ease(sinceMs, 0, tearMs);
  const opacity = 1 - ease(sinceMs, tearMs * 0.45, tearMs);
  return [-1, 1].map((side) => ({
    ...whole,
    key: `${whole.key} half ${side}`,
    looks: `${whole.looks} torn ${side < 0 ? 'left-half' : 'right-half'}`,
    x: whole.x + side * share * whole.w * 0.3,
    y: whole.y + share * share * whole.h * 0.9,
    turnDeg: side * share * 26,
    opacity,
  }));
}

/** A request that has arrived moves into the log, to its entry in the notebook, or back. */
function landed(painting: Painting, { nth, brokerId, batch }: Flight, arrived: Sprite): Sprite[] {
  const { timeline, ms, layout, brokers } = painting;
  const brokerLayout = layout.brokers[brokerId - 1]!;
  const handled = timeline.handled.get(nth);
  // What arrives at a dead broker ends there.
  if (handled === undefined) return [];
  const sinceMs = ms - handled.atMs;
  if (sinceMs < 0) return [arrived];
  const { verdict: result } = handled;
  const broker = brokers[brokerId - 1];
  if (result.kind === 'stored') {
    if (sinceMs > landMs) return [];
    const index = broker?.log.findLastIndex((each) => each.offset === result.offset) ?? 0;
    const cellIndex = brokerLayout.logCell(Math.min(Math.max(0, index), brokerLayout.cellsMax - 1));
    return [moved(arrived, { ...cellIndex, ...brokerLayout.cell }, ease(sinceMs, 0, landMs))];
  }
  if (sinceMs > tagMs) return [];
  if (result.kind === 'recognised') {
    const index = broker?.notebook?.at(-1)?.batches.findIndex((each) => each.first === batch.first) ?? 0;
    const note = { ...brokerLayout.noteCell(Math.max(0, index)), ...brokerLayout.note };
    const opacity = 1 - ease(sinceMs, landMs * 0.7, landMs);
    return opacity > 0 ? [{ ...moved(arrived, note, ease(sinceMs, 0, landMs)), opacity }] : [];
  }
  const bounce = Math.sin(Math.min(1, sinceMs / 500) * Math.PI * 0.5);
  const back = layout.wayTo(brokerId - 1, 'request', 1 - bounce * 0.22);
  return [
    {
      ...arrived,
      looks: 'letter no',
      x: back.x - arrived.w / 2,
      y: back.y - arrived.h / 2,
      turnDeg: -14 * bounce,
      opacity: 1 - ease(sinceMs, 500, 1_000),
    },
  ];
}
