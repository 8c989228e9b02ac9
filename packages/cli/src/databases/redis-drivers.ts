import { type NodeRedis, openNodeRedisCopy } from '@sendonce/consumer-dedup/internal';
import { platformRuntime, within } from '@sendonce/foundation';
import type { Redis } from 'ioredis';

export type RedisCall = (command: string, ...args: string[]) => Promise<unknown>;
type Address = { readonly host?: string; readonly port?: number };

/** A Redis server, with the settings to reach it by either library. */
export interface RedisServer {
  readonly name: string;
  /** Returns another node of the server's cluster. */
  at(address: Address): RedisServer;
  /** Connects, runs `read`, and disconnects. */
  use<T>(read: (call: RedisCall) => Promise<T>): Promise<T>;
}

/** Uses only the settings of `template`, and never its connection. */
export function ioredisServer(template: Redis, timeoutMs: number, address: Address = {}): RedisServer {
  const client = template.duplicate({
    ...address,
    lazyConnect: true,
    enableReadyCheck: false,
    retryStrategy: null,
    sentinelRetryStrategy: () => null,
    connectTimeout: timeoutMs,
    commandTimeout: timeoutMs,
  });
  return {
    name: `${client.options.host}:${client.options.port}`,
    at: (other) => ioredisServer(template, timeoutMs, other),
    async use(read) {
      // Commands reject with "Connection is closed", and only the event has the cause.
      let cause: unknown;
      client.on('error', (error) => {
        cause ??= error;
      });
      try {
        await client.connect();
        return await read((...command) => inTime(timeoutMs, client.call(...command)));
      } catch (error) {
        throw cause ?? error;
      } finally {
        client.disconnect();
      }
    },
  };
}

/** Uses only the settings of `template`, and never its connection. */
export function nodeRedisServer(template: NodeRedis, timeoutMs: number, address: Address = {}): RedisServer {
  const { host = 'localhost', port = 6379, path } = { ...template.options?.socket, ...address };
  return {
    name: path ?? `${host}:${port}`,
    at: (other) => nodeRedisServer(template, timeoutMs, other),
    use(read) {
      const { commands, close } = openNodeRedisCopy(template, { socket: { ...address, connectTimeout: timeoutMs } });
      return read((...command) => inTime(timeoutMs, commands.call(...command))).finally(close);
    },
  };
}

/** Neither node-redis nor an early ioredis 4 limits the wait for a response. */
async function inTime<T>(timeoutMs: number, response: Promise<T>): Promise<T> {
  if (await within(timeoutMs, response, platformRuntime)) return response;
  throw new Error('Command timed out');
}
