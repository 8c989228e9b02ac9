import type { FaultMatch } from '@sendonce/transport-memory';
import { Rng } from '../rng.ts';
import { type ConsumingFault, type StallFault, stallFaults } from './plan.ts';
import { stall } from './stalls.ts';
import { type ConsumingWorld, groupId, pauseFor } from './world.ts';

/** A topic doesn't grow beyond that. */
const partitionsMax = 6;
const downMaxMs = 8_000;
const apis: readonly NonNullable<FaultMatch['api']>[] = [
  'fetch',
  'listOffsets',
  'findCoordinator',
  'joinGroup',
  'syncGroup',
  'heartbeat',
  'leaveGroup',
  'describeGroups',
  'consumerGroupHeartbeat',
  'offsetCommit',
  'offsetFetch',
  'metadata',
];

/** Requests of transactional producers. */
const transactionApis: typeof apis = ['produce', 'txnOffsetCommit', 'endTxn'];

const isStall = (kind: ConsumingFault): kind is StallFault => stallFaults.some((each) => each === kind);

/** Injects faults into the group's requests and brokers at random until it is stopped. */
export class ConsumingFaults {
  readonly #world: ConsumingWorld;
  readonly #brokerIds: readonly number[];
  /** Stalls and deletions, which end by themselves. */
  readonly #lasting: Promise<void>[] = [];
  #isOver = false;

  constructor(world: ConsumingWorld) {
    this.#world = world;
    this.#brokerIds = Array.from({ length: world.plan.brokers }, (_, index) => index + 1);
  }

