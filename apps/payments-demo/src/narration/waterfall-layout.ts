import type { WaterfallRow } from './script.ts';
import { wrap } from './text-layout.ts';

export interface WaterfallLine {
  readonly text: string;
  readonly hasFailed: boolean;
}

const widestBar = 32;
/** Notes stand beside the bars only if that leaves the bars this many columns. */
const narrowestBarBesideNotes = 12;
const narrowestBar = 4;
const gap = '  ';

/** Draws each span as its name, a bar on a common time axis, and its duration and note. If `width` is small, the last two go below. */
export function waterfallLines(rows: readonly WaterfallRow[], width: number): WaterfallLine[] {
  const indentOf = ({ depth }: WaterfallRow): string => '  '.repeat(depth);
  const durationOf = ({ durationMs }: WaterfallRow): string => `${Math.round(durationMs)} ms`;
  const widest = (textOf: (row: WaterfallRow) => string): number =>
    Math.max(0, ...rows.map((row) => textOf(row).length));

  const nameWidth = widest((row) => indentOf(row) + row.name);
  const durationWidth = widest(durationOf);
  const room = width - nameWidth - gap.length;
  const roomBesideNotes = room - durationWidth - widest(({ note }) => note) - 2 * gap.length;
  const areNotesBeside = roomBesideNotes >= narrowestBarBesideNotes;
  const barWidth = Math.min(widestBar, Math.max(narrowestBar, areNotesBeside ? roomBesideNotes : room));
  const totalMs = Math.max(1, ...rows.map(({ startMs, durationMs }) => startMs + durationMs));

  return rows.flatMap((row) => {
    const { name, note, hasFailed } = row;
    const drawn = `${(indentOf(row) + name).padEnd(nameWidth)}${gap}${barOf(row, totalMs, barWidth)}`;
    const below = `${indentOf(row)}  `;
    const texts = areNotesBeside
      ? [[drawn, durationOf(row).padStart(durationWidth), note].join(gap)]
      : [drawn, ...wrap(`${durationOf(row)}, ${note}`, width - below.length).map((line) => below + line)];
    return texts.map((text) => ({ text: text.trimEnd(), hasFailed }));
  });
}

/** Even the shortest span gets one column. A failed one has its own pattern, since colours may be off. */
function barOf({ startMs, durationMs, hasFailed }: WaterfallRow, totalMs: number, width: number): string {
  const columnAt = (atMs: number): number => Math.round((atMs / totalMs) * width);
  const first = Math.min(width - 1, columnAt(startMs));
  const length = Math.max(1, columnAt(startMs + durationMs) - first);
  return (' '.repeat(first) + (hasFailed ? '░' : '█').repeat(length)).padEnd(width);
}
