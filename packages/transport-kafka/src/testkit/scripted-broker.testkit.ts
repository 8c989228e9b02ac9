import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { createServer as createTlsServer, type TlsOptions } from 'node:tls';
import {
  type Api,
  apiVersions,
  type Fields,
  fetch,
  findCoordinator,
  type Given,
  initProducerId,
  metadata,
  produce,
  saslAuthenticate,
  type ValueOf,
} from '@sendonce/kafka-protocol';
import type { ConnectionOpener } from '../connection/connection-opener.ts';
import { FrameReader } from '../protocol/frame-reader.ts';

export interface SeenRequest {
  readonly connection: number;
  readonly apiKey: number;
  readonly version: number;
  readonly correlationId: number;
  /** Everything after the header. */
  readonly body: Buffer;
  /** Responds with this body (the flexible header's empty tags are the caller's). */
  reply(...pieces: Buffer[]): void;
  readonly socket: Socket;
}

export interface ScriptedBroker extends AsyncDisposable {
  readonly host: string;
  readonly port: number;
  /** Requests other than ApiVersions, in the order of arrival. */
  readonly seen: readonly SeenRequest[];
  readonly connections: number;
  /** What to do with the next requests. Default: nothing, so that tests respond by hand. */
  onRequest: (request: SeenRequest) => void;
  /** Resolves with the n-th request (from 0), once it has arrived. */
  request(n: number): Promise<SeenRequest>;
}

export const int8 = (...values: number[]) => Buffer.from(values.map((value) => value & 0xff));
export const int16 = (value: number) => {
  const bytes = Buffer.alloc(2);
  bytes.writeInt16BE(value);
  return bytes;
};
export const int32 = (value: number) => {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
};
export const int64 = (value: bigint) => {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64BE(value);
  return bytes;
};
/** A response as `reply` takes it. */
export function responseBytes<R extends Fields>(api: Api<Fields, R>, version: number, body: Given<ValueOf<R>>): Buffer {
  const sizeAndIdBytes = 8;
  return Buffer.concat(api.encodeResponse(version, 0, body)).subarray(sizeAndIdBytes);
}

/** ApiVersions: the requests that tests serve, all with these highest versions. */
function versionsReply(version: number, produceVersion: number, metadataVersion: number): Buffer {
  const highest = new Map<Api, number>([
    [produce, produceVersion],
    [metadata, metadataVersion],
    [initProducerId, 4],
    [fetch, 12],
    [findCoordinator, 6],
    [saslAuthenticate, 1],
  ]);
  const apiKeys = [...highest].map(([{ key }, maxVersion]) => ({ apiKey: key, maxVersion }));
  return responseBytes(apiVersions, version, { apiKeys });
}

/** Produce reply 12 for partition 0 of one topic. */
export function produceReply(topic: string, { errorCode = 0, baseOffset = 0n, throttleTimeMs = 0 } = {}): Buffer {
  const partitionResponses = [{ index: 0, errorCode, baseOffset, logStartOffset: 0n }];
  return responseBytes(produce, 12, { responses: [{ name: topic, partitionResponses }], throttleTimeMs });
}

/** Metadata reply 12 that names these brokers, with ids from 1 on, and no topic. */
export function metadataReply(...brokers: readonly { host: string; port: number }[]): Buffer {
  return responseBytes(metadata, 12, { brokers: brokers.map(({ host, port }, i) => ({ nodeId: i + 1, host, port })) });
}

/** A TCP server that serves ApiVersions by itself and leaves everything else to the test. */
export async function startScriptedBroker({
  produceVersion = 12,
  metadataVersion = 12,
  tls,
  versionsRefusal,
}: {
  produceVersion?: number;
  metadataVersion?: number;
  tls?: TlsOptions | undefined;
  /** The response to any ApiVersions request above v0. */
  versionsRefusal?: Buffer;
} = {}): Promise<ScriptedBroker> {
  const seen: SeenRequest[] = [];
  const sockets = new Set<Socket>();
  const waiting = new Map<number, (request: SeenRequest) => void>();
  let connections = 0;
  const onConnection = (socket: Socket) => {
    const connection = connections++;
    sockets.add(socket);
    socket.on('error', () => {});
    const reader = new FrameReader((view) => {
      const frame = Buffer.from(view);
      const apiKey = frame.readInt16BE(0);
      const version = frame.readInt16BE(2);
      const correlationId = frame.readInt32BE(4);
      const reply = (...pieces: Buffer[]) => {
        const body = Buffer.concat([int32(correlationId), ...pieces]);
        socket.write(Buffer.concat([int32(body.length), body]));
      };
      if (apiKey === apiVersions.key) {
        reply((version > 0 && versionsRefusal) || versionsReply(version, produceVersion, metadataVersion));
        return;
      }
      const headerBytes = 10 + Math.max(0, frame.readInt16BE(8)) + 1;
      const request = {
        connection,
        apiKey,
        version,
        correlationId,
        body: frame.subarray(headerBytes),
        reply,
        socket,
      };
      seen.push(request);
      broker.onRequest(request);
      waiting.get(seen.length - 1)?.(request);
    });
    socket.on('data', (chunk: Buffer) => reader.push(chunk));
  };
  const server = tls ? createTlsServer(tls, onConnection) : createServer(onConnection);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const broker: ScriptedBroker = {
    host: '127.0.0.1',
    port: (server.address() as AddressInfo).port,
    seen,
    get connections() {
      return connections;
    },
    onRequest: () => {},
    request: (n) => {
      const there = seen[n];
      return there ? Promise.resolve(there) : new Promise((resolve) => waiting.set(n, resolve));
    },
    [Symbol.asyncDispose]: async () => {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
  return broker;
}

/** Opens plain TCP connections, without TLS or SASL. */
export function plainOpener({ sessionLifetimeMs = 0 } = {}): ConnectionOpener {
  return {
    open: ({ host, port }) =>
      new Promise((resolve, reject) => {
        const socket = connect({ host, port, noDelay: true });
        socket.once('error', reject);
        socket.once('connect', () => {
          socket.off('error', reject);
          resolve({ socket, tcpSocket: socket, sessionLifetimeMs, onData: (listener) => socket.on('data', listener) });
        });
      }),
  };
}
