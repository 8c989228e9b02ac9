import type { Finding } from '@sendonce/postgres';
import type { Log } from '../model/log.ts';

const join = 'Wrap your pool, DataSource or PrismaClient in joined(), or use the client that your function is given.';

const warnings: Readonly<Record<Finding['kind'], { code: string; problem: string; advice: string }>> = {
  escaped: {
    code: 'SENDONCE_ESCAPED_WRITE',
    problem: 'wrote outside its transaction',
    advice: `The write stays after a rollback, so a retry can repeat it, or skip work and lose its events. ${join} If it is intended, wrap it in outside().`,
  },
  late: {
    code: 'SENDONCE_LATE_WORK',
    problem: 'had returned when its code used the transaction',
    advice: 'That was refused. Await the work, or wrap it in outside() to let it run by itself.',
  },
  'own-lock': {
    code: 'SENDONCE_WAITS_FOR_ITSELF',
    problem: 'waits on another connection for its own lock',
    advice: `Postgres cannot detect this deadlock. ${join}`,
  },
  'own-connection': {
    code: 'SENDONCE_WAITS_FOR_ITSELF',
    problem: "holds PGlite's only connection, and waits for it",
    advice: join,
  },
};

/** Table names may be generated. */
const maxWarnings = 100;

/** Warns of work that is not in its handler's transaction, once for each cause. */
export class Findings {
  readonly #log: Log;
  readonly #warned = new Set<string>();

  constructor(log: Log) {
    this.#log = log;
  }

  readonly report = ({ kind, what, site }: Finding): void => {
    const key = `${kind} ${kind === 'late' ? site() : what}`;
    if (this.#warned.has(key) || this.#warned.size >= maxWarnings) return;
    this.#warned.add(key);
    const { code, problem, advice } = warnings[kind];
    const at = site();
    this.#log(`A handler ${problem}: ${what}${at === null ? '' : `, at ${at}`}. ${advice}`, { code });
  };
}
