import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { groupActionFor } from '../group/group-errors.ts';
import type { OffsetTransaction, TransactionRunner } from '../model/transaction-runner.ts';
import { CommitState } from '../partition/commit-state.ts';
import { Committer } from '../partition/committer.ts';
import type { KeyQueues } from '../partition/key-queues.ts';
import type { Partition } from '../partition/partition.ts';
import { Condition } from '../time/condition.ts';

/** What a committer reads of a partition, with a real commit state. Its first five messages are handled. */
export class StubPartition {
  readonly topic: string;
  readonly partition: number;
  readonly name: string;
  readonly topicTag = null;
  readonly pauseMark = null;
  readonly handling = {
    handledTo: 5,
    passedTo: 5,
    readTo: 5,
    isBusy: false,
    keyQueues: null,
    list: null as KeyQueues | null,
  };
  readonly fetching = { firstEndOffset: 100, epochs: { before: (offset: number) => (offset <= 5 ? 2 : 3) } };
  readonly commits = new CommitState(this as unknown as Partition);
  topicId: string | undefined;
  state = 'active';
  isActive = true;
  hasWork = true;
  isConfirmed = true;
  wakeUps = 0;

  constructor(partition = 0, topic = 'payments') {
    this.topic = topic;
    this.partition = partition;
    this.name = `${topic}-${partition}`;
  }

  wake(): void {
    this.wakeUps++;
  }

  isTopicUnconfirmed(): boolean {
    return !this.isConfirmed;
  }

  confirmTopic(): void {
    this.isConfirmed = true;
  }
}

interface Entry {
  readonly partitionIndex: number;
  readonly committedOffset: bigint;
  readonly committedLeaderEpoch: number;
  readonly committedMetadata: string;
}

type ErrorName = keyof typeof protocolErrorCodes;

/** A committer of two partitions. Each OffsetCommit or transaction takes 10 ms. */
export function setUp({ intervalMs = 0 as number | null, inTransactions = false } = {}) {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const startMs = runtime.monotonicMs();
  const pause = (ms: number) => new Promise<void>((resolve) => void runtime.schedule(ms, resolve));
  const [first, second] = [new StubPartition(0), new StubPartition(1)];
  const member = { generation: 1, state: 'stable' };
  const membership = {
    current: member,
    get identity() {
      return { groupId: 'ledger', memberId: 'm', generationId: member.generation, groupInstanceId: null };
    },
  };
  const closing = new Condition(runtime);
  const supervisor = {
    isClosed: false,
    keepRunning: (task: () => Promise<void>) => task(),
    watch: () => {},
    sleep: (ms: number) => closing.wait(ms),
  };
  const close = (): void => {
    supervisor.isClosed = true;
    closing.notify();
  };
  const broker = {
    /** What the next commits throw. */
    failure: null as Error | null,
    /** The response's entries, in place of a success for each partition. */
    response: null as [partition: number, error: ErrorName][] | null,
    /** The broker's `offset.metadata.max.bytes`. */
    metadataMax: 4_096,
    /** The last entry that the broker has accepted for each partition. */
    stored: new Map<number, Entry>(),
    /** The last OffsetCommit request. */
    request: {},
    isTopicMissing: false,
    maxVersion: 0,
    /** The committed offsets, each written as `partition:offset`. */
    commits: [] as string[],
    startedAtMs: [] as number[],
    /** The last call of `consumed` in a transaction. */
    consumed: {},
  };
  /** The sources that have an error, with its grace period. */
  const errors = new Map<string, number>();
  /** Every reported error, and the code of every warning. */
  const reports: unknown[] = [];
  const errorOf = (entry: Entry): ErrorName =>
    entry.committedMetadata.length > broker.metadataMax ? 'OFFSET_METADATA_TOO_LARGE' : 'NONE';
  const begin = (): Promise<void> => {
    broker.startedAtMs.push(runtime.monotonicMs() - startMs);
    return pause(10);
  };
  const request = async (
    _: unknown,
    body: { topics: { name: string; topicId?: string; partitions: Entry[] }[] },
    { versions: { max } }: { versions: { max: number } },
  ) => {
    const { topics } = body;
    broker.request = body;
    const entries = topics.flatMap(({ partitions }) => partitions);
    broker.maxVersion = max;
    broker.commits.push(...entries.map((entry) => `${entry.partitionIndex}:${entry.committedOffset}`));
    await begin();
    if (broker.failure !== null) throw broker.failure;
    for (const entry of entries)
      if (broker.response === null && errorOf(entry) === 'NONE') broker.stored.set(entry.partitionIndex, entry);
    const responses = topics.map(({ name, topicId, partitions }) => ({
      ...(max < 10 ? { name } : { topicId }),
      partitions: (broker.response ?? partitions.map((entry) => [entry.partitionIndex, errorOf(entry)] as const)).map(
        ([partitionIndex, error]) => ({ partitionIndex, errorCode: protocolErrorCodes[error] }),
      ),
    }));
    return { version: max, body: { topics: responses } };
  };
  const consumed: OffsetTransaction['consumed'] = (group, messages) => {
    broker.consumed = { group, messages };
    broker.commits.push(...messages.map(({ partition, nextOffset }) => `${partition}:${nextOffset}`));
  };
  const transactions: TransactionRunner = {
    async transaction(work) {
      await begin();
      await work({ consumed } as OffsetTransaction);
      if (broker.failure !== null) throw broker.failure;
    },
  };
  const committer = new Committer({
    groupId: 'ledger',
    runtime,
    membership,
    supervisor,
    intervalMs,
    transactions: inTransactions ? transactions : undefined,
    partitions: new Map([first, second].map((each) => [each.name, each])),
    cluster: { isMissing: () => broker.isTopicMissing, refreshAfterNow: async () => {} },
    coordinator: { request, actionFor: groupActionFor },
    errors: {
      find: (source: string) => errors.has(source),
      failed: (source: string, error: unknown, graceMs: number) => {
        errors.set(source, graceMs);
        reports.push(error);
      },
      happened: (_source: string, _reason: string, code: string) => reports.push(code),
      ended: (source: string) => errors.delete(source),
    },
  } as never);
  const start = (partitions = [first, second]) => committer.commit(partitions as unknown as Partition[]);
  const commit = (partitions = [first, second]) => runtime.runUntilSettled(start(partitions));
  const advance = (ms: number) => runtime.runUntilSettled(pause(ms));
  return { committer, first, second, member, broker, errors, reports, start, commit, advance, pause, close };
}
