import { fieldOf } from '@sendonce/kafka-protocol/common';
import type { RedisClient } from './client.ts';

/** The part of ioredis's `Redis` with which the store opens a connection of its own. */
export interface Ioredis extends RedisClient {
  readonly status: string;
  duplicate(override: object): Ioredis;
  disconnect(): void;
  on(event: 'error' | 'close' | 'end', listener: () => void): unknown;
  off(event: 'close', listener: () => void): unknown;
}

/** Whether this is a standalone or Sentinel client of ioredis, and not a Cluster or a wrapper. */
export function canDuplicate(client: RedisClient): client is Ioredis {
  return !client.isCluster && ['duplicate', 'on', 'off'].every((name) => typeof fieldOf(client, name) === 'function');
}

/** Whether the client has a connection that it takes for open. Otherwise it is closed, or reconnects by itself. */
export function isConnected({ status }: Ioredis): boolean {
  return status === 'ready' || status === 'connect';
}

/**
 * Opens a connection with the settings of the application's client, and calls `onClose` when it has closed. It never reconnects, and it
 * closes when the client's connection does, so the application has nothing more to close.
 */
export function openSpare(client: Ioredis, onClose: (spare: Ioredis) => void): Ioredis {
  // The application may have chosen its database with SELECT, which only `condition` shows.
  const db = fieldOf(fieldOf(client, 'condition'), 'select');
  const spare = client.duplicate({
    ...(db !== undefined && { db }),
    lazyConnect: false,
    enableOfflineQueue: true,
    enableReadyCheck: false,
    retryStrategy: null,
    sentinelRetryStrategy: null,
    reconnectOnError: null,
    disconnectTimeout: 0,
  });
  const close = (): void => {
    client.off('close', close);
    spare.disconnect();
    onClose(spare);
  };
  client.on('close', close);
  spare.on('end', close);
  // Every error also rejects the spare's commands.
  spare.on('error', () => {});
  return spare;
}
