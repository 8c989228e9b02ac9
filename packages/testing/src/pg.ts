import { createRequire } from 'node:module';
import { ConfigError } from '@sendonce/kafka-protocol/common';

/** `pg` is an optional peer, which a bed on PGlite does not need. */
export function loadPg(): typeof import('pg') {
  try {
    return createRequire(import.meta.url)('pg');
  } catch (error) {
    if ((error as { readonly code?: unknown }).code !== 'MODULE_NOT_FOUND') throw error;
    throw new ConfigError('A test database on a server needs pg. Run "npm install pg".', ['postgres']);
  }
}
