import { TransportError } from '@sendonce/foundation';
import type { Api, Fields, Given, ValueOf } from '@sendonce/kafka-protocol';
import { addPartitionsToTxn, type ProtocolErrorName, protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ProtocolRequestOptions, ProtocolResponse, ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { expect, onTestFinished } from 'vitest';
import type { ProducerEvent } from '../hooks/hooks.ts';
import type { TransactionalProducerOptions } from '../options.ts';
import { createProducer } from '../producer/create-producer.ts';
import { createSimulatedRuntime, type SimulatedRuntime } from '../testing/index.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';
import type { Transaction, TransactionalProducer } from './abstract-transactional-producer.ts';

type Body = Record<string, unknown>;

/** What happens to the next request of a kind. `lost`: carried out, and its response never comes. */
export type Script = ProtocolErrorName | 'lost' | Promise<void>;

/**
 * A transport whose coordinators agree with everything, unless the test says otherwise. Produce requests get a response at once, too, unless
 * `onProduce` is another.
 */
export class CoordinatedTransport extends ScriptedTransport implements ProtocolTransport {
  /** The cluster's finalized feature. */
  transactionVersion: 1 | 2;
  /** The highest version of AddPartitionsToTxn, which is 3 before Kafka 3.6. */
  addPartitionsVersion = 5;
  producerId = 7n;
  epoch = 0;
  /** The state that DescribeTransactions reports. */
  transactionState = 'CompleteAbort';
  /** The kinds of the requests so far, with what matters of each. */
  readonly log: string[] = [];
  readonly bodies: { readonly name: string; readonly version: number; readonly body: Body }[] = [];
  readonly #scripts = new Map<string, Script[]>();

  constructor(transactionVersion: 1 | 2, topics?: Record<string, number[]>) {
    super(topics);
    this.transactionVersion = transactionVersion;
    this.onProduce = (request) => {
      this.log.push('Produce');
      request.respond();
    };
  }

  /** Sets the outcomes of the next requests of this kind, in order. */
  next(name: string, ...scripts: Script[]): void {
    this.#scripts.set(name, [...(this.#scripts.get(name) ?? []), ...scripts]);
  }

  /** From now on, requests of the kind get responses again. */
  forget(name: string): void {
    this.#scripts.delete(name);
  }

  /**
   * The coordinator times out the open transaction, and refuses its producer from then on, as brokers before 4.0 do. `newer`: another process has
   * taken over the id since.
   */
  fence(newer: 'newer' | 'nobody'): void {
    this.epoch += newer === 'newer' ? 2 : 1;
    for (const name of ['commit', 'abort', 'InitProducerId']) this.next(name, 'PRODUCER_FENCED');
  }

  /** The log since the last call. */
  requestNames(): string[] {
    return this.log.splice(0);
  }

  async request<Q extends Fields, R extends Fields>(
    _brokerId: number | null,
    api: Api<Q, R>,
    given: Given<ValueOf<Q>>,
    { versions = api.versions }: ProtocolRequestOptions,
  ): Promise<ProtocolResponse<R>> {
    const body = given as Body;
    const version = Math.min(versions.max, api.versions.max);
    // As it would be on the wire: a field that the version lacks is not there.
    const sent = Buffer.concat(api.encodeRequest(version, { correlationId: 0, clientId: null }, given));
    this.bodies.push({ name: api.name, version, body: api.decodeRequest(version, sent.subarray(4)).body as Body });
    const isEnd = api.name === 'EndTxn';
    const name = isEnd ? (body.committed === true ? 'commit' : 'abort') : api.name;
    if (!['FindCoordinator', 'ApiVersions'].includes(name)) this.log.push(name);
    const script = this.#scripts.get(name)?.shift();
    if (script instanceof Promise) await script;
    if (script === 'lost') {
      this.#respond(name, version, body, 0);
      throw new TransportError('The connection was reset.', { sent: 'maybe' });
    }
    const errorCode = typeof script === 'string' ? protocolErrorCodes[script] : 0;
    const response = this.#respond(name, version, body, errorCode) as Given<ValueOf<R>>;
    const bytes = Buffer.concat(api.encodeResponse(version, 0, response));
    return { version, body: api.decodeResponse(version, bytes.subarray(4)).body };
  }

  #nextEpoch(): void {
    this.epoch++;
    if (this.epoch < 32_767) return;
    this.producerId++;
    this.epoch = 0;
  }

  #respond(name: string, version: number, body: Body, errorCode: number): Body {
    switch (name) {
      case 'ApiVersions': {
        const level = this.transactionVersion;
        return {
          apiKeys: [{ apiKey: addPartitionsToTxn.key, maxVersion: this.addPartitionsVersion }],
          finalizedFeatures: [{ name: 'transaction.version', minVersionLevel: 0, maxVersionLevel: level }],
        };
      }
      case 'FindCoordinator':
        return { coordinators: [{ key: body.key, nodeId: 1, host: '127.0.0.1', port: 9_092, errorCode }] };
      case 'InitProducerId':
        if (errorCode === 0) this.#nextEpoch();
        return { errorCode, producerId: this.producerId, producerEpoch: this.epoch };
      case 'AddPartitionsToTxn':
        return {
          resultsByTopicV3AndBelow: (body.v3AndBelowTopics as { name: string; partitions: number[] }[]).map(
            ({ name: topic, partitions }) => ({
              name: topic,
              resultsByPartition: partitions.map((partitionIndex) => ({
                partitionIndex,
                partitionErrorCode: errorCode,
              })),
            }),
          ),
        };
      case 'DescribeTransactions': {
        const { epoch: producerEpoch, producerId, transactionState } = this;
        return {
          transactionStates: [{ transactionalId: 'billing-1', errorCode, producerId, producerEpoch, transactionState }],
        };
      }
      case 'TxnOffsetCommit':
        return {
          topics: (body.topics as { name: string; partitions: { partitionIndex: number }[] }[]).map((topic) => ({
            name: topic.name,
            partitions: topic.partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
          })),
        };
      default:
        if (version >= 5 && errorCode === 0) this.#nextEpoch();
        return { errorCode, producerId: this.producerId, producerEpoch: this.epoch };
    }
  }
}

