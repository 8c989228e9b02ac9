/**
 * Finds a handler's writes through drivers that sendonce does not watch in production.
 *
 * @limit Test bed: The bed misses a handler's write through another driver than `pg` if an SQL function makes it. Except with postgres.js
 * 4, it also misses one that has waited for a busy connection, or that goes through TLS, a Unix socket or native code, such as Prisma's
 * Rust engine. Those drivers offer no place to observe the write. Give handlers `pg`, and join it.
 */
import { watchPostgresJs } from './postgres-js.ts';
import { watchSockets } from './sockets.ts';

/** Watches the connections to one of the bed's databases. Returns a function that ends the watch. */
export function watchOtherDrivers(database: string): () => void {
  const stops = [watchPostgresJs(database), watchSockets(database)];
  return () => {
    for (const stop of stops) stop();
  };
}
