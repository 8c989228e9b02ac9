/**
 * Jest runs no `afterAll` in a file whose tests it skips, so a bed from that file's top level is never closed. Jest then waits for its
 * process to end by itself. So under Jest, a bed's idle connections and its keeper do not keep the process alive, except while they are
 * being closed, which someone may await. Elsewhere they do, since a script may use a bed to serve a database until it is interrupted.
 *
 * If Jest skips a whole file, as with `-t`, nothing closes that file's bed. Its throwaway server then runs until Jest exits, and its
 * database at a URL stays until a later run removes it.
 */
import type { ChildProcess } from 'node:child_process';
import type { Pool, PoolConfig } from 'pg';
import { loadPg } from './pg.ts';

/** Connections of `pg` have these methods since 8.7. */
interface Handle {
  ref?(): unknown;
  unref?(): unknown;
}

const mayStayOpen = (): boolean => process.env.JEST_WORKER_ID !== undefined;

export function createPool(config: PoolConfig): Pool {
  const { Pool } = loadPg();
  if (!mayStayOpen()) return new Pool(config);
  return new Pool({ ...config, allowExitOnIdle: true }).on('connect', (client) => {
    const connection = client as unknown as Handle & { end(...args: unknown[]): unknown };
    const { end } = connection;
    connection.end = (...args: unknown[]) => {
      connection.ref?.();
      return end.apply(connection, args);
    };
  });
}

/** Lets this process end before the keeper, which then removes its server. `keeper.ref()` undoes that. */
export function allowExitBefore(keeper: ChildProcess): void {
  if (mayStayOpen()) for (const handle of [keeper, ...keeper.stdio]) (handle as Handle | null)?.unref?.();
}
