import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startPostgres, startRedis, startRedisCluster } from '@sendonce/test-services/databases';
import { bundledProgram } from '@sendonce/test-services/node-processes';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type CrashResult, crashPoints, type Durability, takeOverAfterCrash } from '../src/testing/crash-points.ts';
import { type CrashStoreName, openCrashStore } from './crash-stores.ts';
import { createEffects } from './environments/postgres.ts';
import { startVanishingHost } from './vanishing-host.ts';

/** A service that may be on another host than the consumer. */
interface Remote {
  readonly ports: readonly number[];
  /** Returns the service's address when it is reached through these proxy ports. */
  addressBy(ports: readonly number[]): string;
}

interface Service {
  readonly address: string;
  readonly remote?: Remote;
  close(): Promise<void>;
}

const stores: readonly { name: CrashStoreName; durability: Durability; start(): Promise<Service> }[] = [
  { name: 'memory', durability: 'memory', start: temporaryFolder },
  { name: 'pglite', durability: 'transaction', start: temporaryFolder },
  {
    name: 'postgres',
    durability: 'transaction',
    async start() {
      const service = await startPostgres();
      const client = new pg.Client(service.url);
      await client.connect();
      await client.query(createEffects);
      await client.end();
      return { address: service.url, remote: remoteUrl(service.url), close: () => service.close() };
    },
  },
  {
    name: 'redis',
    durability: 'lease',
    async start() {
      const service = await startRedis();
      return { address: service.url, remote: remoteUrl(service.url), close: () => service.close() };
    },
  },
  {
    name: 'redis-cluster',
    durability: 'lease',
    async start() {
      const service = await startRedisCluster();
      const nodes = service.nodes;
      const addressBy = (ports: readonly number[]) => {
        const natMap = nodes.map(({ host, port }, index) => [
          `${host}:${port}`,
          { host: '127.0.0.1', port: ports[index]! },
        ]);
        return JSON.stringify({ nodes, natMap: Object.fromEntries(natMap) });
      };
      const ports = nodes.map(({ port }) => port);
      return { address: addressBy(ports), remote: { ports, addressBy }, close: () => service.close() };
    },
  },
];

function remoteUrl(address: string): Remote {
  const addressBy = ([port]: readonly number[]) => {
    const url = new URL(address);
    url.port = String(port);
    return url.href;
  };
  return { ports: [Number(new URL(address).port)], addressBy };
}

async function temporaryFolder(): Promise<Service> {
  const folder = mkdtempSync(join(tmpdir(), 'sendonce-crash-'));
  return { address: folder, close: async () => rmSync(folder, { recursive: true, force: true }) };
}

/** Starts a consumer process and kills it, with SIGKILL, when it says that it is at the point; `vanish` comes just before. */
async function crashAt(
  point: string,
  store: CrashStoreName,
  address: string,
  namespace: string,
  messages: number,
  vanish?: () => void,
): Promise<void> {
  const worker = await bundledProgram(join(import.meta.dirname, 'crash-worker.ts'));
  const args = [worker, store, address, namespace, point, String(messages)];
  const child = spawn(process.execPath, args, {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const ended = new Promise<void>((resolve) => child.once('close', () => resolve()));
  await reachedPoint(child);
  vanish?.();
  child.kill('SIGKILL');
  await ended;
  expect(child.signalCode).toBe('SIGKILL');
}

function reachedPoint(child: ChildProcess): Promise<void> {
  return new Promise((resolve, reject) => {
    let errors = '';
    child.stderr!.on('data', (data) => {
      errors += data;
    });
    child.stdout!.on('data', (data) => {
      if (String(data).includes('at the point')) resolve();
    });
    child.once('close', () => reject(new Error(`the process ended before the point: ${errors}`)));
  });
}

/** Gives the same messages to a consumer of another process, and host. */
async function takeOver(
  store: CrashStoreName,
  address: string,
  namespace: string,
  messages: number,
  { effects, outcome }: CrashResult,
): Promise<void> {
  const next = await openCrashStore(store, address);
  try {
    const effect = next.effect;
    const seen = await takeOverAfterCrash({
      store: next.store,
      namespace,
      messages,
      effect: (context) => effect(context, namespace),
    });
    expect(seen.map(({ status }) => status)).toEqual(new Array(messages).fill(outcome));
    expect(await next.effects(namespace)).toBe(effects * messages);
  } finally {
    await next.close();
  }
}

export function testCrashes(name: CrashStoreName): void {
  const { durability, start } = stores.find((store) => store.name === name)!;
  describe(`D9: when a consumer process with the ${name} store is killed`, () => {
    let service: Service;
    beforeAll(async () => {
      service = await start();
    });
    afterAll(() => service.close());

    if (durability !== 'memory' && name !== 'pglite') {
      it.each(crashPoints)(
        'the next consumer gets the same result even if the dead consumer’s connections stay open, as after a power cut (killed $name)',
        async (point) => {
          const { ports, addressBy } = service.remote!;
          await using host = await startVanishingHost(ports);
          const namespace = `vanished-${point.id}`;
          await crashAt(point.id, name, addressBy(host.ports), namespace, 1, host.vanish);
          await takeOver(name, service.address, namespace, 1, point.holds[durability]);
        },
      );
    }

    // Where a claim is a lease, keys that are claimed together share it.
    for (const messages of durability === 'lease' ? [1, 3] : [1]) {
      for (const point of crashPoints) {
        const { effects, outcome, why } = point.holds[durability];
        const title = `if it dies ${point.name.replace('the mark', 'the event is marked as done')}, the next consumer reports '${outcome}', and the effect happens ${effects === 1 ? 'once' : `${effects} times`}`;
        it(`${messages === 1 ? title : `with a batch, ${title}`} (${why})`, async () => {
          const namespace = `crash-${point.id}-${messages}`;
          await crashAt(point.id, name, service.address, namespace, messages);
          await takeOver(name, service.address, namespace, messages, point.holds[durability]);
        });
      }
    }
  });
}
