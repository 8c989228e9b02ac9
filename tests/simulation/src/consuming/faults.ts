import type { FaultMatch } from '@sendonce/transport-memory';
import { Dice } from '../dice.ts';
import type { ConsumingFault } from './plan.ts';
import { type ConsumingWorld, pauseFor } from './world.ts';

/** The topic doesn't grow beyond that. */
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

/** Lets faults strike the group's requests and brokers at random until it is told to stop. */
export class ConsumingFaults {
  readonly #world: ConsumingWorld;
  readonly #brokerIds: readonly number[];
  #isOver = false;

  constructor(world: ConsumingWorld) {
    this.#world = world;
    this.#brokerIds = Array.from({ length: world.plan.brokers }, (_, index) => index + 1);
  }

  start(): void {
    for (const [kind, gapMs] of Object.entries(this.#world.plan.faultGapsMs))
      void this.#strikeAgainAndAgain(kind as ConsumingFault, gapMs);
  }

  stop(): void {
    this.#isOver = true;
    this.#world.cluster.faults.clear();
    for (const brokerId of this.#brokerIds) this.#bringUp(brokerId);
  }

  async #strikeAgainAndAgain(kind: ConsumingFault, gapMs: number): Promise<void> {
    const stream = this.#world.runtime.fork(`fault ${kind}`);
    const dice = new Dice(() => stream.random());
    for (;;) {
      await pauseFor(this.#world, dice.gapMs(gapMs));
      if (this.#isOver) return;
      this.#world.coverage.add(`fault: ${kind}`);
      this.#world.trace.note('fault', () => kind);
      await this.#strike(kind, dice);
    }
  }

  #strike(kind: ConsumingFault, dice: Dice): void | Promise<void> {
    const { cluster } = this.#world;
    const { faults } = cluster;
    const match = (): FaultMatch => ({ api: dice.pick(apis), nth: dice.int(1, 3), times: dice.pick([1, 1, 3]) });
    switch (kind) {
      case 'loseRequest':
        faults.loseRequest(match());
        return;
      case 'loseReply':
        faults.loseReply(match());
        return;
      case 'delayRequest':
        faults.delay(match(), { requestMs: dice.scale(1, 5_000) });
        return;
      case 'delayReply':
        faults.delay(match(), { replyMs: dice.scale(1, 5_000) });
        return;
      case 'resetBefore':
        faults.resetConnection(match(), 'before');
        return;
      case 'resetAfter':
        faults.resetConnection(match(), 'after');
        return;
      case 'killBroker':
        return this.#takeDown(dice, (brokerId) => cluster.broker(brokerId).kill());
      case 'pauseBroker':
        return this.#takeDown(dice, (brokerId) => cluster.broker(brokerId).pause());
      case 'moveLeader': {
        const partition = cluster.partition('payments', dice.int(0, this.#world.topic.partitions - 1));
        const others = partition.isr.filter((id) => id !== partition.leader && cluster.broker(id).state === 'running');
        if (others.length > 0) partition.moveLeader(dice.pick(others));
        return;
      }
      case 'addPartitions': {
        const { topic } = this.#world;
        if (topic.partitions < partitionsMax) cluster.addPartitions('payments', ++topic.partitions);
      }
    }
  }

  async #takeDown(dice: Dice, act: (brokerId: number) => void): Promise<void> {
    const brokerId = dice.pick(this.#brokerIds);
    if (this.#world.cluster.broker(brokerId).state !== 'running') return;
    act(brokerId);
    await pauseFor(this.#world, dice.scale(10, downMaxMs));
    this.#bringUp(brokerId);
  }

  #bringUp(brokerId: number): void {
    const broker = this.#world.cluster.broker(brokerId);
    if (broker.state === 'killed') broker.restart();
    else if (broker.state === 'paused') broker.resume();
  }
}
