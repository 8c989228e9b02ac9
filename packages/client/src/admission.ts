/**
 * Starts a client as its `surroundings` demand. A test bed owns the clients that use its Kafka, its databases or its options, and starts
 * those itself, with its own {@link Watcher}. Any other client must pass the checks of its surroundings, of which production has none.
 */
import { surroundings } from '@sendonce/foundation';
import { PgDatabase } from '@sendonce/postgres';
import type { Client } from './client.ts';
import { isPool } from './database/postgres.ts';
import { devWatcher } from './dev-watcher.ts';
import type { IdleParts } from './idle.ts';
import type { Settings } from './settings/options.ts';
import type { Watcher } from './watcher.ts';

export interface WatchedClient extends Client {
  idleParts(): IdleParts;
  /** Whether the caller is one of this client's handlers or transactions, and that is still running. */
  isInScope(): boolean;
}

/** An owner may pass other `settings` than it was given. */
type Start = (watcher: Watcher | null, settings?: Settings) => Promise<WatchedClient>;

/** Starts a client for its owner, or refuses it. */
export type Admit = (settings: Settings, start: Start) => Promise<Client>;

export async function admit(options: object, settings: Settings, start: Start): Promise<Client> {
  const { kafka, postgres } = settings;
  const pool = postgres !== undefined && isPool(postgres) ? postgres : null;
  const bootstrap = kafka?.bootstrap;
  const owner = surroundings.ownerOf([options, kafka, postgres], bootstrap) as Admit | null;
  if (owner !== null) {
    return owner(settings, (...args) => {
      // The owner decides which databases its clients may use.
      if (pool !== null) PgDatabase.of(pool).skipIdentityCheck();
      return start(...args);
    });
  }
  if (postgres !== undefined) surroundings.checkDatabase(postgres);
  // Creating a transport refuses a forbidden broker, which must happen before a database is migrated.
  if (bootstrap !== undefined && surroundings.brokerCheck() !== null) await kafka!.transport().close();
  const watcher = surroundings.tuning().warnsOfMistakes ? devWatcher(settings) : null;
  // Without Kafka, another process relays the outbox.
  const mayReachRealServers = kafka === null ? pool !== null : bootstrap !== undefined;
  if (!mayReachRealServers) return start(watcher);
  // The client's transports alone would not show that it is open, since it has none between two attempts to reach Kafka.
  const endCount = surroundings.countOpen();
  try {
    return Object.assign(await start(watcher), { onClosed: endCount });
  } catch (error) {
    endCount();
    throw error;
  }
}
