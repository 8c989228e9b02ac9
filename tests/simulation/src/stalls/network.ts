import { metadata, protocolErrorCodes, type ValueOf, zeroUuid } from '@sendonce/kafka-protocol';
import { type ProtocolTransport, type Runtime, TransportError } from '@sendonce/producer-core/transport';
import { createKafkaTransport, type KafkaTransportOptions } from '@sendonce/transport-kafka';
import type { MemoryCluster } from '@sendonce/transport-memory';
import { SimulatedSocket } from '../wire/simulated-socket.ts';
import { CutOffBroker } from './cut-off-broker.ts';

/** One connection of a client. */
export interface Wire {
  /** The broker that it really leads to. */
  readonly brokerId: number;
  /** The API key of each request. */
  readonly requests: number[];
  readonly socket: SimulatedSocket;
}

/** Connects Kafka transports to an in-memory cluster on virtual time, and has the faults that lie outside that cluster. */
export class Network {
  readonly wires: Wire[] = [];
  /** The broker to which a broker's name leads for new connections, if that is another one. */
  readonly misrouted = new Map<number, number>();
  /** The cluster to which a broker's name leads for new connections, if that is another one. */
  readonly foreign = new Map<number, MemoryCluster>();
  /** The brokers to which new connections never open. */
  readonly unreachable = new Set<number>();
  /** The topics that each lagging broker still describes. */
  readonly lagging = new Map<number, ValueOf<typeof metadata.response>['topics']>();
  /** Whether metadata has topic IDs, as from Kafka 2.8 on. */
  hasTopicIds = true;
  readonly #cluster: MemoryCluster;
  readonly #runtime: Runtime;
  readonly #brokerIds = new Map<string, number>();
  readonly #cutOff = new Map<number, CutOffBroker>();

  constructor(cluster: MemoryCluster, brokers: number, runtime: Runtime) {
    this.#cluster = cluster;
    this.#runtime = runtime;
    for (let brokerId = 1; brokerId <= brokers; brokerId++) this.#brokerIds.set(this.addressOf(brokerId), brokerId);
  }

  addressOf(brokerId: number): string {
    const { host, port } = this.#cluster.addressOf(brokerId);
    return `${host}:${port}`;
  }

  /** Makes another name lead to a broker, as a load balancer's does. */
  alias(address: string, brokerId: number): string {
    this.#brokerIds.set(address, brokerId);
    return address;
  }

  transport(options: Partial<KafkaTransportOptions> = {}): ProtocolTransport {
    return createKafkaTransport({
      brokers: [...this.#brokerIds.keys()],
      runtime: this.#runtime,
      connectionOpener: {
        open: async ({ host, port }, signal) => {
          const named = this.#brokerIds.get(`${host}:${port}`)!;
          if (this.unreachable.has(named))
            await new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
          const socket = this.#open(this.misrouted.get(named) ?? named);
          const onData = (listener: (chunk: Buffer) => void): void => void socket.on('data', listener);
          return { socket: socket.asSocket, tcpSocket: socket.asSocket, onData, sessionLifetimeMs: 0 };
        },
      },
      ...options,
    });
  }

  resetAll(): void {
    for (const { socket } of this.wires) socket.onReset();
  }

  /** Cuts a broker off from its controller, which moves its partitions to other brokers. Clients still reach it. */
  async cutOff(which: number | number[], produceError: number = protocolErrorCodes.REQUEST_TIMED_OUT): Promise<void> {
    const brokerIds = [which].flat();
    // Brokers that are cut off together go on listing each other.
    for (const brokerId of brokerIds) {
      const broker = await CutOffBroker.from(this.#cluster, brokerId, this.#runtime, produceError);
      this.#cutOff.set(brokerId, broker);
    }
    for (const brokerId of brokerIds) this.#cluster.broker(brokerId).kill();
  }

  /** Makes a broker go on describing the topics as they are now. It stays listed, and serves other requests as usual. */
  async lag(brokerId: number): Promise<void> {
    const transport = this.#cluster.transport();
    const { body } = await transport.request(null, metadata, { topics: null }, { timeoutMs: 5_000, connection: 'lag' });
    this.lagging.set(brokerId, body.topics);
    await transport.close();
  }

  #responseOf(brokerId: number, request: Buffer, response: Buffer): Buffer {
    const outdated = this.lagging.get(brokerId);
    if (request.readInt16BE(4) !== metadata.key || (outdated === undefined && this.hasTopicIds)) return response;
    const version = request.readInt16BE(6);
    const { body } = metadata.decodeResponse(version, response.subarray(4));
    const errorCode = protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;
    const topics = body.topics
      .map(({ name }) => (outdated ?? body.topics).find((each) => each.name === name) ?? { name, errorCode })
      .map((topic) => (this.hasTopicIds ? topic : { ...topic, topicId: zeroUuid }));
    return Buffer.concat(metadata.encodeResponse(version, request.readInt32BE(8), { ...body, topics }));
  }

  #open(brokerId: number): SimulatedSocket {
    const isKilled = this.#cluster.broker(brokerId).state === 'killed';
    if (isKilled && !this.#cutOff.has(brokerId))
      throw new TransportError(`Broker ${brokerId} refused the connection.`, { sent: 'no' });
    const [socket, front] = this.#pair(1);
    const wire: Wire = { brokerId, requests: [], socket };
    this.wires.push(wire);
    const [back, atBroker] = this.#pair(0);
    if (!isKilled) (this.foreign.get(brokerId) ?? this.#cluster).serve(brokerId, atBroker);
    /** The requests that have no response yet. A broker that is cut off meanwhile serves them. */
    const pending: Buffer[] = [];
    let served = Promise.resolve();
    const serveCutOff = (broker: CutOffBroker): void => {
      for (const frame of pending.splice(0)) served = served.then(() => broker.serve(frame, front));
    };
    onFrame(front, (frame) => {
      wire.requests.push(frame.readInt16BE(4));
      pending.push(frame);
      const broker = this.#cutOff.get(brokerId);
      if (broker === undefined) back.write(frame);
      else serveCutOff(broker);
    });
    onFrame(back, (frame) => {
      const index = pending.findIndex((request) => request.readInt32BE(8) === frame.readInt32BE(4));
      if (index < 0) return;
      front.write(this.#responseOf(brokerId, pending.splice(index, 1)[0]!, frame));
    });
    front.on('close', () => back.destroy());
    back.on('close', () => {
      const broker = this.#cutOff.get(brokerId);
      if (broker === undefined) front.destroy();
      else serveCutOff(broker);
    });
    return socket;
  }

  #pair(delayMs: number): readonly [SimulatedSocket, SimulatedSocket] {
    const path = { runtime: this.#runtime, delayMs: () => delayMs, cut: (bytes: number) => bytes };
    return SimulatedSocket.pair(path, (deliver) => deliver());
  }
}

/** Calls the listener with each request or response that arrives, including its size field. */
function onFrame(socket: SimulatedSocket, listener: (frame: Buffer) => void): void {
  let bytes = Buffer.alloc(0);
  socket.on('error', () => {});
  socket.on('data', (chunk: Buffer) => {
    bytes = Buffer.concat([bytes, chunk]);
    while (bytes.length >= 4 && bytes.length >= 4 + bytes.readInt32BE(0)) {
      const frame = bytes.subarray(0, 4 + bytes.readInt32BE(0));
      bytes = bytes.subarray(frame.length);
      listener(frame);
    }
  });
}
