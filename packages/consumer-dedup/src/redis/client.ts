import { withoutCommand } from './client-errors.ts';
import { missingPermission, unsupportedCommand } from './permissions.ts';
import type { Script } from './script.ts';

export type RedisArgument = string | number | Buffer;

/** A connection to one Redis server: a standalone server, or one node of a Cluster. */
export interface RedisNode {
  call(command: string, ...args: RedisArgument[]): Promise<unknown>;
}

/** The part of ioredis's `Redis` (with or without Sentinel) and `Cluster` that is used. */
export interface RedisClient extends RedisNode {
  callBuffer(command: string, ...args: RedisArgument[]): Promise<unknown>;
  readonly isCluster: boolean;
  readonly options?: {
    readonly enableAutoPipelining?: boolean | undefined;
    readonly keyPrefix?: string | undefined;
  };
  /** Returns the master nodes. Only a `Cluster` has this method. */
  nodes?(role: 'master'): readonly RedisNode[];
}

/**
 * Returns the prefix of the Redis names of a namespace's keys. A namespace contains no NUL, so different pairs of namespace and key never
 * get the same name.
 */
export function keyHead(prefix: string, namespace: string): string {
  return `${prefix}${namespace}\0`;
}

/**
 * Returns the prefix of the Redis names that are not deduplication keys: shared leases, announcements and search results. A namespace is
 * never empty, so no deduplication key has this prefix.
 */
export function leaseHead(prefix: string): string {
  return `${prefix}\0`;
}

export function primariesOf(client: RedisClient): readonly RedisNode[] {
  return client.nodes?.('master') ?? [client];
}

/** Early versions of ioredis 4 lack `isCluster`. */
export function isCluster(client: RedisClient): boolean {
  return client.isCluster ?? 'slots' in client;
}

/**
 * Returns a view of the same connection that does not apply ioredis's `keyPrefix`. The store adds that prefix itself, because whether
 * ioredis applies it to a script's keys, and to names that are not text, depends on the ioredis version.
 */
export function withoutKeyPrefix(client: RedisClient): RedisClient {
  if (!client.options?.keyPrefix && isCluster(client) === Boolean(client.isCluster)) return client;
  const options = { ...client.options, keyPrefix: '' };
  const { callBuffer } = client;
  const view = new Proxy(client, {
    get(target, name): unknown {
      if (name === 'options') return options;
      const member: unknown = Reflect.get(target, name);
      return typeof member === 'function' ? member.bind(target) : member;
    },
  });
  return {
    isCluster: isCluster(client),
    call: (...command) => client.call(...command),
    callBuffer: (...command) => callBuffer.apply(view, command),
    nodes: (role) => client.nodes?.(role) ?? [client],
  };
}

/** Runs a script by its hash, and sends its source if the server does not have it cached. */
export async function runScript(
  client: RedisClient,
  { source, sha }: Script,
  names: readonly RedisArgument[],
  args: readonly RedisArgument[],
): Promise<unknown> {
  try {
    // The command name must be in lower case. Otherwise ioredis before 5.9 does not recognise the keys, and cannot choose the Cluster node.
    return await client.callBuffer('evalsha', sha, names.length, ...names, ...args);
  } catch (error) {
    if (!(error instanceof Error) || !error.message.startsWith('NOSCRIPT')) throw scriptError(error, source);
    return client.callBuffer('eval', source, names.length, ...names, ...args).catch((again: unknown) => {
      throw scriptError(again, source);
    });
  }
}

function scriptError(error: unknown, source: string): unknown {
  const missing = missingPermission(error, source) ?? unsupportedCommand(error, source);
  return missing === null ? withoutCommand(error) : Object.assign(new Error(missing), { name: 'ReplyError' });
}
