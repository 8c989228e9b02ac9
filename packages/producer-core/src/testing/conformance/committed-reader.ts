import assert from 'node:assert/strict';
import { fetch, offsetFetch } from '@sendonce/kafka-protocol';
import { decodeRecords, readBatches } from '@sendonce/kafka-protocol/record-batch';
import { lookUpCoordinator, type ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { eventually, leaderOf, longTimeoutMs } from './case-support.ts';
import type { ConformanceEnvironment } from './environment.ts';

const options = { timeoutMs: longTimeoutMs, connection: 'committed' };
/** The last one that knows topics by their names. */
const fetchVersions = { min: 4, max: 12 };
const readCommitted = 1;

/** What a topic's first partition shows to readers of committed records. */
export class CommittedReader {
  readonly #environment: ConformanceEnvironment;
  readonly #transport: ProtocolTransport;
  readonly #topic: string;

  constructor(environment: ConformanceEnvironment, transport: ProtocolTransport, topic: string) {
    this.#environment = environment;
    this.#transport = transport;
    this.#topic = topic;
  }

  async #fetch() {
    const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1_000_000 }];
    const { body } = await this.#transport.request(
      await leaderOf(this.#transport, this.#topic, 0),
      fetch,
      { maxWaitMs: 0, isolationLevel: readCommitted, topics: [{ topic: this.#topic, partitions }] },
      { ...options, versions: fetchVersions },
    );
    return body.responses[0]!.partitions[0]!;
  }

  /** Resolves when no transaction holds readers up: every one has its marker. */
  async untilNothingIsOpen(): Promise<void> {
    await eventually(this.#environment, 'every transaction has ended', async () => {
      const { errorCode, highWatermark, lastStableOffset } = await this.#fetch();
      return errorCode === 0 && lastStableOffset === highWatermark;
    });
  }

  /** The values, once nothing is open. */
  async values(): Promise<string[]> {
    await this.untilNothingIsOpen();
    const { abortedTransactions, records } = await this.#fetch();
    const aborted = [...(abortedTransactions ?? [])];
    const values: string[] = [];
    for (const { header, bytes } of readBatches(Buffer.concat(records ?? []))) {
      const { baseOffset, isControl, isTransactional, producerId } = header;
      const index = aborted.findIndex((each) => each.producerId === producerId && each.firstOffset <= baseOffset);
      // Its marker ends the aborted transaction, and the producer's next one may be committed.
      if (isControl && index >= 0) aborted.splice(index, 1);
      if (isControl || (isTransactional && index >= 0)) continue;
      for (const { value } of decodeRecords(bytes, header)) values.push(Buffer.from(value ?? '').toString());
    }
    return values;
  }

  /** The group's committed offset in the topic's first partition; -1n while it has nothing committed. */
  async committedOffset(groupId: string): Promise<bigint> {
    let committed = -1n;
    await eventually(this.#environment, 'the group says where it is', async () => {
      const { errorCode, nodeId } = await lookUpCoordinator(this.#transport, { key: groupId, keyType: 0 }, options);
      if (errorCode !== 0) return false;
      const { body } = await this.#transport.request(
        nodeId,
        offsetFetch,
        { groupId, topics: [{ name: this.#topic, partitionIndexes: [0] }], requireStable: true },
        { ...options, versions: { min: 7, max: 7 } },
      );
      const response = body.topics[0]?.partitions[0];
      committed = response?.committedOffset ?? -1n;
      return body.errorCode === 0 && response?.errorCode === 0;
    });
    assert.ok(committed >= -1n);
    return committed;
  }
}
