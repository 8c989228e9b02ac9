import {
  type Api,
  addOffsetsToTxn,
  addPartitionsToTxn,
  endTxn,
  type Fields,
  type Given,
  initProducerId,
  produce,
  txnOffsetCommit,
  type ValueOf,
} from '@sendonce/kafka-protocol';
import type { SimulatedRuntime } from '@sendonce/producer-core/testing';
import type { ProducerIdentity, ProtocolTransport } from '@sendonce/producer-core/transport';
import type { MemoryCluster } from '../cluster.ts';
import { batchOf } from '../testkit/batches.testkit.ts';

export const topic = 'payments';
export const groupId = 'billing';

/** Sends requests to a cluster as a client with transactions does, one request at a time, and gives the responses as they are. */
export class TransactionClient {
  readonly #cluster: MemoryCluster;
  readonly #runtime: SimulatedRuntime;
  readonly #transport: ProtocolTransport;
  readonly #version: 1 | 2;
  /** The coordinator of every id, while there is one broker. */
  coordinator = 1;

  constructor(cluster: MemoryCluster, runtime: SimulatedRuntime, version: 1 | 2) {
    this.#cluster = cluster;
    this.#runtime = runtime;
    this.#transport = cluster.transport();
    this.#version = version;
  }

  request<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    version: number,
    body: Given<ValueOf<Q>>,
    brokerId?: number,
  ): Promise<ValueOf<R>> {
    return this.#runtime.runUntilSettled(this.send(api, version, body, brokerId));
  }

  /** Without waiting for the response. */
  async send<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    version: number,
    body: Given<ValueOf<Q>>,
    brokerId = this.coordinator,
  ): Promise<ValueOf<R>> {
    const options = { timeoutMs: 60_000, connection: api.name, versions: { min: version, max: version } };
    return (await this.#transport.request(brokerId, api, body, options)).body;
  }

  init(transactionalId: string, identity: ProducerIdentity | null = null, transactionTimeoutMs = 60_000) {
    const { producerId, epoch } = identity ?? { producerId: -1n, epoch: -1 };
    return this.request(initProducerId, 4, { transactionalId, transactionTimeoutMs, producerId, producerEpoch: epoch });
  }

  /** A new instance, which comes again while the transaction of the one before is aborted. */
  async start(transactionalId: string, transactionTimeoutMs = 60_000): Promise<ProducerIdentity> {
    for (;;) {
      const response = await this.init(transactionalId, null, transactionTimeoutMs);
      if (response.errorCode === 0) return { producerId: response.producerId, epoch: response.producerEpoch };
      if (response.errorCode !== 51) throw new Error(`InitProducerId returned ${response.errorCode}`);
      await this.#runtime.advance(20);
    }
  }

  /** Returns an error code, as do those below that say nothing else. */
  async add(transactionalId: string, { producerId, epoch }: ProducerIdentity, partition = 0): Promise<number> {
    const { resultsByTopicV3AndBelow: results } = await this.request(addPartitionsToTxn, 3, {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: epoch,
      v3AndBelowTopics: [{ name: topic, partitions: [partition] }],
    });
    return results[0]!.resultsByPartition[0]!.partitionErrorCode;
  }

  async produce(
    transactionalId: string,
    { producerId, epoch }: ProducerIdentity,
    { partition = 0, baseSequence = 0, count = 1, value = 'x' } = {},
  ) {
    const batch = batchOf({ producerId, epoch, baseSequence, count, value, isTransactional: true });
    const { responses } = await this.request(
      produce,
      this.#version === 1 ? 11 : 12,
      {
        transactionalId,
        acks: -1,
        timeoutMs: 1_000,
        topicData: [{ name: topic, partitionData: [{ index: partition, records: [batch] }] }],
      },
      this.#cluster.partition(topic, partition).leader,
    );
    return responses[0]!.partitionResponses[0]!;
  }

  async addOffsets(transactionalId: string, { producerId, epoch }: ProducerIdentity): Promise<number> {
    const body = { transactionalId, producerId, producerEpoch: epoch, groupId };
    return (await this.request(addOffsetsToTxn, 3, body)).errorCode;
  }

  async commitOffset(
    transactionalId: string,
    { producerId, epoch }: ProducerIdentity,
    partitionIndex: number,
    offset: number,
  ): Promise<number> {
    const { topics } = await this.request(txnOffsetCommit, this.#version === 1 ? 4 : 5, {
      transactionalId,
      groupId,
      producerId,
      producerEpoch: epoch,
      topics: [{ name: topic, partitions: [{ partitionIndex, committedOffset: BigInt(offset) }] }],
    });
    return topics[0]!.partitions[0]!.errorCode;
  }

  end(transactionalId: string, { producerId, epoch }: ProducerIdentity, committed: boolean) {
    const body = { transactionalId, producerId, producerEpoch: epoch, committed };
    return this.request(endTxn, this.#version === 1 ? 4 : 5, body);
  }
}
