import { readFileSync } from 'node:fs';
import { describeTransactions, fetch, offsetFetch } from '@sendonce/kafka-protocol';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import type { ProducerIdentity } from '@sendonce/producer-core/transport';
import { expect, it } from 'vitest';
import { createMemoryCluster } from '../cluster.ts';
import { groupId, TransactionClient, topic } from './transaction-client.testkit.ts';

type Step = readonly [operation: string, args: readonly unknown[], response: unknown];

const { scripts } = JSON.parse(
  readFileSync(new URL('../../vectors/transactions-kafka-4.1.json', import.meta.url), 'utf8'),
) as { scripts: { seed: number; transactionVersion: 1 | 2; steps: Step[] }[] };

const partitions = [0, 1];
const readCommitted = 1;
const concurrentTransactions = 51;

/** Plays a script's steps against a cluster, and returns its responses in the format of the recording. */
class Player {
  readonly #version: 1 | 2;
  readonly #client: TransactionClient;
  /** In the order in which the script sees them. */
  readonly #producerIds: bigint[] = [];

  constructor(version: 1 | 2) {
    this.#version = version;
    const runtime = createSimulatedRuntime({ seed: 1 });
    const topics = { [topic]: { partitions: partitions.length } };
    const cluster = createMemoryCluster({ brokers: 1, topics, profile: 'kafka-4', runtime });
    this.#client = new TransactionClient(cluster, runtime, version);
  }

  async play([operation, args]: Step): Promise<unknown> {
    const [id, first, second, third, fourth, fifth] = args as [string, ...number[]];
    if (operation === 'init') return this.#init(id, args[1] as [number, number] | null);
    if (operation === 'end') return this.#end(id, this.#identity(first!, second!), args[3] as boolean);
    if (operation === 'read') return this.#read();
    if (operation === 'state') return this.#state(id);
    if (operation === 'addOffsets')
      return { error: await this.#client.addOffsets(id, this.#identity(first!, second!)) };
    if (operation === 'commitOffset')
      return { error: await this.#client.commitOffset(id, this.#identity(first!, second!), third!, fourth!) };
    const identity = this.#identity(second!, third!);
    if (operation === 'add') return { error: await this.#client.add(id, identity, first) };
    const batch = { partition: first!, baseSequence: fourth!, count: fifth! };
    const { errorCode, baseOffset } = await this.#client.produce(id, identity, batch);
    return { error: errorCode, baseOffset: Number(baseOffset) };
  }

  async #init(id: string, given: [number, number] | null) {
    const identity = given && this.#identity(...given);
    let response = await this.#client.init(id, identity);
    // A transaction that was open is aborted first, and the client comes again.
    if (response.errorCode === concurrentTransactions) response = await this.#client.init(id, identity);
    return { error: response.errorCode, producer: this.#numberOf(response.producerId), epoch: response.producerEpoch };
  }

  async #end(id: string, identity: ProducerIdentity, isCommit: boolean) {
    const { errorCode, producerId, producerEpoch } = await this.#client.end(id, identity, isCommit);
    if (this.#version === 1) return { error: errorCode };
    return { error: errorCode, producer: this.#numberOf(producerId), epoch: producerEpoch };
  }

  async #read() {
    const fetched = await this.#client.request(fetch, 12, {
      maxWaitMs: 0,
      isolationLevel: readCommitted,
      topics: [{ topic, partitions: partitions.map((partition) => ({ partition, partitionMaxBytes: 1_000_000 })) }],
    });
    const committed = await this.#client.request(offsetFetch, 7, {
      groupId,
      topics: [{ name: topic, partitionIndexes: partitions }],
      requireStable: true,
    });
    return {
      partitions: fetched.responses[0]!.partitions.map(({ highWatermark, lastStableOffset, abortedTransactions }) => ({
        highWatermark: Number(highWatermark),
        lastStableOffset: Number(lastStableOffset),
        aborted: abortedTransactions!.map(({ producerId, firstOffset }) => [
          this.#numberOf(producerId),
          Number(firstOffset),
        ]),
      })),
      committed: committed.topics[0]!.partitions.map(({ errorCode, committedOffset }) =>
        errorCode === 0 ? Number(committedOffset) : { error: errorCode },
      ),
    };
  }

  async #state(id: string) {
    const { transactionStates } = await this.#client.request(describeTransactions, 0, { transactionalIds: [id] });
    const { errorCode, transactionState, producerId, producerEpoch, topics } = transactionStates[0]!;
    return {
      error: errorCode,
      state: transactionState,
      producer: this.#numberOf(producerId),
      epoch: producerEpoch,
      // The group's offsets are in a partition of their own, which was not recorded.
      partitions: topics.find((each) => each.topic === topic)?.partitions.toSorted() ?? [],
    };
  }

  #identity(producer: number, epoch: number): ProducerIdentity {
    return { producerId: this.#producerIds[producer]!, epoch };
  }

  #numberOf(producerId: bigint): number {
    if (producerId < 0n) return -1;
    if (!this.#producerIds.includes(producerId)) this.#producerIds.push(producerId);
    return this.#producerIds.indexOf(producerId);
  }
}

it.each(scripts)('script $seed gets the responses of Kafka 4.1', async ({ transactionVersion, steps }) => {
  const player = new Player(transactionVersion);
  for (const [index, step] of steps.entries())
    expect(await player.play(step), `step ${index}: ${JSON.stringify(step)}`).toEqual(step[2]);
});
