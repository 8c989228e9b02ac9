/**
 * A TCP proxy on loopback, for faults between a client and any server. Each connection is a `Link`, whose four handlers pass on bytes and
 * closes. A test makes its fault by replacing a handler, at once or later:
 *
 *     await using proxy = await startTcpProxy(redis.url, { onLink: (link) => (link.onResponse = () => link.cut()) });
 *
 * Handlers get chunks as they arrive. For faults on whole Kafka requests, use `startFaultProxy`.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

const loopback = '127.0.0.1';
const ignore = (): void => {};

/** A port on loopback, `host:port`, or a URL with a port. */
export type Target = number | string;

function urlOf(target: Target): URL {
  const text = typeof target === 'number' ? `${loopback}:${target}` : target;
  return new URL(text.includes('://') ? text : `tcp://${text}`);
}

/** Writes `bytes`, and stops reading from their sender while the receiver is behind. */
function pass(bytes: Buffer, from: Socket, to: Socket): void {
  to.write(bytes);
  if (!to.writableNeedDrain) return;
  from.pause();
  to.once('drain', () => from.resume());
}

/** A client's connection to the proxy, and the proxy's connection to the server. */
export interface Link {
  readonly client: Socket;
  readonly server: Socket;
  onRequest: (bytes: Buffer) => unknown;
  onResponse: (bytes: Buffer) => unknown;
  onClientClose: () => unknown;
  onServerClose: () => unknown;
  /** Closes both connections at once. */
  cut(): void;
  /** Passes on neither bytes nor closes from now on, as if the other host had vanished. */
  silence(): void;
}

/** Links an accepted connection to `target`. A test calls this itself if it needs its own listener, such as one with TLS. */
export function forward(client: Socket, target: Target): Link {
  const { hostname, port } = urlOf(target);
  const server = connect({ host: hostname, port: Number(port), noDelay: true });
  const link: Link = {
    client,
    server,
    onRequest: (bytes) => pass(bytes, client, server),
    onResponse: (bytes) => pass(bytes, server, client),
    onClientClose: () => server.destroySoon(),
    onServerClose: () => client.destroySoon(),
    cut() {
      client.destroy();
      server.destroy();
    },
    silence() {
      link.onRequest = link.onResponse = link.onClientClose = link.onServerClose = ignore;
    },
  };
  client.on('data', (bytes: Buffer) => link.onRequest(bytes));
  server.on('data', (bytes: Buffer) => link.onResponse(bytes));
  client.on('error', ignore).on('close', () => link.onClientClose());
  server.on('error', ignore).on('close', () => link.onServerClose());
  return link;
}

export interface TcpProxyOptions {
  /** Runs for each new connection. The server sees the connection only once the result is `true`; `false` closes it. */
  readonly admit?: () => boolean | Promise<boolean>;
  /** Runs for each admitted connection, before any bytes pass. */
  readonly onLink?: (link: Link) => unknown;
}

export interface TcpProxy extends AsyncDisposable {
  readonly port: number;
  /** The proxy's `host:port`. */
  readonly address: string;
  /** The target's URL, with the proxy's address in it. */
  readonly url: string;
  /** Every link so far, open or closed, the oldest first. */
  readonly links: readonly Link[];
  /** Stops listening, and closes every connection. */
  close(): Promise<void>;
}

/** Starts a proxy on a free port. If `target` is a function, each new connection calls it. */
export async function startTcpProxy(
  target: Target | (() => Target),
  { admit, onLink }: TcpProxyOptions = {},
): Promise<TcpProxy> {
  const currentTarget = typeof target === 'function' ? target : () => target;
  const clients: Socket[] = [];
  const links: Link[] = [];
  const accept = async (client: Socket): Promise<void> => {
    clients.push(client.on('error', ignore));
    if (admit !== undefined && !(await admit())) client.destroy();
    if (client.destroyed) return;
    const link = forward(client, currentTarget());
    links.push(link);
    onLink?.(link);
  };
  const listener = createServer({ noDelay: true }, (client) => void accept(client));
  await once(listener.listen(0, loopback), 'listening');
  const { port } = listener.address() as AddressInfo;
  const address = `${loopback}:${port}`;
  const close = async (): Promise<void> => {
    for (const client of clients) client.destroy();
    for (const link of links) link.cut();
    await new Promise((resolve) => listener.close(resolve));
  };
  return {
    port,
    address,
    get url() {
      return Object.assign(urlOf(currentTarget()), { host: address }).href;
    },
    links,
    close,
    [Symbol.asyncDispose]: close,
  };
}
