/** Knows which of `pg`'s clients sendonce holds. A pool may hand out its clients through a tracing proxy, so their wires are compared. */
import { sharedByCopies } from '@sendonce/foundation';
import type { PoolDetails } from './pool-details.ts';

const ownWires = sharedByCopies('own connections', new WeakSet<object>());

const wireOf = (client: object): object => Reflect.get(client, 'connection') ?? client;

export function isOwnClient(client: object): boolean {
  return ownWires.has(wireOf(client));
}

export function noteOwnClient(client: object, isOwn: boolean): void {
  if (!isOwn) return void ownWires.delete(wireOf(client));
  noteSocketOf(client);
  ownWires.add(wireOf(client));
}

const sockets = sharedByCopies('sockets of pg', new WeakSet<object>());

/** Whether sendonce sees the statements on this socket, because it holds or watches the client of `pg` that sends them. */
export function isSocketOfPg(socket: object): boolean {
  return sockets.has(socket);
}

export function noteSocketOf(client: object): void {
  const socket: unknown = Reflect.get(wireOf(client), 'stream');
  if (typeof socket === 'object' && socket !== null) sockets.add(socket);
}

const samples = new WeakMap<object, object>();

/** Returns a client that never connects, and shows the pool's address as `pg` reads it. For any other kind of pool, it has no address. */
export function sampleClientOf(pool: object): object {
  const { Client, options } = pool as PoolDetails;
  if (!samples.has(pool)) samples.set(pool, typeof Client === 'function' ? new Client(options) : {});
  return samples.get(pool)!;
}

/** Whether two of `pg`'s clients are for the same address and database. */
export function haveSameDatabase(one: object, other: object): boolean {
  const [a, b] = [Object(one), Object(other)];
  if (a.port === undefined || a.database !== b.database || a.port !== b.port) return false;
  const address: unknown = a.connection?.stream?.remoteAddress;
  return a.host === b.host || (address !== undefined && address === b.connection?.stream?.remoteAddress);
}
