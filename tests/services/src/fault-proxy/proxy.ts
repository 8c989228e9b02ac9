import { type AddressInfo, createServer, type Server } from 'node:net';
import type { TlsOptions } from 'node:tls';
import { FaultPlan } from './faults.ts';
import { ProxiedConnection } from './proxied-connection.ts';

/** Where a proxy's port leads to: a port on loopback, or an address. */
export type ProxyDestination = number | { readonly host: string; readonly port: number };

/** Connections on which no request continues. */
export interface StalledConnections {
  /** How many of them are open, on either side. */
  readonly count: number;
  /** Requests that are on their way, and that their client has given up. {@link release} lets them arrive. */
  readonly abandonedRequests: number;
  /** Passes on what is there, and takes the rest. */
  release(): void;
}

export interface FaultProxy extends AsyncDisposable {
  /** One for each broker, in the order of the broker ids. */
  readonly ports: readonly number[];
  readonly bootstrap: readonly string[];
  readonly faults: FaultPlan;
  /** Says where each port leads; connections made before are refused. */
  leadTo(destinations: readonly ProxyDestination[]): void;
  /** Resets every connection, or those to one broker. Returns how many. */
  resetConnections(brokerId?: number): number;
  /**
   * Passes on no more requests of the connections that are open now, or of those to one broker, as on a path that fails and comes back.
   * Takes little more of them, so that the rest stays with the client's system. New connections work.
   */
  stallConnections(brokerId?: number): StalledConnections;
  /** Connections that are open now. */
  readonly connections: number;
  /** Connections that were ever made. */
  readonly connectionsOpened: number;
  stop(): Promise<void>;
}

const addressOf = (destination: ProxyDestination) =>
  typeof destination === 'number' ? { host: '127.0.0.1', port: destination } : destination;

function listen(server: Server): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(0, '127.0.0.1', () => resolve((server.address() as AddressInfo).port));
  });
}

/**
 * A TCP proxy in front of `brokers` Kafka brokers that knows where requests and replies begin and end, and applies the
 * faults a test orders. Ports first, destinations later: brokers must know the proxy's ports when they start, to advertise them.
 * With `tls` clients speak TLS to the proxy, which speaks plainly to the brokers.
 */
export async function startFaultProxy({ brokers, tls }: { brokers: number; tls?: TlsOptions }): Promise<FaultProxy> {
  const faults = new FaultPlan();
  const connections = new Set<ProxiedConnection>();
  let connectionsOpened = 0;
  let destinations: readonly ProxyDestination[] = [];
  const servers = Array.from({ length: brokers }, (_, i) =>
    createServer((client) => {
      const destination = destinations[i];
      if (destination === undefined) {
        client.resetAndDestroy();
        return;
      }
      const way = { brokerId: i + 1, broker: addressOf(destination), tls };
      const connection = new ProxiedConnection(client, way, faults, () => connections.delete(connection));
      connections.add(connection);
      connectionsOpened++;
    }),
  );
  const ports = await Promise.all(servers.map(listen));
  const connectionsTo = (brokerId?: number) =>
    [...connections].filter((connection) => brokerId === undefined || connection.brokerId === brokerId);
  const resetConnections = (brokerId?: number) => {
    const chosen = connectionsTo(brokerId);
    for (const connection of chosen) connection.reset();
    return chosen.length;
  };
  const stallConnections = (brokerId?: number): StalledConnections => {
    const stalled = connectionsTo(brokerId);
    for (const connection of stalled) connection.stall();
    return {
      get count() {
        return stalled.filter((connection) => connections.has(connection)).length;
      },
      get abandonedRequests() {
        return stalled.reduce((sum, connection) => sum + connection.abandonedRequests, 0);
      },
      release: () => {
        for (const connection of stalled) connection.resume();
      },
    };
  };
  const stop = async () => {
    const closed = servers.map((server) => new Promise<void>((resolve) => server.close(() => resolve())));
    resetConnections();
    await Promise.all(closed);
  };
  return {
    ports,
    bootstrap: ports.map((port) => `127.0.0.1:${port}`),
    faults,
    leadTo: (chosen) => {
      destinations = chosen;
    },
    resetConnections,
    stallConnections,
    get connections() {
      return connections.size;
    },
    get connectionsOpened() {
      return connectionsOpened;
    },
    stop,
    [Symbol.asyncDispose]: stop,
  };
}
