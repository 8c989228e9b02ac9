import { errorMonitor } from 'node:events';
import { fieldOf, messageOf } from '@sendonce/foundation';
import type { RedisArgument, RedisClient } from './client.ts';
import type { Connection, Spare } from './connection.ts';
import { SelectedDatabase } from './selected-database.ts';

// The store speaks to node-redis through `sendCommand`, which every version since 4.0 has, and which bypasses `keyPrefix` and the
// client-side cache. Unlike ioredis, node-redis rejects the commands of a broken connection. The store then releases what a failed claim
// may have taken, and the deduplicator repeats a failed mark, so nothing is sent again here.

interface Sender {
  sendCommand(command: readonly (string | Buffer)[], options: object): Promise<unknown>;
}

/** The part of a node-redis client that is used. */
export interface NodeRedis extends Sender {
  readonly isOpen: boolean;
  /** Versions before 4.1.1 lack this property. */
  readonly isReady?: boolean;
  readonly options?: {
    readonly legacyMode?: boolean;
    readonly database?: number;
    readonly socket?: { readonly host?: string; readonly port?: number; readonly path?: string };
  };
  /** With `legacyMode`, the methods that return promises. */
  readonly v4?: Sender;
  duplicate(overrides: object): NodeRedis;
  connect(): Promise<unknown>;
  disconnect(): Promise<unknown>;
  on(event: string | symbol, listener: (error: unknown) => void): unknown;
  off(event: string | symbol, listener: () => void): unknown;
}

/** Whether this is the result of node-redis's `createClient`. Its Cluster, Sentinel and pool lack `select`, and version 3 `isOpen`. */
export function isNodeRedis(client: unknown): client is NodeRedis {
  const hasMethods = ['sendCommand', 'select'].every((name) => typeof fieldOf(client, name) === 'function');
  return hasMethods && typeof fieldOf(client, 'isOpen') === 'boolean';
}

export function isNodeRedisReady(client: NodeRedis): boolean {
  return client.isReady ?? client.isOpen;
}

/** The store must be allowed to write keys that begin with `keyHead`. */
export function nodeRedisConnection(client: NodeRedis, keyHead: string): Connection {
  const database = databases.get(client) ?? followDatabase(client, keyHead);
  return {
    commands: commandsOf((command, replies) => {
      if (!client.isOpen) return Promise.reject(new Error('The node-redis client is closed. Call its connect()'));
      database.askIfDue();
      return send(client, command, replies);
    }),
    isConnected: () => isNodeRedisReady(client),
    openSpare: (onClose) => openSpare(client, database, onClose),
    remedyFor: () => 'reconnect the client',
  };
}

/** A client's stores share its entry, so that its methods are wrapped only once. */
const databases = new WeakMap<NodeRedis, SelectedDatabase>();

/** node-redis has no event for `select()`, so the method is wrapped. */
function followDatabase(client: NodeRedis, keyHead: string): SelectedDatabase {
  const commands = commandsOf((command, replies) => send(client, command, replies));
  const database = new SelectedDatabase(commands, keyHead);
  databases.set(client, database);
  for (const name of ['select', 'SELECT']) {
    const select = fieldOf(client, name);
    if (typeof select !== 'function') continue;
    Reflect.set(client, name, function (this: unknown, ...args: unknown[]): unknown {
      database.forget();
      return select.apply(this, args);
    });
  }
  return database;
}

function openSpare(client: NodeRedis, database: SelectedDatabase, onClose: () => void): Spare {
  // A client that does not reconnect emits only an error. Unlike a listener, the monitor leaves that error for the application to handle.
  const events = ['end', 'reconnecting', errorMonitor];
  const follow = (): void => {
    if (client.isReady !== true) spare.close();
  };
  const spare = openNodeRedisCopy(client, {
    database,
    onClose() {
      for (const event of events) client.off(event, follow);
      onClose();
    },
  });
  for (const event of events) client.on(event, follow);
  return spare;
}

export interface CopyOptions {
  readonly socket?: object;
  readonly database?: SelectedDatabase;
  readonly onClose?: () => void;
}

/** Opens a connection with the client's settings that never reconnects. Its commands wait until it is open. */
export function openNodeRedisCopy(client: NodeRedis, { socket, database, onClose }: CopyOptions): Spare {
  // `disconnect()` leaves a socket open that is still connecting, but the signal destroys it.
  const closing = new AbortController();
  const reconnectStrategy = (): Error => new Error('The connection is closed');
  const copy = client.duplicate({
    // The client has already parsed its URL into its other options, which the URL would override.
    url: undefined,
    legacyMode: false,
    clientSideCache: undefined,
    socket: { ...client.options?.socket, ...socket, signal: closing.signal, reconnectStrategy },
  });
  const disconnect = async (): Promise<unknown> => copy.disconnect();
  const close = (cause?: unknown): void => {
    if (closing.signal.aborted) return;
    disconnect().catch(() => {});
    closing.abort(cause);
    onClose?.();
  };
  // Early versions start one more connection after this event, whatever the strategy says. Closing a moment later ends that one too.
  copy.on('error', (error) => queueMicrotask(() => close(error)));
  const select = async (): Promise<void> => {
    const selected = await database?.find();
    // A user that stays in database 0 may lack the permission to SELECT.
    if (typeof selected === 'number' && selected !== (client.options?.database ?? 0))
      await send(copy, ['SELECT', selected], asText);
  };
  const opened = copy
    .connect()
    .then(select, (error: unknown) => Promise.reject(fieldOf(error, 'socketError') ?? closing.signal.reason ?? error));
  opened.catch(close);
  return { commands: commandsOf((command, replies) => opened.then(() => send(copy, command, replies))), close };
}

/** The empty mapping overrides one that the application has set for all commands. */
const asText = { typeMapping: {} };
/** Version 4 reads `returnBuffers`. Later ones read `typeMapping`, where the code of `$` stands for RESP's bulk strings. */
const asBuffers = { returnBuffers: true, typeMapping: { ['$'.charCodeAt(0)]: Buffer } };

function commandsOf(request: (command: readonly RedisArgument[], replies: object) => Promise<unknown>): RedisClient {
  return {
    isCluster: false,
    call: (...command) => request(command, asText),
    callBuffer: (...command) => request(command, asBuffers),
  };
}

async function send(client: NodeRedis, command: readonly RedisArgument[], replies: object): Promise<unknown> {
  const words = command.map((word) => (typeof word === 'number' ? String(word) : word));
  try {
    return await (client.options?.legacyMode && client.v4 ? client.v4 : client).sendCommand(words, replies);
  } catch (error) {
    if (isReply(error)) throw Object.assign(new Error(messageOf(error)), { name: 'ReplyError' });
    // A `TimeoutError` has neither a name nor a message.
    throw error instanceof Error && error.message === '' ? new Error(error.constructor.name) : error;
  }
}

/** An error from Redis begins with its code in capitals. Its class is no help, since versions and minifiers name it differently. */
function isReply(error: unknown): boolean {
  return /^[A-Z]+ /.test(messageOf(error));
}
