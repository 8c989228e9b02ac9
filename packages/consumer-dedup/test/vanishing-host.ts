import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/** What a consumer's host is to the services it talks to: where its connections come from. */
export interface VanishingHost extends AsyncDisposable {
  /** One on loopback for each of the ports it was given; leads there. */
  readonly ports: readonly number[];
  /** From now on nothing passes, either way, and nothing is closed: nobody notices that the host is gone. */
  vanish(): void;
}

export async function startVanishingHost(servicePorts: readonly number[]): Promise<VanishingHost> {
  const sockets = new Set<Socket>();
  let isThere = true;
  const lead = (from: Socket, to: Socket): void => {
    sockets.add(from);
    from.on('error', () => {});
    from.on('data', (data) => isThere && to.write(data));
    from.on('close', () => {
      sockets.delete(from);
      if (isThere) to.destroy();
    });
  };
  const servers = await Promise.all(
    servicePorts.map(async (port) => {
      const server = createServer({ noDelay: true }, (client) => {
        const service = connect({ port, host: '127.0.0.1', noDelay: true });
        lead(client, service);
        lead(service, client);
      });
      await once(server.listen(0, '127.0.0.1'), 'listening');
      return server;
    }),
  );
  return {
    ports: servers.map((server) => (server.address() as AddressInfo).port),
    vanish() {
      isThere = false;
    },
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
    },
  };
}
