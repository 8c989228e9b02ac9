import { type PathLayout, pathLayoutIn, pathWidthMin } from './path-layout.ts';
import type { Box, Point, Size } from './shapes.ts';

/** Where a broker's things are. */
export interface BrokerLayout {
  readonly box: Box;
  /** 1 for the leader and 0 for a follower, and in between while that changes. */
  readonly share: number;
  readonly name: Point;
  /** The width of the captions to the left of the leader's rows. */
  readonly gutter: number;
  /** Size of a batch in the log, and how many there is room for. */
  readonly cell: Size;
  readonly cellsMax: number;
  logCell(index: number): Point;
  readonly note: Size;
  noteCell(index: number): Point;
}

export interface Layout {
  readonly isTall: boolean;
  readonly font: number;
  /** Above everything, where the shape asks for it: whose story it is, and what was paid. */
  readonly heading: { readonly title: Box; readonly money: Box } | null;
  readonly service: Box;
  readonly ledger: Box | null;
  readonly path: PathLayout | null;
  readonly slot: number;
  slotAt(index: number): Point;
  /** The way of a request, and that of its reply, to a broker. `progress` 0 is the service. */
  wayTo(brokerIndex: number, kind: 'request' | 'reply', progress: number): Point;
  readonly letter: Size;
  readonly brokers: readonly BrokerLayout[];
}

export interface Shape {
  /** How much each broker leads, 0 to 1. */
  readonly shares: readonly number[];
  readonly slots: number;
  readonly hasNotebook: boolean;
  /** A note has room for two numbers, and a batch for its offset below it. */
  readonly hasDetails: boolean;
  readonly hasCaptions?: boolean;
  readonly hasLedger: boolean;
  readonly hasPath: boolean;
  readonly hasHeading: boolean;
}

const clamp = (value: number, min: number, max: number): number => Math.min(max, Math.max(min, value));
export const mix = (from: number, to: number, share: number): number => from + (to - from) * share;
const mixPoint = (from: Point, to: Point, share: number): Point => ({
  x: mix(from.x, to.x, share),
  y: mix(from.y, to.y, share),
});

/** How much taller the leader's card is than a follower's. */
const leaderWeight = 2.6;
/** What three brokers need on a small phone. */
const brokersHeightMin = 230;
/** As many batches as the notebook keeps. */
export const notesMax = 5;

