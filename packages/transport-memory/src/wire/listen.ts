import { once } from 'node:events';
import { type AddressInfo, createServer, isIPv6, type Server, type Socket } from 'node:net';
import type { TlsOptions } from 'node:tls';
import { ConfigError } from '@sendonce/producer-core/transport';
import type { Broker } from '../broker/broker.ts';
import type { ListenSettings } from './listen-options.ts';
import type { Login } from './login.ts';
import { SharedMemory } from './shared-memory.ts';
import { WireConnection, type WireConnectionOptions } from './wire-connection.ts';

/** Open connections to one broker; further ones are refused. */
const connectionsMax = 1_000;
/** What all clients of an address may have here together that is under way. What is stored is not counted. */
const heldBytesMax = 512 * 1024 * 1024;

/** A cluster that clients in any language can reach, until it is closed. */
export class ClusterAddress implements AsyncDisposable {
  /** `host:port` of each broker, in the order of their ids: what a client takes as its brokers. */
  readonly brokers: readonly string[];
  readonly #end: () => Promise<void>;
  #closed: Promise<void> | null = null;

  /** @internal Use `cluster.listen()`. */
  constructor(brokers: readonly string[], end: () => Promise<void>) {
    this.brokers = brokers;
    this.#end = end;
  }

  /** Ends every connection and frees the ports. The cluster stays as it is. May be called twice. */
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
 * @throws {ConfigError} when a port is taken, or can't be had for another reason. Nothing is open then.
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
    // First: a broker that starts again must not open its port once more.
    stopFollowing();
    const closed = [...servers.values()].filter(({ listening }) => listening).map((server) => once(server, 'close'));
    for (const server of servers.values()) server.close();
    for (const socket of sockets) socket.destroy();
    await Promise.all(closed);
    for (const broker of brokers.values()) broker.answerWaitingFetches();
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
    server.on('tlsClientError', ({ message }: Error) => refuse(`no TLS connection came about: ${message}`));
    server.maxConnections = connectionsMax;
    server.on('drop', () => refuse(`there are ${connectionsMax} connections already`));
    servers.set(brokerId, server);
  }
  // Metadata leads to every broker: none may be asked before all of them have their port.
  const opened = await Promise.allSettled(
    [...servers].map(async ([brokerId, server]) => {
      const port = firstPort === 0 ? 0 : firstPort + brokerId - 1;
      // A client that has been trying may get in at once, and asks where the others are.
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
  // A port is open while its broker's process lives: clients treat a refused connection in another way than one that breaks.
  for (const [brokerId, server] of servers) {
    if (brokers.get(brokerId)!.state === 'killed') server.close();
    server.on('error', (error) => {
      options.events.record({ type: 'connection-refused', brokerId, reason: `it can't listen: ${error.message}` });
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

/** @throws {ConfigError} when there is something wrong with the certificate or its key. */
async function serverMaker(tls: TlsOptions | undefined): Promise<(serve: (socket: Socket) => void) => Server> {
  if (tls === undefined) return (serve) => createServer({ noDelay: true }, serve);
  const node = await import('node:tls');
  try {
    // To hear of what is wrong before anything is open.
    node.createSecureContext(tls);
    return (serve) => node.createServer({ noDelay: true, ...tls }, serve);
  } catch (error) {
    throw new ConfigError(`tls: ${(error as Error).message}`, ['tls'], { cause: error });
  }
}

/** Most clusters have no users, and Node takes its time to load what checks passwords. */
async function loginMaker(users: ListenSettings['users']): Promise<() => Login | undefined> {
  if (users === undefined) return () => undefined;
  const { Login } = await import('./login.ts');
  return () => new Login(users);
}

async function open(server: Server, host: string, port: number): Promise<void> {
  try {
    if (port > 65_535) throw new Error('there is no such port');
    server.listen(port, host);
    await once(server, 'listening');
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const why =
      code === 'EADDRINUSE'
        ? `port ${port} of ${host} is taken. Choose another, or 0 for a free one.`
        : `can't listen at ${host}:${port}: ${message}`;
    throw new ConfigError(why, ['port', 'host'], { cause: error });
  }
}
