import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { opening } from './src/chapters/double-payment.ts';
import { EventFinder } from './src/film/event-finder.ts';
import { type Film, filmOf, lineAt, storyMsAt } from './src/film/film.ts';
import { drawScene } from './src/page/draw-scene.ts';
import type { Sprite } from './src/stage/sprite.ts';
import { play } from './src/story/play.ts';

// Makes the moving picture of the README: the page's opening, as an SVG that any browser plays.
//
//   node --conditions=@sendonce/source apps/explainer/film.ts

export const filmPath = join(import.meta.dirname, '../../docs/images/lost-reply.svg');

const [width, height] = [960, 560];
const margin = 28;
const sentencePx = 29;
const lineLengthMax = 56;
const stageTop = 96;
const everyMs = 50;
/** The end stays for as long. */
const endMs = 4_000;

/** One look of one thing, for as long as it has that look. Only position, size and opacity change in it. */
interface Take {
  readonly sprite: Sprite;
  readonly frames: { readonly at: number; readonly values: readonly number[] }[];
}

/** What moves: left, top, scale, turn, opacity, ring. */
const valuesOf = ({ x, y, scale = 1, turnDeg = 0, opacity = 1, ring = 0 }: Sprite): number[] => [
  x,
  y,
  scale * 100,
  turnDeg,
  opacity * 100,
  ring * 100,
];

/** In one line, or in two where it is long. */
function sentence(say: string, w: number): Sprite[] {
  const lines = say.length > lineLengthMax ? say.split(/(?<=\.) /) : [say];
  return lines.map((text, index) => {
    const y = (index - (lines.length - 1) / 2) * sentencePx * 1.2;
    return { key: `say ${index}`, looks: 'say', x: 0, y, w, h: sentencePx, text, fontPx: sentencePx };
  });
}

const lookOf = ({ key, looks, text, w, h, badge }: Sprite): string => JSON.stringify([key, looks, text, w, h, badge]);

function takesOf(film: Film, twin: Film['trace']): Take[] {
  const takes: Take[] = [];
  let open = new Map<string, Take>();
  for (let at = 0; at <= film.lengthMs; at += everyMs) {
    const storyMs = storyMsAt(film, at);
    const stage = { w: width - 2 * margin, h: height - stageTop - margin };
    const sprites = drawScene({ trace: film.trace, twin, view: opening.view, storyMs, ...stage });
    sprites.push(...sentence(film.lines[lineAt(film, at)]!.say, stage.w));
    const now = new Map<string, Take>();
    for (const sprite of sprites) {
      const look = lookOf(sprite);
      const take = open.get(look) ?? { sprite, frames: [] };
      if (take.frames.length === 0) takes.push(take);
      take.frames.push({ at, values: valuesOf(sprite) });
      now.set(look, take);
    }
    open = now;
  }
  return takes;
}

/** Leaves out every frame that lies on the way between its neighbours (Douglas and Peucker). */
function thinned(frames: Take['frames']): Take['frames'] {
  const [first, last] = [frames[0]!, frames.at(-1)!];
  let worst = 0;
  let worstAt = -1;
  for (const [index, { at, values }] of frames.entries()) {
    const share = last.at === first.at ? 0 : (at - first.at) / (last.at - first.at);
    const off = Math.max(
      ...values.map((value, each) =>
        Math.abs(value - first.values[each]! - share * (last.values[each]! - first.values[each]!)),
      ),
    );
    if (off > worst) [worst, worstAt] = [off, index];
  }
  if (worst < 1.2) return first === last ? [first] : [first, last];
  return [...thinned(frames.slice(0, worstAt + 1)).slice(0, -1), ...thinned(frames.slice(worstAt))];
}

/** From below to above. */
const layers = [
  'card',
  'wire',
  'slot',
  'name',
  'title',
  'money',
  'chip',
  'note',
  'cell',
  'letter',
  'reply',
  'tag',
  'say',
];
const layerOf = ({ looks }: Sprite): number => layers.findIndex((layer) => looks.split(' ').includes(layer));

const escaped = (text: string): string => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');

