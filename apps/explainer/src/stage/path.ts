import type { PathCounts, Trace } from '../story/trace.ts';
import { mix } from './layout.ts';
import { landedAt, landMs, type Painting } from './painting.ts';
import type { Link, PathLayout } from './path-layout.ts';
import { moneyOf } from './service.ts';
import type { Box } from './shapes.ts';
import type { Sprite } from './sprite.ts';
import { at, deliveryMs, ease } from './timeline.ts';

const nothing: PathCounts = {
  accepted: 0,
  inOutbox: 0,
  inKafka: 0,
  recognised: 0,
  delivered: 0,
  skipped: 0,
  charged: 0,
  emailed: 0,
  missing: 0,
  extraCharges: 0,
  extraBookings: 0,
  extraEmails: 0,
  hasGuards: true,
  isLedgerUp: true,
};

/** What the stage shows at a time, in numbers. The counters above it are these, so they cannot run ahead. */
export function countsAt(trace: Trace, ms: number): PathCounts & { readonly booked: number; readonly taken: number } {
  const landedMs = landedAt(trace, ms);
  const { accepted, inOutbox, hasGuards } = at(trace.path ?? [], ms) ?? nothing;
  const { payments: booked = 0, taken = 0 } = at(trace.ledger, landedMs) ?? {};
  return { ...(at(trace.path ?? [], landedMs) ?? nothing), accepted, inOutbox, hasGuards, booked, taken };
}

/** What a running system has around its producer: both databases, the ledger, and the lines between them. */
export function paintPath(painting: Painting, path: PathLayout): Sprite[] {
  const { trace, ms, layout } = painting;
  const { font, isTall } = layout;
  const { inOutbox, taken, isLedgerUp, hasGuards } = countsAt(trace, ms);
  const { outbox, kafka, consumer, books } = path;
  const small = Math.max(14, font * 0.8);
  /** Below a database's lid. */
  const top = font * (isTall ? 1 : 1.5);
  const line = (key: string, looks: string, text: string, { x, w }: Box, y: number, fontPx: number): Sprite => ({
    key,
    looks,
    text,
    x,
    y,
    w,
    h: fontPx * 1.2,
    fontPx,
  });
  const database = (key: string, box: Box, holds: string): Sprite[] => [
    { key, looks: 'card database', ...box },
    line(`${key} name`, 'heading', 'Postgres', box, box.y + top, font),
    line(`${key} holds`, 'soft', holds, box, box.y + top + font * 1.15, small),
  ];
  const inside = (box: Box): Box => {
    const y = box.y + top + font * 1.15 + small * (isTall ? 1.3 : 1.8);
    return { x: box.x + font * 0.7, y, w: box.w - font * 1.4, h: box.y + box.h - top * (isTall ? 0.5 : 0.8) - y };
  };
  const money = moneyOf(taken);
  const total = inside(books);
  const middle = consumer.y + consumer.h / 2;
  return [
    ...database('outbox', outbox, hasGuards ? 'outbox' : 'no outbox'),
    ...(hasGuards || inOutbox > 0 ? paintRows(inOutbox, inside(outbox), small) : []),
    { key: 'kafka', looks: 'cluster', ...kafka },
    line('kafka name', 'title', 'Kafka', { ...kafka, x: kafka.x + font, w: font * 4 }, kafka.y + font * 0.27, font),
    {
      key: 'ledger',
      looks: `card${isLedgerUp ? '' : ' dead'}`,
      ...consumer,
      target: { on: 'ledger' },
      label: 'Open the ledger',
    },
    line(
      'ledger name',
      isLedgerUp ? 'heading' : 'heading wrong',
      isLedgerUp ? 'Ledger' : 'Ledger is down',
      consumer,
      middle - font * 0.6 - small * 1.2,
      font,
    ),
    line(
      'ledger skips',
      'soft',
      hasGuards ? 'skips duplicates,' : 'skips nothing,',
      consumer,
      middle + font * 0.6 - small * 1.2,
      small,
    ),
    line('ledger books', 'soft', 'charges and books', consumer, middle + font * 0.6, small),
    ...database('books', books, hasGuards ? 'entries and keys' : 'entries, no keys'),
    {
      key: 'taken',
      looks: 'money',
      ...total,
      text: money,
      fontPx: Math.min(44, total.h * 0.9, (total.w * 1.6) / money.length),
    },
    ...(['relay', 'delivery', 'booking'] as const).map((name) => arrow(name, path[name])),
    ...paintLanes(painting, path),
    ...paintDeliveries(painting, path),
  ];
}

/** The outbox's rows. The last one that fits stands for the rest. */
function paintRows(count: number, box: Box, fontPx: number): Sprite[] {
  const gap = fontPx * 0.3;
  const rows = Math.max(1, Math.floor((box.h + gap) / (fontPx * 1.4 + gap)));
  const h = (box.h + gap) / rows - gap;
  return Array.from({ length: rows }, (_, index) => {
    const row = { key: `row ${index}`, ...box, y: box.y + index * (h + gap), h };
    if (index >= count) return { ...row, looks: 'slot' };
    const text = index === rows - 1 && count > rows ? `${count - index} more` : 'event';
    return { ...row, looks: 'row', text, fontPx };
  });
}

/** The ways of requests and of acknowledgements. */
function paintLanes({ layout }: Painting, { service, kafka }: PathLayout): Sprite[] {
  return (['request', 'reply'] as const).map((kind) => {
    const { x, y } = layout.wayTo(0, kind, 0);
    const near = layout.isTall ? { x, y: service.y + service.h } : { x: service.x + service.w, y };
    const far = layout.isTall ? { x, y: kafka.y } : { x: kafka.x, y };
    return arrow(kind, kind === 'request' ? { from: near, to: far } : { from: far, to: near });
  });
}

function arrow(name: string, { from, to }: Link): Sprite {
  const w = Math.hypot(to.x - from.x, to.y - from.y) - 6;
  const turnDeg = (Math.atan2(to.y - from.y, to.x - from.x) * 180) / Math.PI;
  return {
    key: `arrow ${name}`,
    looks: 'arrow',
    x: (from.x + to.x - w) / 2,
    y: (from.y + to.y) / 2 - 6,
    w,
    h: 12,
    turnDeg,
  };
}

/** Records on their way from Kafka to the ledger. */
function paintDeliveries({ timeline, ms, layout, view }: Painting, { delivery: { from, to } }: PathLayout): Sprite[] {
  if (view.isStill) return [];
  const fontPx = Math.max(14, layout.font * 0.8);
  const [w, h] = [fontPx * 5.4, fontPx * 1.9];
  return timeline.deliveries
    .filter(({ atMs }) => atMs - deliveryMs <= ms && ms < atMs + landMs)
    .map(({ atMs, isDuplicate }) => {
      const share = ease(ms, atMs - deliveryMs, atMs);
      const inset = layout.isTall ? 0 : w / 2;
      return {
        key: `delivery ${atMs}`,
        looks: `delivery${isDuplicate ? ' no' : ''}`,
        x: mix(from.x - inset, to.x + inset, share) - w / 2,
        y: mix(from.y, to.y - (layout.isTall ? h / 2 : 0), share) - h / 2,
        w,
        h,
        text: isDuplicate ? 'duplicate' : 'event',
        fontPx,
        opacity: ease(ms, atMs - deliveryMs, atMs - deliveryMs + 60) - ease(ms, atMs, atMs + landMs),
      };
    });
}
