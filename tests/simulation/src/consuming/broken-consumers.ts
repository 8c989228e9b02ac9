import type { Patch } from '../patched-sources.ts';
import { brokenHandovers } from './handovers/broken-handovers.ts';
import type { BrokenConsumer } from './planted-bug.ts';

const inOrder = 'consumer/src/work/in-order.ts';
const byKey = 'consumer/src/work/by-key.ts';
const inBatches = 'consumer/src/work/in-batches.ts';
const assignedPartitions = 'consumer/src/partition/assigned-partitions.ts';
const committer = 'consumer/src/partition/committer.ts';
const groupLoop = 'consumer/src/group-loop.ts';
const assignment = 'consumer/src/group/assignment.ts';
const fetchState = 'consumer/src/fetch/fetch-state.ts';
const classicMember = 'consumer/src/group/classic-member.ts';

const trustsAnyCommit: Patch = {
  file: 'consumer/src/partition/start-offsets.ts',
  find: 'if (cluster !== undefined) await dropOfOtherTopics(found, cluster);',
  replace: '',
};

const seedsMax = 100;
/** Seeds of operations are short, and each fault needs several operations to coincide. `seeds.long.test.ts` shows that these pass without patches. */
const operations = { mode: 'operations', seedsMax: 600 } as const;
const stalls = { rule: 'H1', mode: 'stalls', seedsMax } as const;

