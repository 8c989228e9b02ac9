import { messageOf } from '@sendonce/foundation';
import type { RedisCall, RedisConnection, RedisServer } from './redis-drivers.ts';

const redirection = /^(MOVED|ASK) \d+ (.*):(\d+)$/;
/** A slot that moves takes one of each. */
const maxRedirections = 4;

/**
 * Returns a connection that follows a Redis Cluster's redirections, so that the address of one node is enough, with either library. It
 * keeps no map of the slots, so a key of another node costs a second round trip.
 */
export function connectToAnyNode(server: RedisServer): RedisConnection {
  const first = server.connect();
  const others = new Map<string, RedisConnection>();
  const nodeAt = (host: string, port: string): RedisConnection => {
    const name = `${host}:${port}`;
    if (!others.has(name)) others.set(name, server.at({ ...(host && { host }), port: Number(port) }).connect());
    return others.get(name)!;
  };
  let isClosed = false;
  const following =
    (method: 'call' | 'callBuffer'): RedisCall =>
    async (...command) => {
      let response = first[method](...command);
      for (let redirections = 0; ; redirections++) {
        try {
          return await response;
        } catch (error) {
          const [, kind, host = '', port = ''] = redirection.exec(messageOf(error)) ?? [];
          if (kind === undefined || redirections === maxRedirections || isClosed) throw error;
          const node = nodeAt(host, port);
          // ASKING applies to the connection's next command, so both are sent at once.
          const asked = kind === 'ASK' ? node.call('asking') : null;
          response = Promise.all([node[method](...command), asked]).then(([reply]) => reply);
        }
      }
    };
  return {
    call: following('call'),
    callBuffer: following('callBuffer'),
    [Symbol.dispose]() {
      isClosed = true;
      for (const connection of [first, ...others.values()]) connection[Symbol.dispose]();
    },
  };
}
