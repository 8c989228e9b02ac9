import { type NodeRedis, openNodeRedisCopy } from '@sendonce/consumer-dedup/internal';
import type { RedisArgument } from '@sendonce/consumer-dedup/redis';
import { platformRuntime, within } from '@sendonce/foundation';
import type { Redis } from 'ioredis';

export type RedisCall = (command: string, ...args: RedisArgument[]) => Promise<unknown>;
type Address = { readonly host?: string; readonly port?: number };

/** Its commands wait until it is open. It never reconnects, and adds no `keyPrefix`. */
export interface RedisConnection extends Disposable {
  readonly call: RedisCall;
  readonly callBuffer: RedisCall;
}

/** A Redis server, with the settings to reach it by either library. */
export interface RedisServer {
  readonly name: string;
  /** Returns another node of the server's cluster. */
  at(address: Address): RedisServer;
  connect(): RedisConnection;
}

/** Uses only the settings of `template`, and never its connection. */
export function ioredisServer(template: Redis, timeoutMs: number, address: Address = {}): RedisServer {
  const { host, port } = { ...template.options, ...address };
  return {
    name: `${host}:${port}`,
    at: (other) => ioredisServer(template, timeoutMs, other),
    connect() {
      const client = template.duplicate({
        ...address,
        keyPrefix: '',
        lazyConnect: true,
        enableReadyCheck: false,
        enableAutoPipelining: false,
        retryStrategy: null,
        sentinelRetryStrategy: () => null,
        connectTimeout: timeoutMs,
        commandTimeout: timeoutMs,
      });
      // Commands reject with "Connection is closed", and only the event has the cause.
      let cause: unknown;
      client.on('error', (error) => {
        cause ??= error;
      });
      const opened = client.connect();
      opened.catch(() => {});
      const send = (request: () => Promise<unknown>): Promise<unknown> =>
        inTime(timeoutMs, opened.then(request)).catch((error: unknown) => Promise.reject(cause ?? error));
      return {
        call: (...command) => send(() => client.call(...command)),
        callBuffer: (...command) => send(() => client.callBuffer(...command)),
        [Symbol.dispose]: () => client.disconnect(),
      };
    },
  };
}

/** Uses only the settings of `template`, and never its connection. */
export function nodeRedisServer(template: NodeRedis, timeoutMs: number, address: Address = {}): RedisServer {
  const { host = 'localhost', port = 6379, path } = { ...template.options?.socket, ...address };
  return {
    name: path ?? `${host}:${port}`,
    at: (other) => nodeRedisServer(template, timeoutMs, other),
    connect() {
      const { commands, close } = openNodeRedisCopy(template, { socket: { ...address, connectTimeout: timeoutMs } });
      return {
        call: (...command) => inTime(timeoutMs, commands.call(...command)),
        callBuffer: (...command) => inTime(timeoutMs, commands.callBuffer(...command)),
        [Symbol.dispose]: () => close(),
      };
    },
  };
}

/** Neither node-redis nor an early ioredis 4 limits the wait for a response. */
export async function inTime<T>(timeoutMs: number, response: Promise<T>): Promise<T> {
  if (await within(timeoutMs, response, platformRuntime)) return response;
  throw new Error('Command timed out');
}
