import { messageOf, RunningItems } from '@sendonce/foundation';
import { StoreUnavailableError, setTimeoutAfterIo, withTimeout } from '@sendonce/postgres';
import type { RedisArgument, RedisClient } from './client.ts';
import { isReply } from './client-errors.ts';
import type { Connection, Fault, Spare } from './connection.ts';

// In a failover, a managed Redis moves its address to the promoted replica. A client reconnects only when its connection closes, so by
// default it stays with the former primary, which either rejects every write with READONLY, or has vanished and never responds.
//
// Reconnecting the application's client would interrupt its own commands and subscriptions. So after READONLY, or after a silence, the
// store opens a "spare" connection and tries a write there. If that succeeds, the store sends its unanswered commands again on the spare,
// and stays there until either connection closes. Repeating a command is safe: ioredis does so too after a lost response.
//
// Silence alone decides nothing. The commands keep waiting while the spare opens, which takes more round trips than they need. A Redis that
// is merely slow therefore responds on the old connection first, and the spare is closed unused.

export interface FailoverOptions {
  /** The name of a key that the store may write and that never exists, including the client's `keyPrefix`. */
  readonly probeKey: string;
  readonly warn: (message: string) => void;
  /** How long a connection may be silent before a spare is tried. The first spare gets twice as long to open. */
  readonly silenceMs?: number;
}

/** A spare that ran out of time gives the next one twice as long, up to this limit. */
const longestOpeningMs = 120_000;
/** The least time between two spares after READONLY, since every rejected command asks for one. */
const pauseMs = 1_000;

/** Before Redis 7, a script's error has the code in the middle of its text. */
const isReadOnly = (error: unknown): boolean => isReply(error) && /\bREADONLY\b/.test(messageOf(error));

/** Sends the store's commands to the primary, also after a failover. Like `withoutKeyPrefix`, its `callBuffer` adds no `keyPrefix`. */
export class FailoverClient implements RedisClient {
  readonly isCluster = false;
  /** How often the commands have moved to another connection. */
  switches = 0;
  readonly #client: Connection;
  readonly #options: FailoverOptions;
  readonly #silenceMs: number;
  /** For each unanswered command, the function that sends it again. */
  readonly #unanswered = new RunningItems<() => void>();
  #current: RedisClient;
  #spare: Spare | null = null;
  #opening: Promise<void> | null = null;
  #openingMs: number;
  #openedAtMs = Number.NEGATIVE_INFINITY;
  #sent = 0;
  /** Since when the current connection owes a response, or `null` if it owes none. */
  #silentSinceMs: number | null = null;
  #isWatching = false;
  #wasReadOnly = false;

  constructor(client: Connection, options: FailoverOptions) {
    this.#client = client;
    this.#options = options;
    this.#silenceMs = options.silenceMs ?? 3_000;
    this.#openingMs = 2 * this.#silenceMs;
    this.#current = client.commands;
  }

  call(...command: [string, ...RedisArgument[]]): Promise<unknown> {
    return this.#request('call', command);
  }

  callBuffer(...command: [string, ...RedisArgument[]]): Promise<unknown> {
    return this.#request('callBuffer', command);
  }