/** Positions of everything in a box of the stage. Nothing here knows what is shown. */
export function layoutIn(whole: Box, shape: Shape): Layout {
  const { hasHeading, hasLedger, hasPath, hasCaptions, slots } = shape;
  /** 1 on a laptop, 0 on a small phone. */
  const room = clamp((Math.min(whole.w, whole.h * 2.4) - 330) / 800, 0, 1);
  const font = mix(14, 21, room);
  const line = font * mix(2, 2.4, room);
  const title = { ...whole, h: line };
  // Where there is no room for both in one line, the money stands below, and has some air around it.
  const isNarrow = whole.w < font * 20;
  const heading = hasHeading ? { title, money: isNarrow ? { ...title, y: whole.y + line } : title } : null;
  const headingHeight = !hasHeading ? 0 : isNarrow ? line * 2.6 : line;
  const [x, w] = [whole.x, whole.w];
  const free = whole.h - headingHeight;
  const isTall = hasPath ? w < pathWidthMin : free > w * 0.95;
  const isAlone = shape.shares.length === 1;
  // One broker alone does not fill a large stage: it stands in the middle of it.
  const h = isTall || !isAlone ? free : Math.min(free, w * 0.34);
  const y = whole.y + headingHeight + (free - h) / 2;
  const gap = mix(8, 16, room);
  // A finger has to catch it, and where things stand one above the other there is room for it.
  const letterRoom = hasPath ? room / 3 : isTall ? clamp(whole.w / 1_000, 0, 1) : room;
  const letter = { w: mix(54, 104, letterRoom), h: mix(38, 62, letterRoom) };
  const lane = mix(23, 40, room);

  let service: Box;
  let ledger: Box | null = null;
  let column: Box;
  const path = hasPath ? pathLayoutIn(whole, font, isTall) : null;
  if (path !== null) {
    ({ service, brokers: column } = path);
  } else if (isTall) {
    const top = clamp(h * 0.2, 78, 130);
    const side = hasLedger ? clamp(w * 0.3, 96, 200) : 0;
    service = { x, y, w: w - side - (hasLedger ? gap : 0), h: top };
    if (hasLedger) ledger = { x: x + w - side, y, w: side, h: top };
    // One broker alone needs less room than three, and leaves it to what flies.
    const brokersMax = isAlone ? mix(190, 300, room) : Number.POSITIVE_INFINITY;
    const high = Math.min(brokersMax, h - top - clamp(h - top - brokersHeightMin, 84, h * 0.3));
    column = { x, y: y + h - high, w, h: high };
  } else {
    const left = clamp(w * 0.21, 82, 270);
    const right = clamp(w * 0.47, w < 500 ? w * 0.53 : 0, 640);
    column = { x: x + w - right, y, w: right, h };
    // As tall as the first leader, so that the way to it is level.
    const others = Math.max(1.5, shape.shares.length - 1);
    const high = hasLedger ? ((h - gap * others) * leaderWeight) / (leaderWeight + others) : h;
    service = { x, y, w: left, h: high };
    if (hasLedger) ledger = { x, y: y + high + gap, w: left, h: h - high - gap };
  }
  const brokers = hasPath
    ? brokersIn(column, shape, room * 0.6, gap * 0.6, true)
    : brokersIn(column, shape, room, gap, isTall);

  const slotGap = mix(5, 8, room);
  const slot = clamp((service.w - 2 * gap - 8 + slotGap) / slots - slotGap, 22, mix(hasCaptions ? 32 : 38, 58, room));
  const slotsWidth = slots * (slot + slotGap) - slotGap;
  const belowSlots = gap + (hasCaptions ? font * 1.3 : 2);
  const slotsY = isTall ? service.y + service.h - slot - belowSlots : service.y + service.h / 2 - slot / 2;
  const slotAt = (index: number): Point => ({
    x: service.x + (service.w - slotsWidth) / 2 + index * (slot + slotGap),
    y: slotsY,
  });
  const wayTo = (brokerIndex: number, kind: 'request' | 'reply', progress: number): Point => {
    const { box } = brokers[Math.max(0, brokerIndex)]!;
    const aside = kind === 'request' ? -lane : lane;
    if (isTall) {
      const from = service.y + service.h + letter.h * 0.55;
      const to = Math.max(from + 10, box.y - letter.h * 0.55);
      return { x: (hasPath ? service.x + service.w / 2 : x + w / 2) + aside * 1.7, y: mix(from, to, progress) };
    }
    const from = { x: service.x + service.w + letter.w * 0.55, y: slotsY + slot / 2 + aside };
    const to = {
      x: box.x - letter.w * 0.55,
      y: isAlone || (hasPath && shape.shares[brokerIndex] === 1) ? from.y : box.y + box.h / 2 + aside,
    };
    return mixPoint(from, to, progress);
  };
  return { isTall, font, heading, service, ledger, path, slot, slotAt, wayTo, letter, brokers };
}

/**
 * One below the other. With `isLeaderFirst` a new leader rises to the top: else everything would fly to it across the old one, or
 * across the line to the ledger.
 */
function brokersIn(column: Box, shape: Shape, room: number, gap: number, isLeaderFirst: boolean): BrokerLayout[] {
  const { shares } = shape;
  const weights = shares.map((share) => mix(1, shape.hasPath ? leaderWeight + 1 - room : leaderWeight, share));
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  const heights = weights.map((weight) => ((column.h - gap * (shares.length - 1)) * weight) / total);
  /** 1 when `other` stands above, 0 when below, and in between while they change places. */
  const isAbove = (other: number, index: number): number => {
    const lead = isLeaderFirst ? shares[other]! - shares[index]! : 0;
    return other < index ? 1 + Math.min(0, lead) : Math.max(0, lead);
  };
  return shares.map((share, index) => {
    let y = column.y;
    for (const [other, h] of heights.entries()) if (other !== index) y += isAbove(other, index) * (h + gap);
    return brokerIn({ x: column.x, y, w: column.w, h: heights[index]! }, share, shape, room);
  });
}

