import { isDeepStrictEqual } from 'node:util';
import type { SimulatedRuntime } from '@sendonce/producer-core/testing';
import type { Transport } from '@sendonce/producer-core/transport';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import type { MemoryCluster } from '@sendonce/transport-memory';
import { SimulatedSocket } from '../wire/simulated-socket.ts';

interface Options {
  readonly sessionLifetimeMs?: number;
  /** Further connections wait for a free slot, as at a proxy with a queue. */
  readonly maxConnections?: number;
}

/** A Kafka transport with default options, connected to up to three in-memory brokers by simulated sockets. */
export function kafkaTransport(
  cluster: MemoryCluster,
  runtime: SimulatedRuntime,
  { sessionLifetimeMs = 0, maxConnections = Number.POSITIVE_INFINITY }: Options = {},
): Transport {
  const { host, port } = cluster.addressOf(1);
  const sockets: SimulatedSocket[] = [];
  const open = async (address: { readonly host: string; readonly port: number }, signal: AbortSignal) => {
    while (sockets.filter(({ destroyed }) => !destroyed).length >= maxConnections) {
      await new Promise<void>((resolve) => runtime.schedule(100, resolve));
      signal.throwIfAborted();
    }
    const brokerId = [1, 2, 3].find((id) => isDeepStrictEqual(cluster.addressOf(id), address))!;
    const path = { runtime, delayMs: () => 0, cut: (bytes: number) => bytes };
    const [socket, atBroker] = SimulatedSocket.pair(path, (deliver) => deliver());
    sockets.push(socket);
    cluster.serve(brokerId, atBroker);
    const onData = (listener: (chunk: Buffer) => void) => socket.on('data', listener);
    return { socket: socket.asSocket, tcpSocket: socket.asSocket, onData, sessionLifetimeMs };
  };
  return createKafkaTransport({
    brokers: [`${host}:${port}`],
    connectionOpener: { open },
    runtime,
  });
}
