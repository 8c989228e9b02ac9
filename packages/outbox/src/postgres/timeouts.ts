import { sqlState } from '@sendonce/postgres';

/** The kinds of statement that a relay repeats. Statements of one kind take about equally long, so they share a timeout. */
export type StatementKind = 'lease' | 'committers' | 'read' | 'scan' | 'write' | 'stats' | 'ids' | 'home' | 'prune';

export const maxTimeoutMs = 60_000;
const minTimeoutMs = 4_000;
/** How much longer than the server's timeout the client waits for a response. */
export const responseMarginMs = 1_000;
const queryCanceled = '57014';

/**
 * Chooses the timeouts of a relay's statements. A server that vanishes does not reset its connections, so only a timeout makes the relay
 * reconnect to its replacement. Timeouts therefore start short. They grow for a kind of statement that proves slow while the server is
 * known to be responding. If every response is too slow, a connection that opens late is the only sign of that.
 */
export class Timeouts {
  readonly #kinds = new Map<StatementKind, { timeoutMs: number; responses: number }>();
  readonly #database: { readonly lateConnections?: number };
  #results = 0;

  constructor(database: { readonly lateConnections?: number } = {}) {
    this.#database = database;
  }

  get #responses(): number {
    return this.#results + (this.#database.lateConnections ?? 0);
  }

  async run<T>(kind: StatementKind, query: (timeoutMs: number) => Promise<T>): Promise<T> {
    const state = this.#kinds.get(kind) ?? { timeoutMs: minTimeoutMs, responses: this.#responses };
    this.#kinds.set(kind, state);
    const { timeoutMs } = state;
    const startedAtMs = performance.now();
    let nextMs = timeoutMs;
    try {
      const result = await query(timeoutMs);
      this.#results++;
      nextMs = Math.max(minTimeoutMs, timeoutMs * 0.9, (performance.now() - startedAtMs) * 4);
      return result;
    } catch (error) {
      const isServerUp = sqlState(error) === queryCanceled || this.#responses > state.responses;
      if (isServerUp && performance.now() - startedAtMs >= timeoutMs) nextMs = timeoutMs * 2;
      throw error;
    } finally {
      state.timeoutMs = Math.min(maxTimeoutMs, Math.round(nextMs));
      state.responses = this.#responses;
    }
  }
}
