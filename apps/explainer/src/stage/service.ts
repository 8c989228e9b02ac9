import { price } from '../story/story.ts';
import type { Waiting } from '../story/trace.ts';
import { type Painting, textOn } from './painting.ts';
import type { Sprite } from './sprite.ts';
import { at, ease } from './timeline.ts';

const fadeMs = 500;
// Made once: to make one takes longer than to draw everything else.
const whole = new Intl.NumberFormat('en');
const withCents = new Intl.NumberFormat('en', { minimumFractionDigits: 2 });

export const moneyOf = (euros: number): string => `€${(Number.isInteger(euros) ? whole : withCents).format(euros)}`;

/** The service, and the batches for which it waits. */
export function paintService(painting: Painting): Sprite[] {
  const { timeline, trace, ms, layout, view } = painting;
  const { service, font, slot, slotAt } = layout;
  const now = at(trace.service, ms);
  const isUp = now?.isUp ?? true;
  const id = view.details && !view.captions && now?.producerId != null ? ` ${now.producerId}` : '';
  const sprites: Sprite[] = [
    {
      key: 'service',
      looks: `card service${isUp ? '' : ' dead'}`,
      ...service,
      text: isUp ? `Service${id}` : 'down',
      fontPx: font,
      ...(view.targets.includes('service') &&
        isUp && { target: { on: 'service' }, label: view.opens ? 'Open the service' : 'Restart the service' }),
    },
  ];
  for (let index = 0; index < view.slots; index++) {
    sprites.push({ key: `slot ${index}`, looks: 'slot', ...slotAt(index), w: slot, h: slot });
  }
  for (const [waiting, index] of timeline.slots) {
    if (index < view.slots) sprites.push(...paintWaiting(painting, waiting, index));
  }
  return sprites;
}

function paintWaiting(painting: Painting, waiting: Waiting, index: number): Sprite[] {
  const { trace, ms, layout } = painting;
  const { fromMs, untilMs, attempts, fate: deliveryStatus, batch } = waiting;
  const endMs = untilMs ?? Number.POSITIVE_INFINITY;
  if (ms < fromMs || ms > endMs + fadeMs) return [];
  const attempt = attempts.findLast((each) => each.fromMs <= ms);
  const left = attempt === undefined ? 0 : (attempt.untilMs - ms) / (attempt.untilMs - attempt.fromMs);
  const isLost = trace.flights.some(
    ({ breaksMs, leavesMs, batch: { payments, producerId } }) =>
      breaksMs !== null &&
      breaksMs <= ms &&
      leavesMs >= (attempt?.fromMs ?? 0) &&
      payments[0] === batch.payments[0] &&
      producerId === batch.producerId,
  );
  const isDone = ms >= endMs;
  const look = isDone ? (deliveryStatus === 'stored' ? ' done' : ' failed') : isLost || left <= 0 ? ' overdue' : '';
  return [
    {
      key: `waiting ${fromMs} ${batch.payments[0]}`,
      looks: `chip${look}`,
      ...layout.slotAt(index),
      w: layout.slot,
      h: layout.slot,
      text: isDone ? (deliveryStatus === 'stored' ? '✓' : '?') : textOn(painting, batch).text,
      fontPx: Math.max(14, layout.slot * 0.36),
      opacity: isDone ? 1 - ease(ms, endMs + fadeMs * 0.4, endMs + fadeMs) : ease(ms, fromMs, fromMs + 200),
      ring: isDone ? 0 : Math.max(0, left),
    },
  ];
}

/** What customers paid: in a card, or in the line above a story. */
export function paintLedger({ trace, landedMs, layout, view }: Painting): Sprite[] {
  const { ledger, heading, font } = layout;
  const now = at(trace.ledger, landedMs) ?? { taken: 0, tooMuch: 0 };
  const { tooMuch } = now;
  // What others paid before a story is not in it.
  const taken = now.taken - (trace.ledger[0]?.now.taken ?? 0);
  const money = moneyOf(taken);
  const isLost = trace.news.some(({ type, atMs }) => type === 'records-lost' && atMs <= landedMs);
  const wrong = tooMuch > 0 || isLost ? ' wrong' : '';
  if (heading !== null) {
    const fontPx = font * 1.25;
    const text = taken === 0 ? '' : `€${taken} taken`;
    const isBeside = heading.money === heading.title;
    return [
      {
        key: 'title',
        looks: 'title',
        ...heading.title,
        text: view.notebook ? 'Idempotent' : 'Not idempotent',
        fontPx,
      },
      {
        key: 'taken',
        looks: `money${isBeside ? ' right' : ' left'}${wrong}`,
        ...heading.money,
        text,
        fontPx: fontPx * (isBeside ? 1.15 : 1.5),
      },
    ];
  }
  if (ledger === null) return [];
  const size = Math.min(52, ledger.h * 0.42, ledger.w * 0.3, (ledger.w * 1.5) / money.length);
  // As large as “€20 too much” can be in one line.
  const small = Math.max(14, Math.min(font * 1.15, ledger.w / 7.6));
  const top = ledger.y + (ledger.h - size - small * 1.2) / 2;
  // The opening has taught that €40 is wrong.
  const right = taken <= price ? 'taken' : `${taken / price} payments`;
  const text = tooMuch > 0 ? `€${tooMuch} too much` : isLost ? 'payment lost' : right;
  const below = { x: ledger.x, y: top + size * 1.05, w: ledger.w, h: small * 1.4 };
  return [
    { key: 'ledger', looks: `card${wrong}`, ...ledger },
    { key: 'taken', looks: `money${wrong}`, x: ledger.x, y: top, w: ledger.w, h: size, text: money, fontPx: size },
    { key: 'taken word', looks: `soft${wrong}`, ...below, text, fontPx: small },
  ];
}
