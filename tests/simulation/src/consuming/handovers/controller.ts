import type { Consumer } from '@sendonce/consumer';
import type { Rng } from '../../rng.ts';
import type { Reaction, Step } from './plan.ts';
import { type HandoverWorld, rngOf, timestampOf, topic } from './world.ts';

interface Pause {
  readonly sinceMs: number;
}

/** The part of a member's application that seeks and pauses when a rebalance reaches the planned steps. */
export class Controller {
  readonly #world: HandoverWorld;
  readonly #name: string;
  readonly #consumer: Consumer;
  readonly #rng: Rng;
  readonly #pauses = new Map<number | 'all', Pause>();
  /** For each partition, the number of the last `seek` call that took effect. If calls overlap, the later one wins. */
  readonly #applied = new Map<number, number>();
  #seeks = 0;

  constructor(world: HandoverWorld, name: string, consumer: Consumer) {
    this.#world = world;
    this.#name = name;
    this.#consumer = consumer;
    this.#rng = rngOf(world, `controller of ${name}`);
  }

  reaches(step: Step): void {
    const { plan, runtime, phase } = this.#world;
    if (phase === 'catching up') return;
    for (const reaction of plan.reactions) {
      if (reaction.step !== step || this.#rng.chance(0.3)) continue;
      if (reaction.delayMaxMs === 0) this.#react(reaction);
      else runtime.schedule(this.#rng.int(0, reaction.delayMaxMs), () => this.#react(reaction));
    }
  }

  /** Returns since when the partition has been paused, or `null` if it is not. */
  pausedSinceMs(partition: number): number | null {
    return (this.#pauses.get(partition) ?? this.#pauses.get('all'))?.sinceMs ?? null;
  }

  /** The pause of a single partition ends with its revocation. */
  revoked(partition: number): void {
    this.#pauses.delete(partition);
  }

  get #assigned(): number[] {
    return this.#consumer.assignment.map(({ partition }) => partition);
  }

  #react({ step, control }: Reaction): void {
    if (control !== 'pause all' && this.#assigned.length === 0) return;
    const isPause = control === 'pause all' || control === 'pause one';
    if (isPause && this.#pauses.size > 0) return;
    this.#world.coverage.add(`${isPause ? 'pause' : 'seek'} at: ${step}`);
    this.#note(`${control} at: ${step}`);
    if (isPause) this.#pause(control === 'pause all' ? 'all' : this.#rng.pick(this.#assigned));
    else void this.#seek(this.#rng.pick(this.#assigned), this.#rng.int(1, 15) * (control === 'seek back' ? -1 : 1));
  }

  #pause(which: number | 'all'): void {
    const { plan, runtime } = this.#world;
    const partitions = which === 'all' ? undefined : [{ topic, partition: which }];
    const pause = { sinceMs: runtime.monotonicMs() };
    this.#consumer.pause(partitions);
    this.#pauses.set(which, pause);
    this.#note(`has paused ${which}`);
    const durationMs = this.#rng.chance(0.5) ? 1.5 * plan.drainTimeoutMs : this.#rng.pick([5, plan.handlerMaxMs]);
    runtime.schedule(durationMs, () => {
      if (this.#pauses.get(which) !== pause) return;
      this.#pauses.delete(which);
      this.#note(`resumes ${which}`);
      if (which === 'all' || this.#assigned.includes(which)) this.#consumer.resume(partitions);
    });
  }

  async #seek(partition: number, distance: number): Promise<void> {
    const ledger = this.#world.ledgers[partition]!;
    const writtenTo = Number(this.#world.cluster.partition(topic, partition).highWatermark);
    const offset = Math.max(0, Math.min((ledger.due[0] ?? writtenTo) + distance, writtenTo - 1));
    const call = ++this.#seeks;
    const takeEffect = (): void => {
      if (call < (this.#applied.get(partition) ?? 0)) return;
      this.#applied.set(partition, call);
      this.#note(`has moved to ${ledger.effectOf(offset)}`);
      ledger.seeks(offset);
    };
    // A seek to an offset takes effect at once. A date needs a lookup, during which the partition may be revoked.
    const isByDate = this.#rng.chance(0.25);
    try {
      if (!isByDate) takeEffect();
      await this.#consumer.seek({ topic, partition, to: isByDate ? new Date(timestampOf(offset)) : BigInt(offset) });
      if (isByDate) takeEffect();
    } catch (error) {
      if (!isByDate || this.#assigned.includes(partition))
        this.#world.report('a seek in an assigned partition succeeds', `${this.#name}: ${String(error)}`);
    }
  }

  #note(what: string): void {
    this.#world.trace.note(this.#name, () => what);
  }
}