  /** Resolves if Redis responds. A replica responds to PING too, so after READONLY it must accept a write. */
  async ping(): Promise<void> {
    if (!this.#wasReadOnly) return void (await this.call('PING'));
    await this.#tryWrite(this);
    this.#wasReadOnly = false;
  }

  /** Sends a write that changes nothing. Unlike INFO, it also shows the role of a server behind a proxy. */
  #tryWrite(client: RedisClient): Promise<unknown> {
    return client.callBuffer('set', this.#options.probeKey, '', 'XX');
  }

  #request(method: 'call' | 'callBuffer', command: [string, ...RedisArgument[]]): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const send = (): void => {
        const connection = this.#current;
        const number = this.#noteRequest();
        // After a switch, the old connection's response is ignored, since it may come from the former primary.
        const onReply = (reply: unknown): void => {
          if (connection !== this.#current) return;
          this.#noteResponse(number);
          forget();
          resolve(reply);
        };
        const onError = async (error: unknown): Promise<void> => {
          if (connection !== this.#current) return;
          // Another error, such as ioredis's `commandTimeout`, does not end the silence.
          if (isReply(error)) this.#noteResponse(number);
          if (isReadOnly(error)) await this.#recover('read-only');
          if (connection !== this.#current) return;
          this.#wasReadOnly ||= isReadOnly(error);
          forget();
          reject(isReadOnly(error) ? replicaError(this.#client) : error);
        };
        connection[method](...command).then(onReply, onError);
      };
      const forget = this.#unanswered.add(send);
      send();
    });
  }

  #noteRequest(): number {
    this.#silentSinceMs ??= performance.now();
    if (!this.#isWatching) this.#watch(this.#silenceMs);
    return ++this.#sent;
  }

  /** Redis responds in order, so the connection owes nothing after the response to the last request. */
  #noteResponse(number: number): void {
    this.#silentSinceMs = number === this.#sent ? null : performance.now();
  }

  #watch(delayMs: number): void {
    this.#isWatching = true;
    setTimeoutAfterIo(delayMs, () => {
      this.#isWatching = false;
      if (this.#silentSinceMs === null) return;
      // The silence of a client that is reconnecting says nothing about its next connection.
      if (!this.#client.isConnected()) {
        this.#silentSinceMs = null;
        return;
      }
      const leftMs = this.#silentSinceMs + this.#silenceMs - performance.now();
      if (leftMs <= 0) void this.#recover('silent');
      this.#watch(leftMs > 0 ? leftMs : this.#silenceMs);
    }).unref();
  }

  /** Tries one spare, which concurrent callers share. Never rejects. */
  async #recover(fault: Fault): Promise<void> {
    const isDue = fault === 'silent' || performance.now() - this.#openedAtMs >= pauseMs;
    if (this.#opening === null && isDue && this.#client.isConnected())
      this.#opening = this.#trySpare(fault)
        .catch(() => {})
        .finally(() => {
          this.#opening = null;
          this.#openedAtMs = performance.now();
        });
    await this.#opening;
  }

  async #trySpare(fault: Fault): Promise<void> {
    const [connection, silentSinceMs] = [this.#current, this.#silentSinceMs];
    const spare = this.#client.openSpare(() => {
      if (spare === this.#spare) this.#switchTo(null);
    });
    // The response to a command that ioredis has given up on goes unnoticed, so a working connection gets a new one to respond to.
    if (fault === 'silent') this.call('PING').catch(() => {});
    // The PING makes the spare lose the race when a paused server responds on both connections at once.
    const opened = this.#tryWrite(spare.commands).then(() => spare.commands.call('PING'));
    const result = await withTimeout(opened, this.#openingMs, 'a spare').then(
      () => 'writable',
      (error: unknown) => (error instanceof StoreUnavailableError ? 'late' : 'refused'),
    );
    const isNeeded = connection === this.#current && (fault === 'read-only' || this.#silentSinceMs === silentSinceMs);
    this.#openingMs =
      isNeeded && result === 'late' ? Math.min(2 * this.#openingMs, longestOpeningMs) : 2 * this.#silenceMs;
    if (!isNeeded || result !== 'writable') return spare.close();
    const wasOnClient = this.#spare === null;
    this.#switchTo(spare);
    const remedy = this.#client.remedyFor(fault);
    if (wasOnClient && remedy !== null) this.#options.warn(warningOf(fault, remedy));
  }

  /** Continues on `spare`, or with `null` on the application's client. */
  #switchTo(spare: Spare | null): void {
    const previous = this.#spare;
    this.switches++;
    this.#spare = spare;
    this.#current = (spare ?? this.#client).commands;
    this.#silentSinceMs = null;
    previous?.close();
    for (const send of [...this.#unanswered]) send();
  }
}

function warningOf(fault: Fault, remedy: string): string {
  const continues = 'Deduplication continues on the new connection, but your own commands on that client do not.';
  return fault === 'read-only'
    ? `The Redis client is connected to a replica, as after a failover, while a new connection reaches the primary. ${continues} To move them, ${remedy}, as docs/reference/redis.md shows.`
    : `The Redis client's connection does not respond, while a new one does. ${continues} If the cause is a failover, ${remedy}, as docs/reference/redis.md shows. Give blocking commands a client of their own.`;
}

function replicaError(client: Connection): Error {
  const message = `READONLY: Redis is a replica, and a new connection reached no primary. Unless a failover is under way, use the primary's address, and ${client.remedyFor('read-only')}`;
  return Object.assign(new Error(message), { name: 'ReplyError' });
}