function shapeOf({ looks, w, h, text = '', fontPx = 0, badge }: Sprite): string {
  const classes = looks.replaceAll(/ by\d/g, '');
  const is = (look: string): boolean => looks.split(' ').includes(look);
  const radius = is('card') ? 16 : is('note') || is('reply') || is('tag') ? h / 2 : is('cell') ? h * 0.22 : 10;
  const hasBox = ['card', 'slot', 'chip', 'note', 'cell', 'letter', 'reply', 'tag'].some(is);
  const box = is('wire')
    ? `<path class="wire" d="m0 ${h / 2}H${w.toFixed(0)}"/>`
    : hasBox
      ? `<rect width="${w.toFixed(1)}" height="${h.toFixed(1)}" rx="${radius.toFixed(1)}"/>`
      : '';
  const ring = is('chip')
    ? `<rect class="ring" x="-3" y="-3" width="${(w + 6).toFixed(1)}" height="${(h + 6).toFixed(1)}" rx="13" pathLength="100"/>`
    : '';
  const anchor = is('right') ? 'end' : is('title') || is('name') ? 'start' : 'middle';
  const textX = { start: 0, middle: w / 2, end: w }[anchor];
  // It fits its box in any font.
  const fit = is('tag') ? ` textLength="${(w - fontPx).toFixed(1)}" lengthAdjust="spacingAndGlyphs"` : '';
  const textY = is('service') ? 12 + fontPx * 0.85 : h / 2 + fontPx * 0.35;
  const words =
    text === ''
      ? ''
      : `<text x="${textX.toFixed(1)}" y="${textY.toFixed(1)}" font-size="${fontPx.toFixed(1)}" text-anchor="${anchor}"${fit}>${escaped(text)}</text>`;
  const number =
    badge === undefined
      ? ''
      : `<g class="badge" transform="translate(${(w - 15).toFixed(1)} -11)"><rect width="24" height="24" rx="12"/><text x="12" y="17" font-size="14" text-anchor="middle">${badge}</text></g>`;
  return `<g class="${classes}">${box}${ring}${words}${number}</g>`;
}

