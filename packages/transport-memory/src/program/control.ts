import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { ConfigError } from '@sendonce/foundation';
import type { MemoryCluster } from '../cluster.ts';
import { controlHelp, handleControlRequest, readGiven, toLine } from './control-requests.ts';

const host = '127.0.0.1';
const bodyBytesMax = 64 * 1024;
/** A client that follows events is disconnected when this many bytes are unread. */
const unreadBytesMax = 16 * 1024 * 1024;

export interface Control extends AsyncDisposable {
  readonly url: string;
}

/**
 * An HTTP API for faults and events, for tests in any language. It has no authentication, so it listens only on
 * loopback and rejects requests from web pages.
 */
export async function startControl(cluster: MemoryCluster, port: number): Promise<Control> {
  const server = createServer((request, response) => {
    respond(cluster, request, response).catch((error: unknown) => {
      const isWrong = error instanceof ConfigError;
      if (!isWrong) console.error(error);
      end(response, isWrong ? 400 : 500, toLine({ error: (error as Error).message }));
    });
  });
  try {
    server.listen(port, host);
    await once(server, 'listening');
  } catch (error) {
    throw new ConfigError(`--control: cannot listen on port ${port}: ${(error as Error).message}`, ['--control'], {
      cause: error,
    });
  }
  return {
    url: `http://${host}:${(server.address() as AddressInfo).port}`,
    async [Symbol.asyncDispose]() {
      const closed = once(server, 'close');
      server.close();
      server.closeAllConnections();
      await closed;
    },
  };
}

async function respond(cluster: MemoryCluster, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { method = '', headers } = request;
  if (isFromWebPage(request)) {
    end(response, 403, toLine({ error: 'requests from web pages are not allowed' }));
    return;
  }
  const { pathname, searchParams } = new URL(request.url ?? '/', `http://${host}`);
  const help = controlHelp(`http://${headers.host}`);
  if (pathname === '/') {
    end(response, 200, help);
    return;
  }
  const result = handleControlRequest(cluster, method, pathname, readGiven(await bodyOf(request)));
  if (result === null) {
    end(response, 404, `# Unknown route: ${method} ${pathname}. Available routes:\n${help}`);
    return;
  }
  const lines = (Array.isArray(result) ? result : [result]).map(toLine).join('');
  if (pathname !== '/events' || !searchParams.has('follow')) {
    end(response, 200, lines);
    return;
  }
  response.writeHead(200, { 'content-type': 'application/json-lines' }).write(lines);
  const stop = cluster.onEvent((event) => {
    response.write(toLine(event));
    if (response.writableLength > unreadBytesMax) response.destroy();
  });
  response.on('close', stop);
}

/** Detects cross-site requests by their browser headers, and DNS rebinding by the Host header. */
function isFromWebPage({ headers }: IncomingMessage): boolean {
  const site = headers['sec-fetch-site'];
  const isOtherHost = !/^(127\.0\.0\.1|localhost|\[::1\])(:\d+)?$/.test(headers.host ?? '');
  return headers.origin !== undefined || (site !== undefined && site !== 'none') || isOtherHost;
}

async function bodyOf(request: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bodyBytesMax) throw new ConfigError(`the body is larger than ${bodyBytesMax} bytes`, ['body']);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

function end(response: ServerResponse, status: number, text: string): void {
  if (!response.headersSent) response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' });
  response.end(text);
}
