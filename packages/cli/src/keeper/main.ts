/** The keeper's program. Its argument is the workspace's folder, and what it prints goes to a log there. */
import { clauseOf } from '../model/error-clause.ts';
import { keep } from './keeper.ts';

process.title = 'sendonce dev (servers)';
process.chdir(process.argv[2]!);
process.umask(0o077);
// The drivers fill in from these what an address leaves out, and they may be a real server's.
for (const name of Object.keys(process.env))
  if (/^(PG|KAFKA_|DATABASE_URL$|(TURBO_)?SENDONCE_DEV$)/.test(name)) delete process.env[name];

try {
  await keep();
  process.exit(0);
} catch (error) {
  console.error(clauseOf(error));
  process.exit(1);
}
