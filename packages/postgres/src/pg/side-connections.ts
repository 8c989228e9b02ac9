/**
 * Asks the server about the pool's connections, on new connections beside the pool. The pool itself cannot serve when it matters: a locked
 * table fills it, and after a failover its idle connections are dead too.
 */
import { onPrimary, type Results, type Row, type ServerAnswer } from '../model/statement.ts';
import { withTimeout } from '../model/timeout.ts';
import { Run } from '../session/run.ts';
import { noteOwnClient } from './own-clients.ts';

interface SideClient {
  readonly processID?: unknown;
  readonly connection?: { readonly stream?: { destroy(): void } };
  connect(): Promise<unknown>;
  query(sql: string): Promise<{ readonly rows: Row[] }[]>;
  end(callback: () => void): unknown;
  on(event: 'error', listener: () => void): unknown;
}

const timeoutMs = 5_000;

/** The pool's settings could cut the question short, or hide the sessions of its login role. */
const preamble = `${onPrimary} SET LOCAL statement_timeout = ${timeoutMs}; SET LOCAL ROLE NONE;
SELECT pg_catalog.pg_is_in_recovery()::pg_catalog.text AS is_standby, pg_catalog.pg_backend_pid()::pg_catalog.text AS pid;`;

function answerOf(results: Results, processId: unknown): ServerAnswer {
  const { is_standby: isStandby, pid } = results.at(-2)![0]!;
  return { rows: results.at(-1)!, isStandby: isStandby === 'true', isDirect: Number(pid) === processId };
}

/**
 * Runs a SELECT on up to `count` connections, and resolves to at least one answer. Earlier connections stay open meanwhile, so that a
 * load balancer spreads them. If none can be opened, as for an application's wrapper around a pool, `onPool` runs the script instead.
 */
export function askBesidePool(
  pool: object,
  select: string,
  count: number,
  onPool: (sql: string, timeoutMs: number) => Promise<Results>,
): Promise<ServerAnswer[]> {
  const { Client, options } = pool as { readonly Client: new (options: unknown) => SideClient; options?: unknown };
  const sql = `${preamble} ${select}`;
  const clients: SideClient[] = [];
  const ask = async (): Promise<ServerAnswer> => {
    const client = new Client(options);
    clients.push(client);
    noteOwnClient(client, true);
    client.on('error', () => {});
    await client.connect();
    const results = (await client.query(sql)).map(({ rows }) => rows);
    return answerOf(results, client.processID);
  };
  return Run.within(Run.noScope, async () => {
    const answers: ServerAnswer[] = [];
    try {
      while (answers.length < count) answers.push(await withTimeout(ask(), timeoutMs, 'a check of the server'));
    } catch {
      // `end` would wait for a silent server.
      clients[answers.length]?.connection?.stream?.destroy();
    }
    for (const client of clients) client.end(() => {});
    return answers.length > 0 ? answers : [answerOf(await onPool(sql, timeoutMs), null)];
  });
}
