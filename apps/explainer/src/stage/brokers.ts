import type { BrokerView, StoredBatch } from '../story/trace.ts';
import { brokerName, shortRange } from '../story/words.ts';
import { type BrokerLayout, notesMax } from './layout.ts';
import { copyMs, landMs, lastHandled, lookOf, type Painting, tagMs, textOn } from './painting.ts';
import { moved, type Sprite } from './sprite.ts';
import { at, ease } from './timeline.ts';

/** As long as followers need to fetch a batch, and a little more. */
const copyingMs = 300;
/** From this share on a broker is drawn as the leader is, with words. */
const isReadable = (layout: BrokerLayout): boolean => layout.share > 0.6;

/** Every broker with its notebook and its log, and the crown. */
export function paintBrokers(painting: Painting): Sprite[] {
  const { brokers, layout } = painting;
  return [
    ...brokers.flatMap((broker, index) => {
      const brokerLayout = layout.brokers[index]!;
      return [...paintBroker(painting, broker, brokerLayout), ...paintLog(painting, broker, brokerLayout)];
    }),
    ...(painting.view.notebook
      ? brokers.flatMap((broker, index) => paintNotebook(painting, broker, layout.brokers[index]!))
      : []),
    ...paintCopies(painting),
    ...(brokers.length > 1 ? [crown(painting)] : []),
  ];
}

function paintBroker(painting: Painting, { brokerId, isUp }: BrokerView, brokerLayout: BrokerLayout): Sprite[] {
  const { layout, view, brokers } = painting;
  const { font } = layout;
  const { box, share, name } = brokerLayout;
  const leads = share > 0.5;
  const isAlone = brokers.length === 1;
  const x = name.x + (isAlone ? 0 : font * 1.5 * share);
  const said = isUp ? saidBy(painting, brokerId) : null;
  return [
    {
      key: `broker ${brokerId}`,
      looks: `card broker${isUp ? '' : ' dead'}${leads ? ' leads' : ''}`,
      ...box,
      ...(view.targets.includes('broker') &&
        isUp && {
          target: { on: 'broker', brokerId },
          label: isAlone
            ? 'Open the broker'
            : `${view.opens ? 'Open' : 'Kill'} ${brokerName(brokerId)}${leads ? ', the leader' : ''}`,
        }),
    },
    {
      key: `name ${brokerId}`,
      looks: `name${isUp ? '' : ' dead'}`,
      x,
      y: name.y,
      w: font * 5.4,
      h: font * 1.35,
      // Without a word that all have: a follower's name has little room.
      text: isAlone ? 'Broker' : isUp ? brokerName(brokerId) : `${brokerName(brokerId).slice(-1)} is down`,
      fontPx: font,
      opacity: Math.max(0, 1 - 3 * (said?.opacity ?? 0)),
    },
    // Instead of its name: nothing lies or lands there.
    ...(said === null
      ? []
      : [
          {
            key: `tag ${brokerId}`,
            x,
            y: name.y - font * 0.25,
            w: font * (said.text.length * 0.52 + 1.2),
            h: font * 1.85,
            fontPx: font,
            ...said,
          },
        ]),
  ];
}

/** What a broker says of a batch that it does not store. */
function saidBy(painting: Painting, brokerId: number): (Pick<Sprite, 'looks' | 'opacity'> & { text: string }) | null {
  const handled = lastHandled(painting, brokerId);
  if (handled === undefined || handled.verdict.kind === 'stored') return null;
  const { verdict: result, atMs } = handled;
  const { ms } = painting;
  const opacity = ease(ms, atMs + landMs, atMs + landMs + 200) * (1 - ease(ms, atMs + tagMs - 300, atMs + tagMs));
  if (result.kind === 'recognised') return { looks: 'tag', text: 'duplicate', opacity };
  // Why a real broker refuses is not for a newcomer: another leads by now, or something before it is missing.
  const why = result.reason === '' ? 'not now' : 'too old';
  return { looks: 'tag no', text: result.expects === null ? why : `expects ${result.expects}`, opacity };
}

function paintLog(painting: Painting, { brokerId, log }: BrokerView, brokerLayout: BrokerLayout): Sprite[] {
  const { ms, view, layout } = painting;
  const arrivals = log.map(({ atMs }) => {
    const storedMs = atMs ?? Number.NEGATIVE_INFINITY;
    return brokerLayout.share > 0.5
      ? ease(ms, storedMs + landMs * 0.6, storedMs + landMs)
      : ease(ms, storedMs + copyMs * 0.8, storedMs + copyMs);
  });
  const count = arrivals.reduce((sum, arrival) => sum + arrival, 0);
  // The newest are in sight; the others have moved out to the left.
  const shift = Math.max(0, count - brokerLayout.cellsMax);
  const size = brokerLayout.cell;
  return log.flatMap((stored, index) => {
    const cellIndex = index - shift;
    if (cellIndex <= -1) return [];
    const isOld = stored.atMs === null;
    const hasText = isReadable(brokerLayout) && (view.labels === 'numbers' || !isOld);
    const position = brokerLayout.logCell(cellIndex);
    const opacity = arrivals[index]! * Math.min(1, 1 + cellIndex);
    const cell: Sprite = {
      key: `cell ${brokerId} ${stored.offset}`,
      looks: `cell ${cellLook(stored, isOld)} ${lookOf(stored)}`,
      ...position,
      ...size,
      ...(hasText && {
        text: stored.isMarker ? markerText(stored) : textOn(painting, stored).text,
        ...(view.captions && stored.isRepeat && { badge: 'dup' }),
        fontPx: Math.max(14, size.h * 0.3),
      }),
      opacity,
    };
    if (!view.offsets || !isReadable(brokerLayout)) return [cell];
    const fontPx = Math.max(16, layout.font * 0.9);
    const below = { x: position.x - 8, y: position.y + size.h + 2, w: size.w + 16, h: fontPx * 1.2 };
    const text = String(stored.offset);
    return [cell, { key: `offset ${brokerId} ${stored.offset}`, looks: 'offset', ...below, text, fontPx, opacity }];
  });
}

