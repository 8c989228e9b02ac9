import { once } from 'node:events';
import { type AddressInfo, createServer, isIPv6, type Server, type Socket } from 'node:net';
import type { TlsOptions } from 'node:tls';
import { ConfigError } from '@sendonce/foundation';
import type { Broker } from '../broker/broker.ts';
import type { ListenSettings } from './listen-options.ts';
import type { Login } from './login.ts';
import { SharedMemory } from './shared-memory.ts';
import { WireConnection, type WireConnectionOptions } from './wire-connection.ts';

/** The most connections that one broker accepts. */
const connectionsMax = 1_000;
/** Limit on in-flight request and response bytes across all clients. Stored records do not count. */
const heldBytesMax = 512 * 1024 * 1024;

/** The cluster's TCP listeners, reachable by clients in any language until closed. */
export class ClusterAddress implements AsyncDisposable {
  /** The `host:port` of each broker in ID order, for use as bootstrap brokers. */
  readonly brokers: readonly string[];
  readonly #end: () => Promise<void>;
  #closed: Promise<void> | null = null;

  /** @internal Use `cluster.listen()`. */
  constructor(brokers: readonly string[], end: () => Promise<void>) {
    this.brokers = brokers;
    this.#end = end;
  }

  /** Closes all connections and releases the ports. The cluster keeps running. Idempotent. */
  close(): Promise<void> {
    this.#closed ??= this.#end();
    return this.#closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

/**
 * Opens a port for each broker.
 * @throws {ConfigError} if a port cannot be bound. No port stays open then.
 */
export async function listen(
  brokers: ReadonlyMap<number, Broker>,
  { host, port: firstPort, advertisedHost, tls, users }: ListenSettings,
  options: Omit<WireConnectionOptions, 'context' | 'memory'> & Pick<WireConnectionOptions['context'], 'controller'>,
): Promise<ClusterAddress> {
  const { controller, ...way } = options;
  const createServer = await serverMaker(tls);
  const newLogin = await loginMaker(users);
  const memory = new SharedMemory(heldBytesMax);
  const sockets = new Set<Socket>();
  const servers = new Map<number, Server>();
  const ports = new Map<number, number>();
  const context = {
    controller,
    addressOf: (brokerId: number) => ({ host: advertisedHost, port: ports.get(brokerId)! }),
    nowMs: () => options.runtime.wallClockMs(),
  };
  let stopFollowing = (): void => {};
  const end = async (): Promise<void> => {
    // First, so that a restarting broker does not reopen its port.
    stopFollowing();
    const closed = [...servers.values()].filter(({ listening }) => listening).map((server) => once(server, 'close'));
    for (const server of servers.values()) server.close();
    for (const socket of sockets) socket.destroy();
    await Promise.all(closed);
    for (const broker of brokers.values()) broker.completeWaitingFetches();
  };
  for (const [brokerId, broker] of brokers) {
    const refuse = (reason: string) => options.events.record({ type: 'connection-refused', brokerId, reason });
    const server = createServer((socket) => {
      new WireConnection(socket, broker, { ...way, memory, context: { ...context, login: newLogin() } });
    });
    server.on('connection', (socket) => {
      sockets.add(socket);
      socket.on('close', () => sockets.delete(socket));
    });
    server.on('tlsClientError', ({ message }: Error) => refuse(`the TLS handshake failed: ${message}`));
    server.maxConnections = connectionsMax;
    server.on('drop', () => refuse(`the limit of ${connectionsMax} connections was reached`));
    servers.set(brokerId, server);
  }
  // Metadata lists every broker, so all ports are opened together.
  const opened = await Promise.allSettled(
    [...servers].map(async ([brokerId, server]) => {
      const port = firstPort === 0 ? 0 : firstPort + brokerId - 1;
      // A retrying client may connect immediately and request metadata.
      ports.set(brokerId, port);
      await open(server, host, port);
      ports.set(brokerId, (server.address() as AddressInfo).port);
    }),
  );
  const failed = opened.find((each) => each.status === 'rejected');
  if (failed !== undefined) {
    await end();
    throw failed.reason;
  }
  // A killed broker's port is closed: clients handle a refused connection differently from a broken one.
  for (const [brokerId, server] of servers) {
    if (brokers.get(brokerId)!.state === 'killed') server.close();
    server.on('error', (error) => {
      options.events.record({ type: 'connection-refused', brokerId, reason: `the listener failed: ${error.message}` });
    });
  }
  stopFollowing = options.events.listen(
    (event) => {
      if (event.type === 'broker-killed' || event.type === 'broker-stopped') servers.get(event.brokerId)!.close();
      if (event.type === 'broker-started') servers.get(event.brokerId)!.listen(ports.get(event.brokerId)!, host);
    },
    ['broker-killed', 'broker-stopped', 'broker-started'],
  );
  return new ClusterAddress(
    [...servers.keys()].map(
      (brokerId) => `${isIPv6(advertisedHost) ? `[${advertisedHost}]` : advertisedHost}:${ports.get(brokerId)}`,
    ),
    end,
  );
}

/** @throws {ConfigError} if the certificate or key is invalid. */
async function serverMaker(tls: TlsOptions | undefined): Promise<(serve: (socket: Socket) => void) => Server> {
  if (tls === undefined) return (serve) => createServer({ noDelay: true }, serve);
  const node = await import('node:tls');
  try {
    // Validates the options before any port is opened.
    node.createSecureContext(tls);
    return (serve) => node.createServer({ noDelay: true, ...tls }, serve);
  } catch (error) {
    throw new ConfigError(`tls: ${(error as Error).message}`, ['tls'], { cause: error });
  }
}

/** Loaded lazily: most clusters have no users, and `node:crypto` is slow to load. */
async function loginMaker(users: ListenSettings['users']): Promise<() => Login | undefined> {
  if (users === undefined) return () => undefined;
  const { Login } = await import('./login.ts');
  return () => new Login(users);
}

async function open(server: Server, host: string, port: number): Promise<void> {
  try {
    if (port > 65_535) throw new Error('the port is above 65535');
    server.listen(port, host);
    await once(server, 'listening');
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const why =
      code === 'EADDRINUSE'
        ? `port ${port} on ${host} is in use. Choose another, or 0 for a free one.`
        : `cannot listen on ${host}:${port}: ${message}`;
    throw new ConfigError(why, ['port', 'host'], { cause: error });
  }
}
