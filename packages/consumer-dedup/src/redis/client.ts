import { withoutCommand } from './client-errors.ts';
import type { Script } from './script.ts';

export type RedisArgument = string | number | Buffer;

/** One server. */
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
  /** A `Cluster` only. */
  nodes?(role: 'master'): readonly RedisNode[];
}

/**
 * The prefix of a namespace's keys. A namespace has no NUL, so no two pairs of namespace and key
 * share a name.
 */
export function keyHead(prefix: string, namespace: string): string {
  return `${prefix}${namespace}\0`;
}

/** The prefix of all other names. A namespace is never empty, so no key has it. */
export function leaseHead(prefix: string): string {
  return `${prefix}\0`;
}

/**
 * The same connection without its `keyPrefix`, which the store puts in front itself: whether ioredis applies it to a script's
 * keys, and to names that are not text, depends on its version.
 */
export function withoutKeyPrefix(client: RedisClient): RedisClient {
  if (!client.options?.keyPrefix) return client;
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
    isCluster: client.isCluster,
    call: (...command) => client.call(...command),
    callBuffer: (...command) => callBuffer.apply(view, command),
    nodes: (role) => client.nodes?.(role) ?? [client],
  };
}

/** Whether earlier releases, which sent `EVALSHA` in capitals, got no `keyPrefix` from this client: ioredis before 5.9. */
export async function ignoredKeyPrefix(client: RedisClient): Promise<boolean> {
  return (await client.call('EVAL', 'return KEYS[1]', 1, 'probe')) === 'probe';
}

/** Runs a script by its hash, and sends its source if the server does not have it cached. */
export async function runScript(
  client: RedisClient,
  { source, sha }: Script,
  names: readonly RedisArgument[],
  args: readonly RedisArgument[],
): Promise<unknown> {
  try {
    // In lower case: ioredis before 5.9 finds the keys, and so a Cluster's node, of no other spelling.
    return await client.callBuffer('evalsha', sha, names.length, ...names, ...args);
  } catch (error) {
    if (!(error instanceof Error) || !error.message.startsWith('NOSCRIPT')) throw withoutCommand(error);
    return client.callBuffer('eval', source, names.length, ...names, ...args).catch((again: unknown) => {
      throw withoutCommand(again);
    });
  }
}
