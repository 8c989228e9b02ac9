import type { RedisClient } from './client.ts';

/** How a connection to a former primary fails. */
export type Fault = 'read-only' | 'silent';

/** What `FailoverClient` needs of the application's client, whichever library it is from. */
export interface Connection {
  /** Its `callBuffer` adds no `keyPrefix`, and an error that Redis has sent has the name `ReplyError`. */
  readonly commands: RedisClient;
  /** Whether the client has a connection that it takes for open. Otherwise it is closed, or reconnects by itself. */
  isConnected(): boolean;
  /**
   * Opens a connection with the client's settings, and calls `onClose` when it has closed. It never reconnects, and it closes when the
   * client's connection does, so the application has nothing more to close.
   */
  openSpare(onClose: () => void): Spare;
  /** Returns what the user must do so that the client leaves a former primary, or `null` if it does so by itself. */
  remedyFor(fault: Fault): string | null;
}

/** A connection of the store's own. */
export interface Spare {
  readonly commands: RedisClient;
  close(): void;
}
