import { newClaimId } from './claim-id.ts';
import type { RedisNode } from './client.ts';
import { isReply } from './client-errors.ts';

// An application can choose its database with `select()`, which node-redis neither shows nor copies to a duplicate. A spare connection in
// another database would find no idempotency keys. Only Redis can tell the database, and must be asked while it still responds.

/**
 * Finds the connection's database where CLIENT INFO is refused, as with the documented ACL or before Redis 6.2: it writes a key, and looks
 * for that in each database. A script's SELECT does not outlast the script. Returns -1 if the user can select no database.
 * `acl_check_cmd`, from Redis 7 on, keeps refusals out of the server's ACL log.
 */
const findDatabase = `
local written = redis.pcall('SET', KEYS[1], '', 'PX', 1000)
local may_select = false
for db = 0, math.huge do
  local is_allowed = not redis.acl_check_cmd or redis.acl_check_cmd('SELECT', tostring(db))
  if is_allowed and not redis.pcall('SELECT', db).err then
    may_select = true
    if written.err then return written end
    if redis.call('GET', KEYS[1]) then return db end
  elseif db >= 15 then break end
end
return may_select and redis.error_reply('ERR the database was not found') or -1
`;

/** How often a connection in use is asked again, for a SELECT that has bypassed the client's method, as inside MULTI. */
const askEveryMs = 10_000;

/** A database's number, or `'configured'` if it can only be the one in the client's options. */
export type Database = number | 'configured';

/** Follows the database of one connection. */
export class SelectedDatabase {
  readonly #connection: RedisNode;
  readonly #keyHead: string;
  #current: Database | null = null;
  #askedAtMs = Number.NEGATIVE_INFINITY;
  #asking: Promise<void> | null = null;
  #hasClientInfo = true;

  /** The store must be allowed to write keys that begin with `keyHead`. */
  constructor(connection: RedisNode, keyHead: string) {
    this.#connection = connection;
    this.#keyHead = keyHead;
  }

  /** Rejects if Redis could not tell the database. */
  async find(): Promise<Database> {
    if (this.#current === null) await this.#asking;
    if (this.#current === null) throw new Error("The client's database is unknown");
    return this.#current;
  }

  /** Call this after the application has sent a SELECT. */
  forget(): void {
    this.#current = null;
    this.#askedAtMs = Number.NEGATIVE_INFINITY;
    this.#asking = null;
  }

  /** Call this before each command. Redis responds in order, so it names the database before the command has stored anything there. */
  askIfDue(): void {
    if (this.#current === 'configured' || performance.now() - this.#askedAtMs < askEveryMs) return;
    this.#askedAtMs = performance.now();
    const asking: Promise<void> = this.#ask().then(
      (database) => {
        if (asking === this.#asking) this.#current = database;
      },
      (error: unknown) => {
        if (!isReply(error)) this.#askedAtMs = Number.NEGATIVE_INFINITY;
      },
    );
    this.#asking = asking;
  }

  async #ask(): Promise<Database> {
    if (this.#hasClientInfo) {
      const info = await this.#connection.call('client', 'info').catch((error: unknown) => {
        if (!isReply(error)) throw error;
      });
      const found = /\bdb=(\d+)/.exec(String(info));
      if (found !== null) return Number(found[1]);
      this.#hasClientInfo = false;
    }
    const database = Number(await this.#connection.call('eval', findDatabase, 1, this.#keyHead + newClaimId()));
    return database < 0 ? 'configured' : database;
  }
}