/** What is not decided is written in pencil. */
function cellLook({ transaction, isMarker, isRepeat }: StoredBatch, isOld: boolean): string {
  if (isMarker) return 'marker';
  if (transaction === 'open') return 'pencil';
  if (transaction === 'aborted') return 'aborted';
  if (isRepeat) return 'twice';
  return isOld ? 'old' : '';
}

const markerText = ({ transaction }: StoredBatch): string => (transaction === 'committed' ? '✓' : '✕');

/** Followers fetch what the leader has stored, and fill their own notebooks from it. */
function paintCopies({ timeline, trace, ms, layout }: Painting): Sprite[] {
  const leader = at(timeline.leaders, ms) ?? 0;
  const from = layout.brokers[leader - 1];
  // A little later than now: a copy is under way before it is there.
  const soon = at(trace.cluster, ms + copyingMs)?.brokers ?? [];
  const original = soon.find(({ brokerId }) => brokerId === leader)?.log ?? [];
  if (from === undefined) return [];
  return soon.flatMap(({ brokerId, log }) => {
    if (brokerId === leader) return [];
    const to = layout.brokers[brokerId - 1]!;
    return log.flatMap(({ offset, atMs }, index) => {
      const storedMs = original.find((batch) => batch.offset === offset)?.atMs;
      if (atMs === null || storedMs == null) return [];
      const leavesMs = storedMs + landMs;
      const arrivesMs = atMs + copyMs;
      if (ms < leavesMs || ms > arrivesMs || arrivesMs - leavesMs > 1_000) return [];
      const start = { ...from.logCell(Math.min(index, from.cellsMax - 1)), ...from.cell };
      const end = { ...to.logCell(Math.min(index, to.cellsMax - 1)), ...to.cell };
      const copy = { key: `copy ${brokerId} ${offset}`, looks: 'cell copy', ...start };
      return [moved(copy, end, ease(ms, leavesMs, arrivesMs))];
    });
  });
}

function paintNotebook(painting: Painting, { brokerId }: BrokerView, brokerLayout: BrokerLayout): Sprite[] {
  const { trace, landedMs, view, layout } = painting;
  const page = at(trace.cluster, landedMs)?.brokers[brokerId - 1]?.notebook?.at(-1);
  const handled = lastHandled(painting, brokerId);
  const hit = handled?.verdict.kind === 'recognised' ? handled.batch.first : null;
  const notes = Array.from({ length: notesMax }, (_, index): Sprite => {
    const batch = page?.batches[index];
    const text = batch === undefined ? '' : shortRange(batch.first, batch.last);
    const isHit = hit !== null && batch?.first === hit;
    return {
      key: `note ${brokerId} ${index}`,
      looks: `note${isReadable(brokerLayout) ? '' : ' dot'}${batch === undefined ? ' empty' : ''}${isHit ? ' hit' : ''}`,
      ...brokerLayout.noteCell(index),
      ...brokerLayout.note,
      ...(isReadable(brokerLayout) && { text, fontPx: Math.max(14, brokerLayout.note.h * 0.38) }),
    };
  });
  if (!view.details || page === undefined || !isReadable(brokerLayout)) return notes;
  const { font } = layout;
  const first = brokerLayout.noteCell(0);
  const w = font * (view.captions ? 8 : 2.6);
  const isBelowName = view.captions || first.x < brokerLayout.name.x + font * 5;
  // Whose page of the notebook it is.
  const position = isBelowName
    ? { x: brokerLayout.box.x + brokerLayout.box.w - w - 12, y: brokerLayout.name.y }
    : { x: first.x - w - 4, y: first.y };
  const label = view.captions
    ? { looks: 'soft right', text: `producer id ${page.producerId}`, fontPx: Math.max(14, font * 0.8) }
    : { looks: 'page', text: String(page.producerId), fontPx: font };
  return [...notes, { key: `page ${brokerId}`, ...position, w, h: font * 1.5, ...label }];
}

function crown({ layout }: Painting): Sprite {
  const { font, brokers } = layout;
  let x = 0;
  let y = 0;
  /** Nobody wears it while nobody is known to lead. */
  let opacity = 0;
  for (const { name, share } of brokers) {
    opacity += share;
    x += share * name.x;
    y += share * (name.y + font * 0.05);
  }
  return { key: 'crown', looks: 'crown', x, y, w: font * 1.25, h: font * 1.25, opacity };
}
