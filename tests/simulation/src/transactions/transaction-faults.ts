import { protocolErrorCodes as code } from '@sendonce/producer-core/transport';
import type { PartitionHandle } from '@sendonce/transport-memory';
import { Rng } from '../rng.ts';
import { faultedApis, heldBackMaxMs, type TransactionFault, transactionFaults } from './transaction-plan.ts';
import type { TransactionWorld } from './transaction-world.ts';

const passing = [
  code.COORDINATOR_LOAD_IN_PROGRESS,
  code.COORDINATOR_NOT_AVAILABLE,
  code.NOT_COORDINATOR,
  code.CONCURRENT_TRANSACTIONS,
  code.UNKNOWN_SERVER_ERROR,
];

/** What a broker may return instead of doing what it was asked for. */
const refusals: Readonly<Record<(typeof faultedApis)[number], readonly number[]>> = {
  produce: [code.NOT_LEADER_OR_FOLLOWER, code.CONCURRENT_TRANSACTIONS, code.INVALID_RECORD, code.TRANSACTION_ABORTABLE],
  initProducerId: passing,
  addPartitionsToTxn: [...passing, code.TOPIC_AUTHORIZATION_FAILED],
  addOffsetsToTxn: [...passing, code.GROUP_AUTHORIZATION_FAILED],
  txnOffsetCommit: [...passing, code.ILLEGAL_GENERATION, code.UNKNOWN_MEMBER_ID],
  endTxn: [...passing, code.TRANSACTION_ABORTABLE],
  findCoordinator: [code.COORDINATOR_NOT_AVAILABLE, code.UNKNOWN_SERVER_ERROR],
};

/** Injects faults at random until the run is over. */
export class TransactionFaults {
  readonly #world: TransactionWorld;

  constructor(world: TransactionWorld) {
    this.#world = world;
  }

  start(): void {
    for (const fault of transactionFaults) {
      const gapMs = this.#world.plan.faultGapsMs[fault];
      if (gapMs !== undefined) void this.#injectRepeatedly(fault, gapMs);
    }
  }

  /** Every broker runs, and no fault waits for a request. */
  mend(): void {
    const { cluster, plan } = this.#world;
    cluster.faults.clear();
    cluster.faults.delayTransactionMarkers(0);
    for (let id = 1; id <= plan.brokers; id++) this.#bringUp(id);
  }

  async #injectRepeatedly(fault: TransactionFault, gapMs: number): Promise<void> {
    const { coverage, runtime, trace } = this.#world;
    const stream = runtime.fork(`fault ${fault}`);
    const rng = new Rng(() => stream.random());
    for (;;) {
      await this.#pause(rng.gapMs(gapMs));
      if (this.#world.isOver) return;
      coverage.add(`fault: ${fault}`);
      trace.note('fault', () => fault);
      await this.#inject(fault, rng);
    }
  }

  async #inject(fault: TransactionFault, rng: Rng): Promise<void> {
    const { cluster, plan } = this.#world;
    const { faults } = cluster;
    const match = { api: rng.pick(faultedApis), times: rng.pick([1, 1, 2, 5]) };
    const brokerId = rng.int(1, plan.brokers);
    switch (fault) {
      case 'loseRequest':
        faults.loseRequest(match);
        return;
      case 'loseReply':
        faults.loseReply(match);
        return;
      case 'delay':
        faults.delay({ ...match, times: 1 }, { [rng.pick(['requestMs', 'replyMs'])]: rng.scale(1, 3_000) });
        return;
      case 'holdBack':
        faults.delay(match, { afterCloseMs: rng.scale(1, heldBackMaxMs) });
        return;
      case 'reset':
        faults.resetConnection(match, rng.pick(['before', 'after']));
        return;
      case 'refuse':
        faults.injectError(rng.pick(refusals[match.api]), match);
        return;
      case 'kill':
      case 'pause':
        if (cluster.broker(brokerId).state !== 'running') return;
        if (fault === 'kill') cluster.broker(brokerId).kill();
        else cluster.broker(brokerId).pause();
        await this.#pause(rng.scale(10, 5_000));
        this.#bringUp(brokerId);
        return;
      case 'killOver':
        faults.kill({ ...match, times: 1 }, rng.pick(['before', 'after']));
        await this.#pause(rng.scale(100, 3_000));
        for (let id = 1; id <= plan.brokers; id++) if (cluster.broker(id).state === 'killed') this.#bringUp(id);
        return;
      case 'moveLeader': {
        const handle = this.#partitionToMove(rng);
        const others = handle.isr.filter((id) => id !== handle.leader && cluster.broker(id).state === 'running');
        if (others.length > 0) handle.moveLeader(rng.pick(others));
        return;
      }
      case 'slowMarkers':
        faults.delayTransactionMarkers(rng.pick([0, rng.scale(1, 2_000)]));
        return;
      case 'changeVersion':
        cluster.setTransactionVersion(rng.pick([1, 2]));
    }
  }

  /** Of the records, or of the logs in which coordinators keep their decisions: who leads those coordinates. */
  #partitionToMove(rng: Rng): PartitionHandle {
    const { cluster, coverage, entries, plan } = this.#world;
    const topics: [name: string, partitions: number][] = [['out', plan.partitions]];
    // Brokers make these two when they are first needed.
    if (entries.length > 0) topics.push(['__transaction_state', plan.brokers]);
    if (cluster.committedOffset('app-0', 'in', 0) !== null) topics.push(['__consumer_offsets', 3]);
    const [name, partitions] = rng.pick(topics);
    coverage.add(`moved: ${name}`);
    return cluster.partition(name, rng.int(0, partitions - 1));
  }

  #bringUp(brokerId: number): void {
    const broker = this.#world.cluster.broker(brokerId);
    if (broker.state === 'killed') broker.restart();
    else if (broker.state === 'paused') broker.resume();
  }

  #pause(durationMs: number): Promise<void> {
    return new Promise((resolve) => this.#world.runtime.schedule(durationMs, resolve));
  }
}