/** Ways to lose messages, to pass them over or to handle them twice, most of them seen in real clients. */
export const brokenConsumers: readonly BrokenConsumer[] = [
  ...brokenHandovers,
  {
    name: 'a message is committed before its handler has ended',
    rule: 'H2',
    mode: 'calm',
    seedsMax,
    patches: [
      {
        file: inOrder,
        find: 'const handling = this.#start(',
        replace: 'this.#finish(messages[index]!, token); const handling = this.#start(',
      },
    ],
  },
  {
    name: 'what was fetched is committed, not what was handled',
    rule: 'H2',
    mode: 'calm',
    seedsMax,
    patches: [
      {
        file: committer,
        find: 'committedOffset: BigInt(handledTo),',
        replace: 'committedOffset: BigInt(fetching.offset),',
      },
    ],
  },
  {
    name: 'a message that is tried again lets later ones pass',
    rule: 'H3',
    mode: 'calm',
    seedsMax,
    patches: [
      {
        file: inOrder,
        find: 'if (!(await this.#deps.failureHandler.settle(messages[index]!, thrown, token))) break;',
        replace: 'void this.#deps.failureHandler.settle(messages[index]!, thrown, token);',
      },
    ],
  },
  {
    name: 'heartbeats wait for the handler',
    rule: 'H5',
    mode: 'calm',
    seedsMax,
    patches: [
      {
        file: groupLoop,
        find: 'const lateMs = runtime.monotonicMs() - dueMs;',
        replace:
          'const lateMs = runtime.monotonicMs() - dueMs; if (assigned.list.some(({ handling }) => handling.isBusy)) continue;',
      },
    ],
  },
  {
    name: 'a partition is given up while its handler runs',
    rule: 'H5',
    mode: 'calm',
    seedsMax,
    patches: [
      {
        file: assignedPartitions,
        find: 'await drain.wait(Promise.all(',
        replace: 'void drain.wait(Promise.all(',
      },
    ],
  },
  {
    name: 'a partition is given up without a last commit',
    rule: 'H5',
    mode: 'calm',
    seedsMax,
    patches: [
      {
        file: assignedPartitions,
        find: 'const action = await committer.commit(partitions);',
        replace: "const action = 'none';",
      },
    ],
  },
  {
    name: 'a new owner begins before the old one has let go',
    rule: 'H5',
    mode: 'calm',
    seedsMax,
    patches: [
      {
        file: assignment,
        find: 'isCooperative(protocol) ? cooperative :',
        replace: 'isCooperative(protocol) ? balance :',
      },
    ],
  },
  {
    name: 'a member that the group continued without keeps its partitions',
    rule: 'H5',
    mode: 'rough',
    seedsMax,
    patches: [{ file: groupLoop, find: 'if (isOut) this.#deps.assigned.lose(error.message);', replace: '' }],
  },
  {
    name: 'a member that is still in its group commits a partition that it has given up',
    rule: 'H5',
    mode: 'calm',
    seedsMax,
    patches: [
      {
        file: committer,
        find: 'const dirty = partitions.filter((partition) => this.#needsCommit(partition));',
        replace: `const ever = (this.ever ??= new Set());
        for (const each of this.#assigned) ever.add(each);
        const dirty = [...ever].filter(({ handling }) => handling.handledTo >= 0);`,
      },
    ],
  },
  {
    name: 'a commit that was refused counts as done',
    rule: 'H2',
    mode: 'calm',
    seedsMax,
    patches: [
      {
        file: committer,
        find: "if (action === 'none') {",
        replace: 'if (true) {',
      },
    ],
  },
  {
    name: 'with concurrency messages of one key run at once',
    rule: 'H2',
    mode: 'calm',
    seedsMax,
    patches: [
      {
        file: byKey,
        find: 'const before = key === null ? undefined : this.#lastOfKey.get(key);',
        replace: 'const before = undefined;',
      },
    ],
  },
  {
    name: 'with concurrency the newest message that is done is committed',
    rule: 'H2',
    mode: 'calm',
    seedsMax,
    patches: [
      {
        file: byKey,
        find: 'while (this.#open.peek()?.isDone) {',
        replace: 'while (this.#open.toArray().some(({ isDone }) => isDone)) {',
      },
    ],
  },
  {
    name: 'the message that makes its batch fail is passed over',
    rule: 'H1',
    mode: 'calm',
    seedsMax,
    patches: [
      {
        file: inBatches,
        find: 'if (!(await failureHandler.settle(part[0]!, failure, token))) return false;',
        replace: '',
      },
    ],
  },
  {
    name: 'a partition is fetched again while a fetch of it is in flight',
    rule: 'H7',
    mode: 'calm',
    seedsMax,
    patches: [
      {
        file: fetchState,
        find: 'if (entry === null || entry.epochs !== this.partition.fetching.epochs) return false;',
        replace: 'if (entry === null || this.servedAt >= 0) return false;',
      },
      {
        file: fetchState,
        find: 'const { state, fetching } = this.partition;',
        replace: 'const { state, fetching } = this.partition;\n    if (state === "running") return true;',
      },
    ],
  },
  {
    name: 'a static member that is redeployed with other topics keeps its old assignment',
    rule: 'H1',
    ...operations,
    patches: [{ file: classicMember, find: 'if (isOutdated) return this.join(owned, loseAll);', replace: '' }],
  },
  {
    name: 'the leader ignores topics that only other members subscribe to',
    rule: 'H1',
    ...operations,
    patches: [{ file: 'consumer/src/topic-watch.ts', find: 'cluster.watch(assignedCounts.keys());', replace: '' }],
  },
  {
    name: 'a static leader misses partitions that were added while it was down',
    rule: 'H1',
    ...operations,
    patches: [
      {
        file: classicMember,
        find: 'if (assignment.basis !== null) this.assignedCounts = assignment.basis.partitionCounts;',
        replace: '',
      },
    ],
  },
  {
    name: 'a static member resumes an assignment from the middle of a cooperative rebalance',
    rule: 'H1',
    ...operations,
    patches: [{ file: classicMember, find: ' && isFinal ?', replace: ' ?' }],
  },
  {
    name: 'a running consumer does not notice that the database lost its last transactions',
    rule: 'H1',
    ...operations,
    patches: [
      {
        file: 'consumer/src/attempt/read-position.ts',
        find: 'const expectedOffset = reading === null ? undefined : BigInt(concurrent?.expectedOffset ?? reading.storedTo);',
        replace: 'const expectedOffset = undefined;',
      },
      { file: 'consumer/src/store/store-watch.ts', find: 'if (before.length === 0) return;', replace: 'return;' },
    ],
  },
  {
    name: 'a transaction leaves its offset to the checkpoint although the previous key is lost',
    rule: 'H1',
    ...operations,
    patches: [
      {
        file: 'consumer-dedup/src/failover/checkpoints.ts',
        find: 'transaction.hasExpectedKey === true ? chain : null',
        replace: 'chain',
      },
    ],
  },
  {
    name: 'with concurrency a checkpoint passes a lost key',
    rule: 'H1',
    ...operations,
    patches: [
      { file: 'consumer-dedup/src/failover/concurrent-checkpoints.ts', find: 'missing.has(key)', replace: 'false' },
    ],
  },
  {
    name: 'an offset is committed to Kafka before its checkpoint',
    rule: 'H2',
    ...operations,
    patches: [{ file: committer, find: 'commits.checkpoint === null', replace: 'true' }],
  },
  {
    name: 'a message of a rolled-back shared transaction counts as handled',
    rule: 'H1',
    ...operations,
    patches: [
      {
        file: 'consumer/src/attempt/shared-transaction.ts',
        find: 'this.#runAlone(delivery, call)',
        replace: "{ status: 'processed' }",
      },
    ],
  },
  {
    name: 'a position is not validated after a leader change, so log truncation skips records',
    rule: 'H1',
    ...operations,
    patches: [
      {
        file: fetchState,
        find: 'return epoch >= 0 && epochs.last >= 0 && epoch !== epochs.last && epoch !== validatedBy?.epoch;',
        replace: 'return false;',
      },
    ],
  },
  {
    name: "from: 'latest' also applies to partitions that are added later",
    rule: 'H1',
    ...operations,
    patches: [
      {
        file: 'consumer/src/start/uncommitted.ts',
        find: "begin(having(true), 'earliest')",
        replace: 'begin(having(true), fromOf(topic))',
      },
    ],
  },
  {
    name: 'the offset of a deleted topic is committed to the recreated one, and used there',
    rule: 'H1',
    ...operations,
    patches: [
      { file: committer, find: ' && !this.#deps.cluster.isMissing(topic)', replace: '' },
      { file: committer, find: 'await confirmTopics(this.#deps, partitions);', replace: ';' },
      trustsAnyCommit,
    ],
  },
  {
    name: 'a commit that was in flight while its topic was recreated is trusted',
    rule: 'H1',
    ...operations,
    patches: [trustsAnyCommit],
  },
  {
    name: 'a running partition keeps its position when its topic is recreated',
    rule: 'H1',
    ...operations,
    patches: [
      {
        file: 'consumer/src/partition/partition.ts',
        find: 'this.#incarnation ??= incarnation;',
        replace: 'this.#incarnation = incarnation;',
      },
    ],
  },
  {
    name: 'an unchanged offset is never committed again, so it expires in a restart',
    rule: 'H2',
    ...operations,
    patches: [
      {
        file: 'consumer/src/partition/commit-state.ts',
        find: "this.#renewal = evenIfRevoked ? 'evenIfRevoked' : 'unlessRevoked';",
        replace: '',
      },
    ],
  },
  {
    name: 'with transactions, offsets are also sent in plain commits, which may arrive late',
    rule: 'X7',
    ...operations,
    patches: [
      { file: 'consumer/src/consumer.ts', find: 'pipeline.transactionQueue', replace: 'undefined' },
      {
        file: 'consumer/src/attempt/transaction-queue.ts',
        find: 'partition.commits.committed(Number(messages.at(-1)!.offset) + 1);',
        replace: '',
      },
      { file: committer, find: 'this.#unacknowledgedIn = generation;', replace: '' },
    ],
  },
  {
    name: 'a partition is not fetched again after resume(), and nothing reports an error',
    ...stalls,
    patches: [
      {
        file: 'consumer/src/fetch/fetcher.ts',
        find: "if (partition.state !== 'running' ||",
        replace: `partition.wasPaused ||= partition.isPausedByUser;
      if (partition.wasPaused || partition.state !== 'running' ||`,
      },
    ],
  },
  {
    name: 'end offsets come only from fetches, so the lag of a partition that is not fetched goes stale',
    ...stalls,
    patches: [
      { file: 'consumer/src/progress/end-offsets.ts', find: '>= lookUpEveryMs', replace: '< 0' },
      { file: 'consumer/src/progress/partition-progress.ts', find: 'endsAtMs > endsExpireMs', replace: 'endsAtMs < 0' },
    ],
  },
  {
    name: 'health takes a partition behind an open transaction for caught up',
    ...stalls,
    patches: [
      { file: 'consumer/src/progress/partition-progress.ts', find: ' && behindTransaction === 0', replace: '' },
    ],
  },
  {
    name: 'health blames the handler for every standstill',
    ...stalls,
    patches: [{ file: 'consumer/src/progress/standstill.ts', find: 'if (facts.isInHandler)', replace: 'if (true)' }],
  },
];
