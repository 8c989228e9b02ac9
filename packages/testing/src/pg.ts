import { createRequire } from 'node:module';
import { ConfigError } from '@sendonce/kafka-protocol/common';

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