/** The page's own colours, light and dark. */
function coloursOf(css: string): string {
  const pairs = [...css.matchAll(/(--[\w-]+): light-dark\((#\w+), (#\w+)\);/g)];
  const list = (which: 2 | 3): string => pairs.map((pair) => `${pair[1]}:${pair[which]}`).join(';');
  return `svg{${list(2)}}@media(prefers-color-scheme:dark){svg{${list(3)}}}`;
}

const style = `
text{font-family:Figtree,Avenir Next,Segoe UI,system-ui,sans-serif;font-weight:650;fill:var(--ink)}
.card rect{fill:var(--card);stroke:var(--edge)}.slot rect{fill:var(--edge);fill-opacity:.32}
.wire{stroke:var(--edge);stroke-width:3;stroke-linecap:round;stroke-dasharray:0 11}
.chip rect{fill:var(--pay);fill-opacity:.14}.chip text{fill:var(--pay)}.chip .ring{fill:none;stroke:var(--pay);stroke-width:2.5;stroke-dasharray:100}
.chip.overdue rect{fill:var(--wait)}.chip.overdue text{fill:var(--wait)}.chip.overdue .ring{fill:none;stroke:var(--wait)}
.chip.done rect{fill:var(--yes)}.chip.done text{fill:var(--yes)}.chip.done .ring{stroke:none;fill:none}
.cell rect,.letter rect{fill:var(--pay)}.cell text,.letter text,.reply text,.tag text,.hit text,.badge text{fill:var(--on-pay)}
.cell.old rect{fill:var(--old)}.cell.twice rect{fill:var(--no)}.reply rect,.tag rect,.badge rect,.note.hit rect{fill:var(--yes)!important;fill-opacity:1!important}
.note rect{fill:var(--yes);fill-opacity:.14}.note text{fill:var(--yes)}.note.hit text{fill:var(--on-pay)}.note.empty rect{fill:none;stroke:var(--edge);stroke-width:1.5}
.money text,.say text{font-weight:800}.wrong text{fill:var(--no)}
.torn.left-half{clip-path:polygon(-20% -60%,56% -60%,44% 30%,57% 62%,46% 120%,-20% 120%)}.torn.right-half{clip-path:polygon(56% -60%,130% -60%,130% 120%,46% 120%,57% 62%,44% 30%)}
`;

export async function lostReplyFilm(): Promise<string> {
  const trace = await play(opening.story);
  const twin = await play({ ...opening.story, numbers: false });
  const film = filmOf(trace, opening.lines(new EventFinder(trace)), opening.pace);
  const totalMs = film.lengthMs + endMs;
  const percent = (ms: number): string => `${((100 * ms) / totalMs).toFixed(3)}%`;
  const rules: string[] = [];
  const takes = takesOf(film, twin).toSorted((one, other) => layerOf(one.sprite) - layerOf(other.sprite));
  const shapes = takes.map(({ sprite, frames }, index) => {
    const [fromMs, lastMs] = [frames[0]!.at, frames.at(-1)!.at];
    const isToTheEnd = lastMs + everyMs > film.lengthMs;
    const css = ([x, y, scale, turn, opacity]: readonly number[]): string => {
      const top = sprite.looks === 'say' ? margin : stageTop;
      const parts = [`translate(${(x! + margin).toFixed(1)}px,${(y! + top).toFixed(1)}px)`];
      if (turn !== 0) parts.push(`rotate(${turn!.toFixed(1)}deg)`);
      if (scale !== 100) parts.push(`scale(${(scale! / 100).toFixed(2)})`);
      return `transform:${parts.join(' ')};opacity:${(opacity! / 100).toFixed(2)}`;
    };
    const kept = thinned(frames);
    const end = kept.at(-1)!;
    const isStill = fromMs === 0 && isToTheEnd && kept.length <= 2 && css(kept[0]!.values) === css(end.values);
    const name = `s${index}`;
    // With reduced motion, the last frame is shown.
    rules.push(`.${name}{${css(end.values)}${isToTheEnd ? '' : ';visibility:hidden'}}`);
    if (!isStill) {
      const steps = kept.map(({ at, values }) => `${percent(at)}{${css(values)};visibility:visible}`);
      if (fromMs > 0) steps.unshift(`0%,${percent(fromMs - 2)}{${css(kept[0]!.values)};visibility:hidden}`);
      if (isToTheEnd) steps.push(`100%{${css(end.values)};visibility:visible}`);
      else steps.push(`${percent(lastMs + everyMs)},100%{${css(end.values)};visibility:hidden}`);
      rules.push(`@keyframes ${name}{${steps.join('')}}.${name}{animation:${name} ${totalMs}ms linear infinite}`);
    }
    if (sprite.ring !== undefined && sprite.ring > 0) {
      const rings = kept.map(({ at, values }) => `${percent(at)}{stroke-dashoffset:${(100 - values[5]!).toFixed(0)}}`);
      rules.push(
        `@keyframes r${index}{${rings.join('')}}.${name} .ring{animation:r${index} ${totalMs}ms linear infinite}`,
      );
    }
    const center = `transform-origin:${(sprite.w / 2).toFixed(1)}px ${(sprite.h / 2).toFixed(1)}px`;
    return `<g class="${name}" style="${center}">${shapeOf(sprite)}</g>`;
  });
  const colours = coloursOf(readFileSync(join(import.meta.dirname, 'src/page/page.css'), 'utf8'));
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img">
<title>An acknowledgement is lost, twice. Without sequence numbers the payment is stored again, and €40 are taken. With them the broker knows it, and takes €20.</title>
<style>${colours}${style}${rules.join('\n')}
@media(prefers-reduced-motion:reduce){*{animation:none!important}}
</style>
<rect width="${width}" height="${height}" rx="18" style="fill:var(--ground)"/>
${shapes.join('\n')}
</svg>
`;
}

if (import.meta.main) {
  writeFileSync(filmPath, await lostReplyFilm());
  console.log(`wrote ${filmPath}`);
}
