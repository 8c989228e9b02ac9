import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

const responseMs = 5;

/** Starts the HTTP service that handlers call. It responds after 5 ms. */
export async function startProvider(): Promise<{ readonly url: string } & Disposable> {
  // A subject's connections must stay open while the others take their turns.
  const server = createServer({ keepAliveTimeout: 600_000 }, (request, response) => {
    request.resume().on('end', () => setTimeout(() => response.end('{}'), responseMs));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}
