import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export interface LossyRedis extends AsyncDisposable {
  readonly port: number;
  /** How many connections were cut. */
  readonly cuts: number;
  /** Cuts the connection at the `nth` script call from now: before Redis gets it, or instead of delivering its response. */
  cutAt(nth: number, lost: 'request' | 'response'): void;
}

/** A proxy to a Redis on loopback. */
export async function startLossyRedis(redisPort: number): Promise<LossyRedis> {
  const sockets = new Set<Socket>();
  let [cuts, callsLeft, lost] = [0, 0, 'response'];
  const server = createServer({ noDelay: true }, (client) => {
    const redis = connect({ port: redisPort, host: '127.0.0.1', noDelay: true });
    let losesResponse = false;
    const cut = (): void => {
      cuts++;
      client.destroy();
    };
    client.on('data', (bytes: Buffer) => {
      const isChosen = bytes.includes('evalsha') && --callsLeft === 0;
      losesResponse ||= isChosen;
      if (isChosen && lost === 'request') cut();
      else redis.write(bytes);
    });
    redis.on('data', (bytes) => (losesResponse ? cut() : client.write(bytes))).on('error', () => {});
    client.on('error', () => {}).on('close', () => redis.destroy());
    sockets.add(client);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    get cuts() {
      return cuts;
    },
    cutAt(nth, what) {
      [callsLeft, lost] = [nth, what];
    },
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
