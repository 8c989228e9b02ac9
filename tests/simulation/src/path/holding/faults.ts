import { commitMs, mayBeUncommitted, type Outcome } from './audit.ts';
import type { Fleet } from './fleet.ts';
import { skip } from './operator.ts';
import type { Fault } from './plan.ts';
import { type HoldingWorld, type LiveOrder, noteDisruption } from './world.ts';

interface Scene {
  readonly world: HoldingWorld;
  readonly fleet: Fleet;
  /** Sends a few orders, beginning with a good one of `account` if that is given. */
  send(account?: string | null): Promise<void>;
}

export const faults: Readonly<Record<Fault, (scene: Scene) => Promise<void>>> = {
  async deploy({ fleet }) {
    await fleet.remove(fleet.members.slice(0, 1));
    await fleet.add();
  },
  async scale({ fleet, send }) {
    await fleet.add();
    await Promise.all([send(), fleet.runFor(4_000)]);
    await fleet.remove(fleet.members.slice(0, 1));
  },
  async rollback({ world, fleet }) {
    await fleet.remove(fleet.members.slice(0, 1));
    await fleet.add(true);
    await fleet.runFor(world.rng.int(0, 4_000));
  },
  async crash({ world, fleet }) {
    world.rng.pick(fleet.members)?.kill();
    await fleet.runFor(6_000);
  },
  async freeze({ world, fleet, send }) {
    world.rng.pick(fleet.members)?.freeze(world.rng.int(2_000, 9_000));
    await Promise.all([send(), fleet.runFor(9_000)]);
  },
  async failover(scene) {
    await lagBehind(scene);
    await failOver(scene);
    const { orders, database } = scene.world;
    // Before the loss is noticed, this account's next order could overtake its lost one.
    await scene.send(orders.get(database.lostEffects.at(-1) ?? '')?.account);
  },
  async 'failover and crash'(scene) {
    await lagBehind(scene);
    await failOver(scene);
    await scene.fleet.runFor(scene.world.rng.int(0, 1_500));
    await faults.crash(scene);
  },
  async 'failover between owners'(scene) {
    await lagBehind(scene);
    await scene.fleet.remove(scene.fleet.members);
    await failOver(scene);
  },
  /** Keys outlive a crash and the restart after it, so those of uncommitted messages stay. The next owner finds the others gone. */
  async expiry(scene) {
    const { database, disruptions, orders, provider, runtime, coverage } = scene.world;
    await scene.fleet.runFor(commitMs);
    const expired = (await database.notes<Outcome>())
      .filter((effect) => effect.atMs < runtime.wallClockMs() - commitMs && !mayBeUncommitted(effect, disruptions))
      .map(({ order }) => orders.get(order)!);
    for (const order of expired) {
      order.isExpired = true;
      provider?.noteExpiry(order.name);
    }
    await database.expireKeys(expired);
    coverage.add('expired keys', expired.length);
    await faults.deploy(scene);
  },
  async skip({ world, fleet }) {
    const waiting = fleet.members.flatMap((member) => member.waiting);
    const isShown = (order: LiveOrder): boolean =>
      waiting.some(({ partition, offset }) => partition === order.partition && offset === order.offset);
    const order = [...world.orders.values()].findLast((each) => each.course === 'poison' && isShown(each));
    if (order !== undefined) await skip(world, order);
    await fleet.runFor(6_000);
  },
  async fix({ world }) {
    const order = [...world.orders.values()].findLast(({ course, isFixed }) => course === 'waiting' && !isFixed);
    if (order !== undefined) order.isFixed = true;
  },
};

/** Gives the primary something that the standby lacks. */
async function lagBehind({ world, fleet, send }: Scene): Promise<void> {
  await world.database.replicate();
  await send();
  await fleet.runFor(world.rng.int(100, 4_000));
}

async function failOver({ world }: Scene): Promise<void> {
  const { database, provider, coverage, orders } = world;
  const replicated = await database.replicated();
  coverage.add('effects lost in failovers', await database.failOver());
  provider?.noteFailover(replicated.filter((name) => orders.get(name)?.isExpired === false));
  noteDisruption(world, 'failover');
}
