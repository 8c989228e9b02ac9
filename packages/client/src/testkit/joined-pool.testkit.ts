import { Pool } from 'pg';
import { joined } from '../index.ts';

/** Returns a joined pool for a client on PGlite. The pool has no server, so it works only in a transaction. */
export function poolForPGlite(): Pool {
  const stream = (): never => {
    throw new Error('the pool was used outside a transaction');
  };
  return joined(new Pool({ stream }));
}
