import { sleep } from '../world.ts';
import { Member } from './member.ts';
import type { HoldingWorld } from './world.ts';

/** The members of the group, and the supervisor that replaces killed ones. */
export class Fleet {
  readonly #world: HoldingWorld;
  #members: Member[] = [];
  #starts = 0;

  constructor(world: HoldingWorld) {
    this.#world = world;
  }

  get members(): Member[] {
    return this.#members.filter(({ isKilled }) => !isKilled);
  }

  async add(isRolledBack = false): Promise<void> {
    const member = new Member(this.#world, this.#starts++, isRolledBack);
    this.#members = [...this.members, member];
    await member.start();
  }

  async remove(members: readonly Member[]): Promise<void> {
    await Promise.all(members.map((member) => member.close()));
    this.#members = this.members.filter((member) => !members.includes(member));
  }

  /** Lets time pass, and meanwhile starts the members that are missing. */
  async runFor(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= 1_000) {
      if (this.members.length < this.#world.plan.members) await this.add();
      await sleep(this.#world, Math.min(leftMs, 1_000));
    }
  }
}