export interface TransactionBench {
  readonly runtime: SimulatedRuntime;
  readonly transport: CoordinatedTransport;
  readonly producer: TransactionalProducer;
  readonly events: ProducerEvent[];
}

/** A transactional producer on virtual time. Its startup requests are cleared from the log. */
export async function transactionBench(
  transactionVersion: 1 | 2,
  options: Partial<TransactionalProducerOptions> = {},
  transport = new CoordinatedTransport(transactionVersion, { payments: [1, 2], invoices: [1] }),
): Promise<TransactionBench> {
  const runtime = createSimulatedRuntime({ seed: 7 });
  const events: ProducerEvent[] = [];
  const creating = createProducer({
    transport,
    runtime,
    transactionalId: 'billing-1',
    logger: { info: () => {}, warn: () => {} },
    hooks: { onEvent: (event) => void events.push(event) },
    ...options,
  });
  await runtime.settle();
  const producer = await creating;
  transport.requestNames();
  onTestFinished(async () => {
    const closing = producer.close({ timeoutMs: 0 });
    await runtime.advance(1);
    await closing;
  });
  return { runtime, transport, producer, events };
}

/** Runs a transaction to its end on virtual time. */
export async function run<T>(
  { producer, runtime }: TransactionBench,
  work: (tx: Transaction) => Promise<T> | T,
): Promise<T> {
  return await runtime.runUntilSettled(producer.transaction(work));
}

/** As `run`, for one that fails. */
export async function failureOf(bench: TransactionBench, work: (tx: Transaction) => unknown): Promise<unknown> {
  return await run(bench, work).then(
    () => expect.unreachable('it was committed'),
    (error: unknown) => error,
  );
}
