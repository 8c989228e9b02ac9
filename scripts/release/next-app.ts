import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../workspaces.ts';

const page = readFileSync(join(repositoryRoot, 'docs/reference/installation.md'), 'utf8');
const route = /```js\n(\/\/ app\/orders\/route\.js\n.*?)```/s.exec(page)![1]!;

/**
 * The rehearsal's Next.js app. Its client and the route that publishes are the manual's. `instrumentation.js` creates the client, so the
 * routes and the page use it with their own copies of sendonce.
 */
export const nextApp: Readonly<Record<string, string>> = {
  'app/orders/route.js': route,
  'service.js': `${route.slice(0, route.indexOf('export async function POST'))}
import { currentContext, defineTopic, joined, outside, UnprocessableError } from 'sendonce';
import { z } from 'zod';

(globalThis.copies ??= new Set()).add(joined);
const db = joined(new pg.Pool({ connectionString: process.env.DATABASE_URL }));
const write = (note) => db.query('INSERT INTO notes VALUES ($1)', [note]);
const parcels = defineTopic('parcels', { events: { dropped: z.object({ from: z.string() }) } });

export async function commitAndRollBack(from) {
  const sendonce = await client();
  const drop = async () => {
    await write(\`\${from} dropped\`);
    await currentContext().publish(parcels.event('dropped', { from }));
  };
  await sendonce.transaction(drop);
  const failing = sendonce.transaction(async () => {
    await drop();
    await outside(() => write(\`\${from} audited\`));
    throw new Error('rolled back');
  });
  return failing.catch((error) => error.message);
}

export async function consume(groupId) {
  const sendonce = await client();
  await sendonce.consume({
    groupId,
    topics: [parcels],
    deadLetterTopic: 'parcels.dlq',
    async handle({ value }, { attempt }) {
      await write(\`\${groupId} handled \${value.from} in attempt \${attempt}\`);
      if (attempt === 1) throw value.from === 'route' ? new UnprocessableError('refused') : new Error('try again');
    },
  });
}
`,
  'instrumentation.js': `export async function register() {
  if (process.env.NEXT_RUNTIME === 'nodejs') await (await import('./service.js')).consume('instrumentation');
}
`,
  'app/layout.js': 'export default ({ children }) => <html><body>{children}</body></html>;\n',
  'app/locker/page.js': `import { commitAndRollBack } from '../../service.js';
export const dynamic = 'force-dynamic';
export default async () => <p>{await commitAndRollBack('page')}</p>;
`,
  'app/parcels/route.js': `import { commitAndRollBack, consume } from '../../service.js';
export async function POST() {
  const outcome = await commitAndRollBack('route');
  await consume('route');
  await (await globalThis.sendonce).idle({ timeoutMs: 120_000 });
  return Response.json({ outcome, hasCopies: globalThis.copies.size > 1 });
}
`,
};
