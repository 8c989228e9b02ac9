import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http';
import type { AddressInfo, Server, Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';

export interface ReceivedRequest {
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

/** `number` counts the requests from 1. */
export type Responder = (response: ServerResponse, number: number) => void;

/** Listens on a free loopback port until the test has finished, and returns the origin. */
export async function listen(server: Server): Promise<string> {
  const sockets: Socket[] = [];
  server.on('connection', (socket) => sockets.push(socket.on('error', () => {})));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Starts an HTTP server that keeps its requests, and by default accepts them as a collector does. */
export async function startMockCollector(
  respond: Responder = (response) => response.end(),
): Promise<{ origin: string; requests: ReceivedRequest[] }> {
  const requests: ReceivedRequest[] = [];
  const server = createServer((request, response) => {
    buffer(request).then(
      (body) => respond(response, requests.push({ path: request.url ?? '', headers: request.headers, body })),
      () => response.destroy(),
    );
  });
  return { origin: await listen(server), requests };
}
