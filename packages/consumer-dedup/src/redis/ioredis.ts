import { fieldOf } from '@sendonce/foundation';
import { isCluster, type RedisClient, withoutKeyPrefix } from './client.ts';
import type { Connection, Spare } from './connection.ts';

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
  return !isCluster(client) && ['duplicate', 'on', 'off'].every((name) => typeof fieldOf(client, name) === 'function');
}

export function ioredisConnection(client: Ioredis): Connection {
  return {
    commands: withoutKeyPrefix(client),
    isConnected: () => client.status === 'ready' || client.status === 'connect',
    openSpare: (onClose) => openSpare(client, onClose),
    remedyFor(fault) {
      if (fault === 'read-only') return "set ioredis's reconnectOnError";
      return fieldOf(client.options, 'socketTimeout') === undefined ? "set ioredis's socketTimeout" : null;
    },
  };
}

function openSpare(client: Ioredis, onClose: () => void): Spare {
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
    onClose();
  };
  client.on('close', close);
  spare.on('end', close);
  // Every error also rejects the spare's commands.
  spare.on('error', () => {});
  return { commands: withoutKeyPrefix(spare), close: () => spare.disconnect() };
}
