import { FrameSplitter, peekRequest, produce } from '@sendonce/kafka-protocol';
import { type ProduceRequest, type ProtocolTransport, TransportError } from '@sendonce/producer-core/transport';
import type { Violation } from '../evidence.ts';
import { readNumbers } from '../log-reader.ts';

/** What a transport was asked to send, of one batch. */
interface Asked {
  /** In the order of the calls to its broker. */
  place: number;
  times: number;
  arrivals: number;
}

/** Where a client's connection ends, at a broker. */
export interface ArrivalPoint {
  readonly brokerId: number;
  /** Whether the client has ended the connection. */
  readonly isGivenUp: () => boolean;
}

const frameBytesMax = 64 * 1024 * 1024;
const crcAt = 17;

/**
 * Stands on both sides of a transport: what it was asked to send, and what arrives at the brokers. So it sees what a producer that
 * forgives everything would hide.
 */
export class ArrivalMonitor {
  readonly #report: (violation: Violation) => void;
  /** Whether a response was lost on its way. Then the next one comes to a request that did not ask for it. */
  readonly #hasLostResponses: () => boolean;
  readonly #asked = new Map<string, Asked>();
  /** Of each broker: requests that it was to be sent. */
  readonly #places = new Map<number, number>();
  readonly #lastArrived = new Map<number, number>();

  constructor(report: (violation: Violation) => void, hasLostResponses: () => boolean) {
    this.#report = report;
    this.#hasLostResponses = hasLostResponses;
  }

  wrap(transport: ProtocolTransport): ProtocolTransport {
    return {
      connect: (signal) => transport.connect(signal),
      close: () => transport.close(),
      metadata: (topics, options) => transport.metadata(topics, options),
      initProducerId: () => transport.initProducerId(),
      produce: (brokerId, request) => this.#watch(transport.produce(brokerId, request), this.#ask(brokerId, request)),
      request: (brokerId, api, body, options) => this.#watch(transport.request(brokerId, api, body, options), []),
    };
  }

  async #watch<T>(response: Promise<T>, asked: readonly Asked[]): Promise<T> {
    try {
      return await response;
    } catch (error) {
      this.#failed(asked, error);
      throw error;
    }
  }

  /** Reads what arrives on one connection. */
  at(point: ArrivalPoint): (chunk: Buffer) => void {
    const frames = new FrameSplitter(frameBytesMax);
    return (chunk) => {
      frames.push(chunk);
      for (let frame = frames.next(); frame !== null; frame = frames.next()) this.#arrived(frame, point);
    };
  }

  #ask(brokerId: number, { partitions }: ProduceRequest): readonly Asked[] {
    const place = (this.#places.get(brokerId) ?? 0) + 1;
    this.#places.set(brokerId, place);
    return partitions.map(({ partition, batch }) => {
      const key = keyOf(partition, batch);
      const asked = this.#asked.get(key) ?? { place, times: 0, arrivals: 0 };
      asked.place = place;
      asked.times++;
      this.#asked.set(key, asked);
      return asked;
    });
  }

  #failed(batches: readonly Asked[], error: unknown): void {
    if (!(error instanceof TransportError)) return;
    if (error.code === 'MALFORMED_REPLY' && !this.#hasLostResponses())
      this.#report({ property: 'T1: what an honest broker returns is understood', message: error.message });
    if (error.sent === 'maybe') return;
    for (const asked of batches) {
      asked.times--;
      if (asked.arrivals > asked.times)
        this.#report({ property: 'T2: what is said not to have left never arrives', message: error.message });
    }
  }

  #arrived(frame: Buffer, { brokerId, isGivenUp }: ArrivalPoint): void {
    const { apiKey, version } = peekRequest(frame)!;
    if (apiKey !== produce.key) return;
    const { acks, topicData } = produce.decodeRequest(version, frame).body;
    if (isGivenUp() && acks !== 0)
      this.#report({ property: 'T4: nothing arrives that was given up', message: `a request at broker ${brokerId}` });
    for (const { partitionData } of topicData) {
      for (const { index, records } of partitionData) this.#batchArrived(brokerId, index, records![0]!);
    }
  }

  #batchArrived(brokerId: number, partition: number, batch: Uint8Array): void {
    const asked = this.#asked.get(keyOf(partition, batch));
    const what = `a batch for partition ${partition} at broker ${brokerId}`;
    if (asked === undefined || ++asked.arrivals > asked.times) {
      this.#report({ property: 'T1: a transport sends nothing by itself', message: what });
      return;
    }
    if (asked.place < (this.#lastArrived.get(brokerId) ?? 0))
      this.#report({ property: 'T3: requests arrive in the order of the calls', message: what });
    this.#lastArrived.set(brokerId, asked.place);
  }
}

/** The same batch has the same key, whichever attempt carries it. */
function keyOf(partition: number, batch: Uint8Array): string {
  const bytes = Buffer.from(batch.buffer, batch.byteOffset, batch.length);
  const { producerId, producerEpoch, baseSequence } = readNumbers(bytes);
  return `${partition} ${producerId} ${producerEpoch} ${baseSequence} ${bytes.readUInt32BE(crcAt)}`;
}
