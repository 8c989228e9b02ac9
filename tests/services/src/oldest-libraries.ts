import { createHash } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fetchOnce, run } from './downloads.ts';

/** The oldest SQL libraries that docs/reference/installation.md names, and what they need. The newest are the workspace's own. */
const dependencies = {
  // The tests only need `joined` to refuse this adapter.
  '@prisma/adapter-neon': '6.19.0',
  '@prisma/adapter-pg': '6.19.0',
  '@prisma/client': '6.19.0',
  'drizzle-orm': '0.38.0',
  knex: '0.21.0',
  kysely: '0.27.0',
  pg: '8.11.0',
  // Earlier releases of pg-promise 10 pin a pg that cannot connect on Node 14 or later.
  'pg-promise': '10.5.2',
  'pg-query-stream': '3.0.7',
  prisma: '6.19.0',
  sequelize: '6.1.0',
  typeorm: '0.3.0',
};
const overrides = {
  // Prisma's adapter takes a pool from another copy of pg for options, and then connects to pg's default address.
  '@prisma/adapter-pg': { pg: dependencies.pg },
  // An old pg would otherwise get the newest pool, with options such as `onConnect` that its users do not have.
  'pg-pool': '3.6.0',
};

/**
 * Installs the oldest libraries once, and returns the `require` that loads them. They get a project of their own, because under aliases
 * in the workspace they would load the newest versions of their peers.
 */
export async function oldestLibraries(): Promise<NodeJS.Require> {
  const manifest = JSON.stringify({ private: true, dependencies, overrides });
  const name = `oldest-libraries-${createHash('sha256').update(manifest).digest('hex').slice(0, 8)}`;
  const project = await fetchOnce(name, async (folder) => {
    await writeFile(join(folder, 'package.json'), manifest);
    await run('npm', ['install', '--prefix', folder, '--ignore-scripts', '--legacy-peer-deps', '--no-audit'], folder);
  });
  return createRequire(join(project, 'package.json'));
}
