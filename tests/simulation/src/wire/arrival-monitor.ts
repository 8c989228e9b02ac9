import { FrameSplitter, peekRequest, produce } from '@sendonce/kafka-protocol';
import { type ProduceRequest, type ProtocolTransport, TransportError } from '@sendonce/producer-core/transport';
import type { Violation } from '../evidence.ts';
import { readNumbers } from '../log-reader.ts';

/** What a transport was asked to send, of one batch. */
interface Requested {
  /** In the order of the calls to its broker. */
  callIndex: number;
  times: number;
  arrivals: number;
  /** The batch's arrivals during its pending request, or `null` unless that request may be copied. */
  copies: Arrival[] | null;
}

/** Where a client's connection ends, at a broker. */
export interface ArrivalPoint {
  readonly brokerId: number;
  /** Whether the client has ended the connection. */
  readonly isGivenUp: () => boolean;
}

/** One request as a broker has received it. */
interface Arrival {
  readonly point: ArrivalPoint;
  /** Whether the client has neither got the response nor ended the connection. */
  readonly isWaiting: () => boolean;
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
  readonly #requested = new Map<string, Requested>();
  /** Of each broker: requests that it was to be sent. */
  readonly #callCounts = new Map<number, number>();
  readonly #lastArrived = new Map<number, number>();

  constructor(report: (violation: Violation) => void, hasLostResponses: () => boolean) {
    this.#report = report;
    this.#hasLostResponses = hasLostResponses;
  }

  wrap(transport: ProtocolTransport): ProtocolTransport {
    return {
      setups: transport.setups,
      connect: (signal) => transport.connect(signal),
      close: () => transport.close(),
      metadata: (topics, options) => transport.metadata(topics, options),
      initProducerId: () => transport.initProducerId(),
      produce: (brokerId, request) =>
        this.#watch(transport.produce(brokerId, request), this.#request(brokerId, request)),
      request: (brokerId, api, body, options) => this.#watch(transport.request(brokerId, api, body, options), []),
    };
  }

  async #watch<T>(response: Promise<T>, requested: readonly Requested[]): Promise<T> {
    try {
      return await response;
    } catch (error) {
      this.#failed(requested, error);
      throw error;
    } finally {
      for (const each of requested) each.copies = null;
    }
  }

  /** Reads what arrives at each end of one connection. */
  at(point: ArrivalPoint): Record<'atBroker' | 'atClient', (chunk: Buffer) => void> {
    const answered = new Set<number>();
    return {
      atBroker: readFrames((frame) => this.#arrived(frame, point, answered)),
      atClient: readFrames((frame) => frame.length >= 4 && answered.add(frame.readInt32BE(0))),
    };
  }

  #request(brokerId: number, { partitions, mayBeCopied }: ProduceRequest): readonly Requested[] {
    const callIndex = (this.#callCounts.get(brokerId) ?? 0) + 1;
    this.#callCounts.set(brokerId, callIndex);
    return partitions.map(({ partition, batch }) => {
      const key = keyOf(partition, batch);
      const requested = this.#requested.get(key) ?? { callIndex, times: 0, arrivals: 0, copies: null };
      requested.callIndex = callIndex;
      requested.times++;
      requested.copies = mayBeCopied ? [] : null;
      this.#requested.set(key, requested);
      return requested;
    });
  }

  #failed(batches: readonly Requested[], error: unknown): void {
    if (!(error instanceof TransportError)) return;
    if (error.code === 'MALFORMED_REPLY' && !this.#hasLostResponses())
      this.#report({ property: 'T1: what an honest broker returns is understood', message: error.message });
    if (error.sent === 'maybe') return;
    for (const requested of batches) {
      requested.times--;
      if (requested.arrivals > requested.times)
        this.#report({ property: 'T2: what is reported as not sent never arrives', message: error.message });
    }
  }

  #arrived(frame: Buffer, point: ArrivalPoint, answered: ReadonlySet<number>): void {
    const { brokerId, isGivenUp } = point;
    const { apiKey, version, correlationId } = peekRequest(frame)!;
    if (apiKey !== produce.key) return;
    const { acks, topicData } = produce.decodeRequest(version, frame).body;
    if (isGivenUp() && acks !== 0)
      this.#report({ property: 'T4: nothing arrives that was given up', message: `a request at broker ${brokerId}` });
    const arrival: Arrival = { point, isWaiting: () => !isGivenUp() && !answered.has(correlationId) };
    for (const { partitionData } of topicData) {
      for (const { index, records } of partitionData) this.#batchArrived(arrival, index, records![0]!);
    }
  }

  #batchArrived(arrival: Arrival, partition: number, batch: Uint8Array): void {
    const { brokerId } = arrival.point;
    const requested = this.#requested.get(keyOf(partition, batch));
    const earlier = requested?.copies ?? [];
    // Rule T1 allows a copy on a new connection while the request still waits on another. A repetition after a failure is no copy.
    const isCopy =
      earlier.every(({ point }) => point !== arrival.point && point.brokerId === brokerId) &&
      earlier.some(({ isWaiting }) => isWaiting());
    earlier.push(arrival);
    if (isCopy) return;
    const what = `a batch for partition ${partition} at broker ${brokerId}`;
    if (requested === undefined || ++requested.arrivals > requested.times) {
      this.#report({ property: 'T1: a transport sends nothing by itself', message: what });
      return;
    }
    if (requested.callIndex < (this.#lastArrived.get(brokerId) ?? 0))
      this.#report({ property: 'T3: requests arrive in the order of the calls', message: what });
    this.#lastArrived.set(brokerId, requested.callIndex);
  }
}

function readFrames(onFrame: (frame: Buffer) => void): (chunk: Buffer) => void {
  const frames = new FrameSplitter(frameBytesMax);
  return (chunk) => {
    frames.push(chunk);
    for (let frame = frames.next(); frame !== null; frame = frames.next()) onFrame(frame);
  };
}

/** The same batch has the same key, whichever attempt carries it. */
function keyOf(partition: number, batch: Uint8Array): string {
  const bytes = Buffer.from(batch.buffer, batch.byteOffset, batch.length);
  const { producerId, producerEpoch, baseSequence } = readNumbers(bytes);
  return `${partition} ${producerId} ${producerEpoch} ${baseSequence} ${bytes.readUInt32BE(crcAt)}`;
}
