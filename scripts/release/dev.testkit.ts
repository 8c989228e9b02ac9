/** Uses `sendonce dev` from the tarball, in a project that has installed it with `pg`, `zod` and `tsx`. */
import { execFile } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';

const topic = `import { defineTopic } from 'sendonce';
import { z } from 'zod';
const placed: z.ZodObject = z.object({ id: z.string() });
export const orders = defineTopic('orders', { key: () => 'a', events: { placed } });`;

const service = `import { execFileSync } from 'node:child_process';
import { Pool } from 'pg';
import { createClient } from 'sendonce';
import { orders } from './dev-topic.ts';
const postgres = new Pool({ connectionString: process.env.DATABASE_URL });
const sendonce = await createClient({ postgres });
await sendonce.ensureTopics({ orders: {} });
execFileSync('node_modules/.bin/sendonce', ['send', 'orders', JSON.stringify({ type: 'placed', id: process.argv[2] })]);
await sendonce.consume({ groupId: 'billing', topics: [orders], handle: ({ value }) => console.log(value.id) });
await sendonce.idle();
await sendonce.close();
await postgres.end();`;

export function itRunsDev(project: string, command: string, env: NodeJS.ProcessEnv): void {
  const nobody = { uid: 65534, gid: 65534 };
  const accounts = [['this user', {}] as const, ...(process.getuid?.() === 0 ? [['nobody', nobody] as const] : [])];

  it.each(accounts)('runs a service twice under dev, with Postgres and a definition, as %s', async (_, account) => {
    const state = mkdtempSync(join(tmpdir(), 'sendonce-state-'));
    onTestFinished(() => rmSync(state, { recursive: true, force: true }));
    chmodSync(state, 0o777);
    chmodSync(project, 0o755);
    writeFileSync(join(project, 'dev-topic.ts'), topic);
    writeFileSync(join(project, 'dev-service.ts'), service);
    const variables = { ...env, XDG_STATE_HOME: state };
    for (const id of ['first', 'second']) {
      const args = ['dev', '--config', 'dev-topic.ts', '--', 'node', '--import=tsx', 'dev-service.ts', id];
      const { stdout } = await promisify(execFile)(command, args, { cwd: project, env: variables, ...account });
      expect(stdout).toBe(`${id}\n`);
    }
  });
}