function brokerIn(
  box: Box,
  share: number,
  { hasNotebook, hasDetails, hasCaptions }: Shape,
  room: number,
): BrokerLayout {
  const pad = mix(10, 20, room);
  const gutter = hasCaptions ? mix(68, 88, room) : 0;
  const inner = box.w - 2 * pad - gutter;
  const nameHeight = mix(20, 30, room);
  const nameWidth = mix(74, 130, room) + (hasDetails ? mix(70, 120, room) : 0);
  // As the leader: name, notebook and log, as large as there is room for. The notebook stands beside the name, or below it.
  const noteGap = mix(4, 8, room);
  const bigNote = Math.min(mix(29, 42, room), (inner + noteGap) / notesMax - noteGap);
  const bigNoteWidth = Math.min(
    hasDetails ? mix(48, 66, room) : bigNote,
    hasCaptions ? (inner + noteGap) / notesMax - noteGap : Number.POSITIVE_INFINITY,
  );
  const notesWidth = notesMax * (bigNoteWidth + noteGap) - noteGap;
  const isBeside = !hasCaptions && notesWidth + nameWidth < inner;
  const bigGap = mix(4, 9, room);
  const smallNameWidth = mix(74, 130, room);
  const cellsAtLeast = inner < 220 ? 4 : 6;
  const above =
    pad + (isBeside || !hasNotebook ? Math.max(nameHeight, hasNotebook ? bigNote : 0) : nameHeight + bigNote + 6);
  const below = hasDetails ? mix(20, 25, room) : 0;
  const bigCell = clamp(Math.min(box.h - above - below - 2 * pad, (inner + bigGap) / cellsAtLeast - bigGap), 28, 88);
  const bigWidth = hasDetails ? Math.max(bigCell, mix(46, 64, room)) : bigCell;
  const spare = Math.max(0, box.h - above - bigCell - below - pad);
  const logY = box.y + above + Math.min(spare, Math.max(8, spare * 0.55));
  // As a follower: small, in one line, without words.
  const smallCell = clamp(box.h * 0.34, 13, 26);
  const smallGap = smallCell * 0.25;
  const smallNote = smallCell * 0.6;
  const cellsMax = Math.min(
    Math.floor((inner + bigGap) / (bigWidth + bigGap)),
    Math.floor((inner + gutter - smallNameWidth + smallGap) / (smallCell + smallGap)),
  );
  const cellCount = Math.max(4, cellsMax);
  const smallX =
    box.x + box.w - pad - Math.max(cellCount, hasCaptions ? notesMax : 0) * (smallCell + smallGap) + smallGap;
  const middle = box.y + box.h / 2;
  const smallHeight = hasNotebook ? smallCell + smallNote + 5 : smallCell;
  return {
    box,
    share,
    gutter,
    name: mixPoint({ x: box.x + pad, y: middle - nameHeight / 2 }, { x: box.x + pad, y: box.y + pad * 0.9 }, share),
    cell: { w: mix(smallCell, bigWidth, share), h: mix(smallCell, bigCell, share) },
    cellsMax: cellCount,
    logCell: (index) =>
      mixPoint(
        { x: smallX + index * (smallCell + smallGap), y: middle + smallHeight / 2 - smallCell },
        { x: box.x + pad + gutter + index * (bigWidth + bigGap), y: logY },
        share,
      ),
    note: { w: mix(smallNote, bigNoteWidth, share), h: mix(smallNote, bigNote, share) },
    noteCell: (index) =>
      mixPoint(
        { x: smallX + index * (smallCell + smallGap) + (smallCell - smallNote) / 2, y: middle - smallHeight / 2 },
        isBeside
          ? { x: box.x + box.w - pad - notesWidth + index * (bigNoteWidth + noteGap), y: box.y + pad * 0.8 }
          : { x: box.x + pad + gutter + index * (bigNoteWidth + noteGap), y: box.y + pad + nameHeight + 4 },
        share,
      ),
  };
}
