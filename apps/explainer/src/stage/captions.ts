import type { BrokerLayout } from './layout.ts';
import type { Painting } from './painting.ts';
import type { Sprite } from './sprite.ts';
import { at } from './timeline.ts';

/** Says what each number is, where no story introduces it. */
export function paintCaptions(painting: Painting): Sprite[] {
  const { view, brokers, layout } = painting;
  if (!view.captions) return [];
  const fontPx = Math.max(14, layout.font * 0.8);
  const captions = [
    ...ofService(painting, fontPx),
    ...brokers.flatMap(({ brokerId, isUp }, index) =>
      isUp ? ofBroker(painting, brokerId, layout.brokers[index]!, fontPx) : [],
    ),
  ];
  return captions.map((caption) => ({ fontPx, ...caption }));
}

function ofService({ trace, ms, layout }: Painting, fontPx: number): Sprite[] {
  const { service, font, isTall, slot } = layout;
  const producerId = at(trace.service, ms)?.producerId ?? null;
  const slotsY = layout.slotAt(0).y;
  const line = { looks: 'soft', x: service.x, w: service.w, h: fontPx * 1.2 };
  const idY = service.y + 12 + font * 1.15;
  const inFlightY = slotsY + slot + (isTall ? 2 : 6);
  return [
    { key: 'producer id', ...line, y: idY, text: producerId === null ? '' : `producer id ${producerId}` },
    { key: 'in flight', ...line, y: inFlightY, text: 'batches in flight' },
  ];
}

function ofBroker({ layout, view }: Painting, brokerId: number, brokerLayout: BrokerLayout, fontPx: number): Sprite[] {
  const { name, share, cell, note, gutter } = brokerLayout;
  const { font } = layout;
  const row = (text: string, y: number, h: number): Sprite => ({
    key: `${text} ${brokerId}`,
    looks: 'soft left',
    x: name.x,
    y,
    w: gutter,
    h,
    text,
  });
  if (share < 0.1) return [{ ...row('follower', name.y, font * 1.35), x: name.x + font * 4.5 }];
  if (share < 0.9) return [];
  const logY = brokerLayout.logCell(0).y;
  return [
    ...(view.notebook
      ? [{ ...row('producer state', brokerLayout.noteCell(0).y, note.h), looks: 'soft left wraps' }]
      : []),
    row('sequence', logY, cell.h),
    row('offset', logY + cell.h + 2, Math.max(16, fontPx * 1.125) * 1.2),
  ];
}
