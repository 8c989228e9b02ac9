import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fetch as fetchApi, metadata, offsetCommit, produce } from '@sendonce/kafka-protocol';
import { decodeRecords, readBatchHeader } from '@sendonce/kafka-protocol/record-batch';
import { type Admin, Kafka, logLevel } from 'kafkajs';
import { onTestFinished } from 'vitest';
import { batchOf, type TestBatch } from '../testkit/batches.testkit.ts';
import { RawClient } from '../wire/raw-client.testkit.ts';
import { type DevBroker, type DevBrokerOptions, startDevBroker } from './dev-broker.ts';

/** Returns a path in a folder that is deleted after the test. */
export function newJournalPath(): string {
  const folder = mkdtempSync(join(tmpdir(), 'sendonce-journal-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return join(folder, 'kafka');
}

/** Copies the files of a running broker, which is what `kill -9` would leave. */
export function killedCopyOf(file: string): string {
  const copy = newJournalPath();
  cpSync(dirname(file), dirname(copy), { recursive: true });
  return copy;
}

export const kafkaOf = ({ brokers }: DevBroker): Kafka =>
  new Kafka({ brokers: [brokers], logLevel: logLevel.NOTHING, retry: { initialRetryTime: 10 } });

/** A development broker with two clients. */
export class Run implements AsyncDisposable {
  readonly broker: DevBroker;
  readonly admin: Admin;
  readonly raw: RawClient;

  static async start(file: string, options: Partial<DevBrokerOptions> = {}): Promise<Run> {
    const run = new Run(await startDevBroker({ file, port: 0, ...options }));
    await run.admin.connect();
    return run;
  }

  constructor(broker: DevBroker) {
    this.broker = broker;
    this.admin = kafkaOf(broker).admin();
    this.raw = new RawClient(broker.brokers);
  }

  async create(topic: string, numPartitions = 1, configs: Readonly<Record<string, string>> = {}): Promise<void> {
    const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value }));
    await this.admin.createTopics({ topics: [{ topic, numPartitions, configEntries }], waitForLeaders: false });
  }

  /** Sends a batch to partition 0, and returns its base offset. */
  async send(name: string, batch: TestBatch): Promise<number> {
    const topicData = [{ name, partitionData: [{ index: 0, records: [batchOf(batch)] }] }];
    const { responses } = await this.raw.request(produce, 9, { acks: -1, timeoutMs: 30_000, topicData });
    const { errorCode, errorMessage, baseOffset } = responses[0]!.partitionResponses[0]!;
    if (errorCode !== 0) throw new Error(`Produce failed with error ${errorCode}: ${errorMessage}`);
    return Number(baseOffset);
  }

  async describe(name: string) {
    const { clusterId, topics } = await this.raw.request(metadata, 12, { topics: [{ name }] });
    return { clusterId, ...topics[0]! };
  }

  async bounds(topic: string): Promise<[start: number, end: number]> {
    const { low, high } = (await this.admin.fetchTopicOffsets(topic)).find(({ partition }) => partition === 0)!;
    return [Number(low), Number(high)];
  }

  /** Fetches partition 0 as `read_committed` does. Each record is `OFFSET:VALUE`, and those of aborted transactions are included. */
  async read(topic: string) {
    const [start] = await this.bounds(topic);
    const topics = [{ topic, partitions: [{ partition: 0, fetchOffset: BigInt(start), partitionMaxBytes: 900_000 }] }];
    const request = { maxWaitMs: 0, minBytes: 0, maxBytes: 900_000, isolationLevel: 1, topics };
    const fetched = (await this.raw.request(fetchApi, 12, request)).responses[0]!.partitions[0]!;
    const records: string[] = [];
    const epochs: number[] = [];
    for (let rest = Buffer.concat([fetched.records ?? []].flat()); rest.length > 0;) {
      const bytes = rest.subarray(0, 12 + rest.readInt32BE(8));
      rest = rest.subarray(bytes.length);
      const header = readBatchHeader(bytes);
      epochs.push(header.partitionLeaderEpoch);
      if (!header.isControl)
        for (const { offset, value } of decodeRecords(bytes, header)) records.push(`${offset}:${value}`);
    }
    return { records, epochs, abortedAt: fetched.abortedTransactions?.map(({ firstOffset }) => Number(firstOffset)) };
  }

  async commit(
    groupId: string,
    topic: string,
    offset: number,
    { partition = 0, metadata = '' }: { partition?: number; metadata?: string | undefined } = {},
  ): Promise<void> {
    const partitions = [{ partitionIndex: partition, committedOffset: BigInt(offset), committedMetadata: metadata }];
    const topics = [{ name: topic, partitions }];
    await this.raw.request(offsetCommit, 8, { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics });
  }

  async committed(groupId: string, topic: string): Promise<number> {
    const [found] = await this.admin.fetchOffsets({ groupId, topics: [topic] });
    return Number(found!.partitions.find(({ partition }) => partition === 0)!.offset);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.raw[Symbol.dispose]();
    await this.admin.disconnect();
    await this.broker[Symbol.asyncDispose]();
  }
}
