// Makes the README's picture of the development loop. It runs a service with a mistake, sends it an event, saves the fix, and
// draws what the two terminals have printed. It needs Postgres's programs.
//
//   node scripts/dev-picture.ts

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { colours, escaped } from './demo-film.ts';
import { repositoryRoot } from './workspaces.ts';

const [mistake, fix] = ['order.total * 100', 'Math.round(order.total * 100)'];
const service = `import { createClient } from '@sendonce/client';
import { Pool } from 'pg';
import { z } from 'zod';

const postgres = new Pool();
await postgres.query('CREATE TABLE IF NOT EXISTS invoices (id text, cents int)');
const sendonce = await createClient({ postgres });
await sendonce.ensureTopics({ orders: { partitions: 1 } });
await sendonce.consume({
  groupId: 'billing',
  topics: ['orders'],
  decode: z.object({ id: z.string(), total: z.number() }),
  handle: async ({ value: order }, { client }) => {
    await client.query('INSERT INTO invoices VALUES ($1, $2)', [order.id, ${mistake}]);
    console.log('invoiced', order.id);
  },
});
console.log('billing is running');
`;

const top = mkdtempSync(join(tmpdir(), 'sendonce-'));
const cwd = join(top, 'billing');
// Under root, Postgres runs as another user.
chmodSync(top, 0o755);
mkdirSync(cwd);
writeFileSync(join(cwd, 'package.json'), '{ "name": "billing", "type": "module" }');
writeFileSync(join(cwd, 'billing.ts'), service);
symlinkSync(join(repositoryRoot, 'node_modules'), join(cwd, 'node_modules'));
const env = {
  PATH: process.env.PATH,
  XDG_STATE_HOME: join(top, 'state'),
  NODE_OPTIONS: '--conditions=@sendonce/source',
  MAIN: join(repositoryRoot, 'packages/cli/src/program/main.ts'),
};
const shell = (command: string): string[] => ['-c', `exec node "$MAIN" ${command} 2>&1`];
const typed = (command: string): string => `$ npx sendonce ${command}\n`;
const run = (command: string): string => `${typed(command)}${execFileSync('sh', shell(command), { cwd, env })}`;

/** Reads until the text has `words`, and returns it. */
async function awaited(words: string, read: () => string): Promise<string> {
  const deadline = Date.now() + 60_000;
  for (;;) {
    const text = read();
    if (text.includes(words)) return text;
    if (Date.now() > deadline) throw new Error(`"${words}" was not printed:\n${text}`);
    await delay(200);
  }
}

/** Replaces the lines of dev's terminal that have a path of this machine, or that tail repeats, with an ellipsis. */
function shortened(text: string): string {
  return text
    .replace(/(?<=^Page +http:\/\/[^/]+\/).*/m, '…')
    .replaceAll(/(^(?!\$|Page|Kafka|Postgres|Restarting|billing|invoiced).+\n)+/gm, '…\n');
}

function colourOf(line: string): string {
  if (line.startsWith('$')) return colours.title;
  if (/waiting|invalid input/.test(line)) return colours.trouble;
  return /handled|invoiced/.test(line) ? colours.proof : colours.text;
}

/** Draws each step as a box under its caption. */
function pictureOf(steps: Record<string, string>): string {
  const [widthPx, rowPx, gapPx] = [760, 20, 8];
  let y = 0;
  const boxes = Object.entries(steps).map(([caption, output]) => {
    const lines = output.trimEnd().split('\n');
    const heightPx = (lines.length + 2) * rowPx;
    const text = (line: string, row: number, colour: string) =>
      `<text x="16" y="${y + row * rowPx + 2}" fill="${colour}">${escaped(line)}</text>`;
    const box = [
      `<rect y="${y}" width="${widthPx}" height="${heightPx}" rx="8" fill="${colours.background}"/>`,
      text(`# ${caption}`, 1, colours.event),
      ...lines.map((line, row) => text(line, row + 2.2, colourOf(line))),
    ];
    y += heightPx + gapPx;
    return box.join('\n');
  });
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${widthPx} ${y - gapPx}" width="${widthPx}" height="${y - gapPx}" role="img">
<title>What sendonce dev, send and tail print while a failing handler is fixed</title>
<style>text{font:14px ui-monospace,SFMono-Regular,Menlo,Consolas,"DejaVu Sans Mono",monospace;white-space:pre}</style>
${boxes.join('\n')}
</svg>
`;
}

const start = 'dev -- node --watch billing.ts';
const dev = spawn('sh', shell(start), { cwd, env });
const ended = once(dev, 'close');
let printed = typed(start);
dev.stdout.setEncoding('utf8').on('data', (text) => (printed += text));
try {
  const started = await awaited('billing is running', () => printed);
  const sent = run(`send orders '{"id":"order-2","total":19.99}' --key order-2`);
  const failing = await awaited('invalid input', () => run('tail orders'));
  writeFileSync(join(cwd, 'billing.ts'), service.replace(mistake, fix));
  const fixed = await awaited('invoiced', () => printed.slice(started.length));
  const picture = pictureOf({
    'Start the service.': shortened(started),
    'In a second terminal, send an event, and see what became of it.': `${sent}${failing}`,
    [`Write ${fix} in the handler, and save.`]: shortened(fixed),
  });
  writeFileSync(join(repositoryRoot, 'docs/images/dev.svg'), picture);
} finally {
  dev.kill('SIGTERM');
  await ended;
  rmSync(top, { recursive: true, force: true });
}
