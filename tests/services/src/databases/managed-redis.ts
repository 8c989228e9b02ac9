import { setTimeout as delay } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { startTcpProxy } from '../tcp-proxy.ts';
import { startRedis } from './redis.ts';

/** A primary and a replica behind one address, which a failover moves, as a hosting service provides them. */
export interface ManagedRedis extends AsyncDisposable {
  /** The address that leads new connections to the primary. */
  readonly url: string;
  /** The two servers' own addresses: the first primary's, and the first replica's. */
  readonly serverUrls: readonly [string, string];
  /** How many connections the address has accepted, and how many of them are open. */
  readonly connections: { readonly accepted: number; readonly open: number };
  /** Delays each response that passes through the address. */
  latencyMs: number;
  /**
   * Promotes the replica once it has caught up. The former primary keeps its connections: `demoted`, it becomes a replica, and `vanished`,
   * it never responds again. New connections reach it too, until `moveAddress`.
   */
  promote(formerPrimary: 'demoted' | 'vanished'): Promise<void>;
  moveAddress(): void;
}

const loopback = '127.0.0.1';

export async function startManagedRedis(): Promise<ManagedRedis> {
  const settings = { appendonly: 'no', 'repl-diskless-sync-delay': '0' };
  const services = await Promise.all([startRedis({ settings }), startRedis({ settings })]);
  const serverUrls = [services[0].url, services[1].url] as const;
  const ports = serverUrls.map((url) => Number(new URL(url).port));
  const admins = [new Redis(serverUrls[0]), new Redis(serverUrls[1])] as const;
  await admins[1].replicaof(loopback, ports[0]!);
  const vanished = new Set<number>();
  let [primary, addressed] = [0, 0];

  const proxy = await startTcpProxy(() => ports[addressed]!, {
    onLink(link) {
      const index = addressed;
      let delivered: Promise<unknown> = Promise.resolve();
      link.onRequest = (bytes) => vanished.has(index) || link.server.write(bytes);
      link.onResponse = (bytes) => {
        const due = managed.latencyMs > 0 ? delay(managed.latencyMs) : null;
        delivered = Promise.all([delivered, due]).then(() => vanished.has(index) || link.client.write(bytes));
      };
      link.onServerClose = () => delivered.then(() => link.client.end());
    },
  });

  const managed: ManagedRedis = {
    url: `redis://${proxy.address}`,
    serverUrls,
    get connections() {
      return { accepted: proxy.links.length, open: proxy.links.filter(({ client }) => !client.closed).length };
    },
    latencyMs: 0,
    async promote(formerPrimary) {
      const [former, next] = [admins[primary]!, admins[1 - primary]!];
      if (formerPrimary === 'vanished') vanished.add(primary);
      // WAIT covers only this connection's writes and what precedes them.
      await former.incr('failovers');
      await former.wait(1, 0);
      await next.replicaof('NO', 'ONE');
      primary = 1 - primary;
      if (formerPrimary === 'demoted') await former.replicaof(loopback, ports[primary]!);
    },
    moveAddress() {
      addressed = primary;
    },
    async [Symbol.asyncDispose]() {
      for (const admin of admins) admin.disconnect();
      await Promise.all([proxy, ...services].map((each) => each.close()));
    },
  };
  return managed;
}
