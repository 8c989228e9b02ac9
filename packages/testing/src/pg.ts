import { createRequire } from 'node:module';
import { ConfigError } from '@sendonce/foundation';

/** The members of a pool that show which database it leads to, without a connection. */
export interface PoolClass {
  readonly Client: new (options: unknown) => { readonly database?: string };
  readonly options: unknown;
}

/** `pg` is an optional peer, which a bed on PGlite does not need. */
export function loadPg(): typeof import('pg') {
  try {
    return createRequire(import.meta.url)('pg');
  } catch (error) {
    if ((error as { readonly code?: unknown }).code !== 'MODULE_NOT_FOUND') throw error;
    throw new ConfigError('A test database on a server needs pg. Run "npm install pg".', ['postgres']);
  }
}

/** Writes into a URL what `pg` would take from the `PG…` variables, so that it leads to the same server after those have changed. */
export function completed(given: string): string {
  const { host, port, user, password, database } = new (loadPg().Client)({ connectionString: given });
  const url = new URL(given);
  const has = (name: string, part: string): boolean => part !== '' || url.searchParams.has(name);
  // A URL without a host can have no port or user either.
  if (url.hostname === '') url.hostname = host.includes(':') ? `[${host}]` : encodeURIComponent(host);
  if (!has('port', url.port)) url.port = String(port);
  if (!has('user', url.username)) url.username = encodeURIComponent(user ?? '');
  if (!has('password', url.password) && typeof password === 'string') url.password = encodeURIComponent(password);
  if (url.pathname.length <= 1) url.pathname = `/${database ?? ''}`;
  if (process.env.PGSSLMODE && !has('sslmode', '')) url.searchParams.set('sslmode', process.env.PGSSLMODE);
  return url.href;
}