  start(): void {
    const { cluster, plan, coverage, database } = this.#world;
    const where = plan.effects === 'transactions' ? 'with' : 'without';
    cluster.onEvent(() => coverage.add(`operation: commit held back ${where} transactions`), ['request-held-back']);
    cluster.onEvent(
      (event) => event.type === 'topic-deleted' && database.deletedTopicIds.add(event.topicId),
      ['topic-deleted'],
    );
    for (const [kind, gapMs] of Object.entries(this.#world.plan.faultGapsMs))
      void this.#injectRepeatedly(kind as ConsumingFault, gapMs);
  }

  /** Resolves when the lasting faults are over too. */
  async stop(): Promise<void> {
    this.#isOver = true;
    this.#world.cluster.faults.clear();
    for (const brokerId of this.#brokerIds) this.#bringUp(brokerId);
    await Promise.all(this.#lasting);
  }

  async #injectRepeatedly(kind: ConsumingFault, gapMs: number): Promise<void> {
    const stream = this.#world.runtime.fork(`fault ${kind}`);
    const rng = new Rng(() => stream.random());
    for (;;) {
      await pauseFor(this.#world, rng.gapMs(gapMs));
      if (this.#isOver) return;
      this.#world.coverage.add(`fault: ${kind}`);
      this.#world.trace.note('fault', () => kind);
      const { disturbances, runtime } = this.#world;
      const disturbs = kind === 'longOutage' || !isStall(kind);
      if (disturbs) disturbances.ongoing++;
      await this.#inject(kind, rng);
      if (disturbs)
        Object.assign(disturbances, { ongoing: disturbances.ongoing - 1, endedAtMs: runtime.monotonicMs() });
    }
  }

  #inject(kind: ConsumingFault, rng: Rng): void | Promise<void> {
    const { cluster, plan, ledger } = this.#world;
    if (isStall(kind)) {
      this.#lasting.push(stall(this.#world, kind, rng));
      return this.#lasting.at(-1);
    }
    const { faults } = cluster;
    const faultedApis = plan.effects === 'transactions' ? [...apis, ...transactionApis] : apis;
    const match = (): FaultMatch => ({ api: rng.pick(faultedApis), nth: rng.int(1, 3), times: rng.pick([1, 1, 3]) });
    switch (kind) {
      case 'loseRequest':
        faults.loseRequest(match());
        return;
      case 'loseReply':
        faults.loseReply(match());
        return;
      case 'delayRequest':
        faults.delay(match(), { requestMs: rng.scale(1, 5_000) });
        return;
      case 'delayReply':
        faults.delay(match(), { replyMs: rng.scale(1, 5_000) });
        return;
      case 'resetBefore':
        faults.resetConnection(match(), 'before');
        return;
      case 'resetAfter':
        faults.resetConnection(match(), 'after');
        return;
      case 'killBroker':
        return this.#takeDown(rng, (brokerId) => cluster.broker(brokerId).kill());
      case 'pauseBroker':
        return this.#takeDown(rng, (brokerId) => cluster.broker(brokerId).pause());
      case 'moveLeader': {
        const { topic, partition: index, isDeleted } = rng.pick(ledger.partitionsOf(plan.topics));
        if (isDeleted) return;
        const partition = cluster.partition(topic, index);
        const others = partition.isr.filter((id) => id !== partition.leader && cluster.broker(id).state === 'running');
        if (others.length > 0) partition.moveLeader(rng.pick(others));
        return;
      }
      case 'addPartitions':
        return this.#addPartition(rng.pick(plan.topics));
      case 'truncateLog':
        return this.#truncateLog(rng);
      case 'recreateTopic':
        this.#lasting.push(this.#recreateTopic(rng));
        return this.#lasting.at(-1);
      case 'lateCommit': {
        const api = plan.effects === 'transactions' && rng.chance(0.5) ? 'txnOffsetCommit' : 'offsetCommit';
        // It arrives after the client has given up on it, and has committed more.
        faults.delay({ api }, { afterCloseMs: rng.scale(100, 6_000) });
        return;
      }
      case 'failOverDatabase':
        return this.#failOverDatabase(rng);
    }
  }

  #addPartition(topic: string): void {
    const { cluster, plan, ledger, coverage, trace } = this.#world;
    const count = ledger.partitionsOf([topic]).length;
    if (ledger.partition({ topic, partition: 0 }).isDeleted) return;
    if (count >= (plan.mode === 'operations' ? plan.partitions + 2 : partitionsMax)) return;
    // `from` says where a group begins a topic. Once it has, whatever is written to a new partition is new to it.
    const hasStarted = ledger
      .partitionsOf([topic])
      .every(({ partition }) => cluster.committedOffset(groupId, topic, partition) !== null);
    cluster.addPartitions(topic, count + 1);
    ledger.addPartition(topic, plan.from === 'earliest' || hasStarted);
    trace.note('fault', () => `${topic}-${count} is added`);
    coverage.add('operation: partition added');
    if (plan.from === 'latest' && hasStarted) coverage.add("operation: partition added under from: 'latest'");
  }

  /** The followers of a partition are down while it grows; then its leader dies, and one of them is elected. */
  async #truncateLog(rng: Rng): Promise<void> {
    const { cluster, plan, ledger, coverage, trace } = this.#world;
    const target = rng.pick(ledger.partitionsOf(plan.topics));
    if (target.isDeleted) return;
    const { leader } = cluster.partition(target.topic, target.partition);
    const followers = this.#brokerIds.filter((id) => id !== leader);
    if (this.#brokerIds.some((id) => cluster.broker(id).state !== 'running') || leader < 0) return;
    for (const id of followers) cluster.broker(id).kill();
    await pauseFor(this.#world, rng.int(500, 4_000));
    if (this.#isOver) return;
    const partition = target.isDeleted ? null : cluster.partition(target.topic, target.partition);
    if (partition !== null && String(partition.isr) === String(leader)) {
      const removed = target.truncate(() => {
        cluster.broker(leader).kill();
        this.#bringUp(rng.pick(followers));
        partition.uncleanElection();
        return partition.logEndOffset;
      });
      trace.note('fault', () => `${target.name} loses ${removed} records and ends at ${partition.logEndOffset}`);
      if (removed > 0) coverage.add('operation: log truncated');
      await pauseFor(this.#world, rng.scale(1, 2_000));
    }
    for (const id of this.#brokerIds) this.#bringUp(id);
  }

  /** At once, or after long enough for the group to revoke its partitions. */
  async #recreateTopic(rng: Rng): Promise<void> {
    const { cluster, plan, ledger, coverage, trace } = this.#world;
    const topic = rng.pick(plan.topics);
    const partitions = ledger.partitionsOf([topic]);
    for (const partition of partitions) partition.delete(plan.from === 'earliest');
    cluster.deleteTopic(topic);
    trace.note('fault', () => `${topic} is deleted`);
    if (rng.chance(0.6)) await pauseFor(this.#world, rng.scale(10, 6_000));
    cluster.createTopic(topic, { partitions: partitions.length });
    for (const partition of partitions) partition.isDeleted = false;
    trace.note('fault', () => `${topic} is created again`);
    coverage.add('operation: topic recreated');
  }

  #failOverDatabase(rng: Rng): void {
    const { database, ledger, coverage, trace } = this.#world;
    const { effectsLost, rewinds } = database.failOver(rng.scale(1, 12), rng.pick([0, 0, 100, 2_000]));
    for (const stored of rewinds) {
      const partition = ledger.partition(stored);
      partition.allowRewindTo(Number(stored.nextOffset));
      trace.note('fault', () => `the stored offset of ${partition.name} is back at ${stored.nextOffset}`);
    }
    if (effectsLost > 0) coverage.add('operation: database failover lost effects');
  }

  async #takeDown(rng: Rng, act: (brokerId: number) => void): Promise<void> {
    const brokerId = rng.pick(this.#brokerIds);
    if (this.#world.cluster.broker(brokerId).state !== 'running') return;
    act(brokerId);
    await pauseFor(this.#world, rng.scale(10, downMaxMs));
    this.#bringUp(brokerId);
  }

  #bringUp(brokerId: number): void {
    const broker = this.#world.cluster.broker(brokerId);
    if (broker.state === 'killed') broker.restart();
    else if (broker.state === 'paused') broker.resume();
  }
}
