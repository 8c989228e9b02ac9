import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from './workspaces.ts';

// Makes the moving picture of the demo's README: what the demo prints, line by line, as an SVG that any browser plays.
//
//   node scripts/demo-film.ts

export const filmPath = join(repositoryRoot, 'docs', 'images', 'demo.svg');

/** The film shows this chapter, up to the line that holds `lastWords`. */
const chapter = 1;
const lastWords = 'each payment caused one email';

const columns = 100;
const rowsShown = 19;
const fontSizePx = 14;
const rowPx = 20;
const marginPx = 16;
const widthPx = Math.ceil(columns * fontSizePx * 0.602) + 2 * marginPx;
const heightPx = rowsShown * rowPx + 2 * marginPx;

export const colours = {
  background: '#0d1117',
  text: '#c9d1d9',
  title: '#ffffff',
  event: '#79c0ff',
  trouble: '#ffa657',
  proof: '#56d364',
  harm: '#ff7b72',
};

function chapterLines(): string[] {
  const { stdout, stderr, status } = spawnSync('npm', ['run', '--silent', 'demo', '--', '--chapter', String(chapter)], {
    cwd: repositoryRoot,
    encoding: 'utf8',
    env: { ...process.env, NO_COLOR: '1', COLUMNS: String(columns) },
  });
  if (status !== 0) throw new Error(`The demo's chapter ${chapter} failed: ${stderr}${stdout}`);
  const lines = stdout.trim().split('\n');
  const last = lines.findIndex((line) => line.includes(lastWords));
  if (last < 0)
    throw new Error(`Chapter ${chapter} no longer says “${lastWords}”: choose another end in scripts/demo-film.ts`);
  return lines.slice(0, last + 1);
}

function colourOf(line: string): string {
  if (/^Chapter |^═|^\$ |^ +With(out)? sendonce$/.test(line)) return colours.title;
  if (/^ +✓/.test(line)) return colours.proof;
  if (/^ +✗/.test(line)) return colours.harm;
  if (/^ +»/.test(line)) return colours.trouble;
  if (/^ +\S/.test(line)) return colours.event;
  return colours.text;
}

/** Time for the reader: a sentence needs more of it than a line of its picture. */
function durationMs(line: string): number {
  if (line === '') return 500;
  return /^\S/.test(line) ? 1_500 : 600;
}

export function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
}

/**
 * The lines lie on one long page. A curtain below the newest one goes down row by row, and the page goes up when the window is full: two
 * animations, however many lines. Who prefers no motion sees the end.
 */
export function filmOf(lines: readonly string[]): string {
  const endMs = 6_000;
  const totalMs = lines.reduce((sum, line) => sum + durationMs(line), endMs);
  let atMs = 0;
  const curtain: string[] = [];
  const page: string[] = [];
  for (const [row, line] of lines.entries()) {
    const at = `${((100 * atMs) / totalMs).toFixed(2)}%`;
    curtain.push(`${at}{transform:translateY(${(row + 1) * rowPx}px)}`);
    if (row === 0 || row >= rowsShown)
      page.push(`${at}{transform:translateY(${-Math.max(0, row + 1 - rowsShown) * rowPx}px)}`);
    atMs += durationMs(line);
  }
  const pageEndPx = Math.max(0, lines.length - rowsShown) * rowPx;
  const curtainEndPx = lines.length * rowPx;
  const text = lines.map((line, row) =>
    line === '' ? '' : `<text y="${row * rowPx + fontSizePx}" fill="${colourOf(line)}">${escaped(line)}</text>\n`,
  );
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${widthPx} ${heightPx}" width="${widthPx}" height="${heightPx}" role="img">
<title>What npm run demo prints: without sendonce three crashes lose an event and charge two cards twice; with it each payment has one effect</title>
<style>
text{font:${fontSizePx}px ui-monospace,SFMono-Regular,Menlo,Consolas,"DejaVu Sans Mono",monospace;white-space:pre}
.page{transform:translateY(${-pageEndPx}px);animation:page ${totalMs}ms step-end infinite}
.curtain{transform:translateY(${curtainEndPx}px);animation:curtain ${totalMs}ms step-end infinite}
@keyframes page{${page.join('')}100%{transform:translateY(${-pageEndPx}px)}}
@keyframes curtain{${curtain.join('')}100%{transform:translateY(${curtainEndPx}px)}}
@media (prefers-reduced-motion:reduce){.page,.curtain{animation:none}}
</style>
<rect width="${widthPx}" height="${heightPx}" rx="8" fill="${colours.background}"/>
<clipPath id="window"><rect width="${widthPx - 2 * marginPx}" height="${rowsShown * rowPx}"/></clipPath>
<g transform="translate(${marginPx} ${marginPx})" clip-path="url(#window)">
<g class="page">
${text.join('')}<rect class="curtain" width="${widthPx}" height="${lines.length * rowPx}" fill="${colours.background}"/>
</g>
</g>
</svg>
`;
}

export function demoFilm(): string {
  return filmOf(['$ npm run demo', '', ...chapterLines(), '']);
}

if (import.meta.main) {
  writeFileSync(filmPath, demoFilm());
  console.log(`wrote ${filmPath}`);
}
