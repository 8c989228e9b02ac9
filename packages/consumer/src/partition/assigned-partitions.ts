import type { Runtime } from '@sendonce/producer-core/transport';
import type { GroupMetadata } from '../model/handler.ts';
import { nameOf, type TopicPartition } from '../model/topic-partition.ts';
import { groupPlace, placeOf } from '../observe/error-sources.ts';
import type { Observer } from '../observe/observer.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import { Alarm } from '../time/alarm.ts';
import { within } from '../time/within.ts';
import type { Committer } from './committer.ts';
import { Partition } from './partition.ts';

const lastCommitMs = 2_000;
/** While the group is dealt anew it takes no commits, for a moment. */
const commitAgainMs = 100;

/** The partitions that this member has, each with its worker: taken, given up in order, or lost. */
export class AssignedPartitions {
  /** By name. */
  readonly partitions: Map<string, Partition>;
  readonly #runtime: Runtime;
  readonly #observer: Observer;
  readonly #errors: OngoingErrors;
  readonly #committer: Committer;
  /** Resolves when the partition is given up and no handler runs any more. */
  readonly #work: (partition: Partition) => Promise<void>;
  readonly #onChange: () => void;
  /** Workers that have not ended, by partition: those of partitions that were lost, too. */
  readonly #working = new Map<string, Promise<void>>();

  constructor(
    partitions: Map<string, Partition>,
    committer: Committer,
    runtime: Runtime,
    observer: Observer,
    errors: OngoingErrors,
    work: (partition: Partition) => Promise<void>,
    onChange: () => void,
  ) {
    this.partitions = partitions;
    this.#runtime = runtime;
    this.#observer = observer;
    this.#errors = errors;
    this.#committer = committer;
    this.#work = work;
    this.#onChange = onChange;
  }

  get list(): readonly Partition[] {
    return [...this.partitions.values()];
  }

  /** `group`: who this member is now, with what it has. */
  take(taken: readonly TopicPartition[], group: GroupMetadata): void {
    for (const each of taken) {
      const partition = new Partition(each, group, this.#runtime, this.#onChange);
      this.partitions.set(partition.name, partition);
      // A handler that didn't end when the partition was lost may still run: no second one beside it.
      const before = this.#working.get(partition.name) ?? Promise.resolve();
      const working = before.then(() => this.#work(partition));
      this.#working.set(partition.name, working);
      working.then(() => {
        if (this.#working.get(partition.name) === working) this.#working.delete(partition.name);
      });
    }
    if (taken.length > 0) this.#onChange();
  }

  /**
   * Gives partitions up in order: handlers that run hear it and may end, what ended is committed, and then the partitions are others' (rule
   * H5). That takes `timeoutMs` at most.
   */
  async release(names: readonly TopicPartition[], timeoutMs: number): Promise<void> {
    const released = names.map((each) => this.partitions.get(nameOf(each))).filter((each) => each !== undefined);
    if (released.length === 0) return;
    const endMs = this.#runtime.monotonicMs() + timeoutMs;
    for (const partition of released) partition.end();
    await within(timeoutMs, Promise.all(released.map(({ name }) => this.#working.get(name))), this.#runtime);
    // Also when handlers took all of the time: what the others did is worth a moment.
    const leftMs = Math.max(lastCommitMs, endMs - this.#runtime.monotonicMs());
    await within(leftMs, this.#commitAll(released, this.#runtime.monotonicMs() + leftMs), this.#runtime);
    // Some may have been lost meanwhile, or given up by somebody else who waited for them.
    const left = released.filter((partition) => this.partitions.get(partition.name) === partition);
    if (left.length === 0) return;
    this.#drop(left);
    this.#observer.event({ type: 'partitions-revoked', partitions: left.map(plain) });
  }

  async #commitAll(partitions: readonly Partition[], endMs: number): Promise<void> {
    const alarm = new Alarm(this.#runtime);
    for (;;) {
      const action = await this.#committer.commit(partitions);
      if (action === 'fine' || action === 'lost' || action === 'refused') return;
      if (this.#runtime.monotonicMs() >= endMs) return;
      await alarm.wait(commitAgainMs);
    }
  }

  /** Others have them already. What was handled and not committed is handled again by them. */
  lose(reason: string): void {
    const lost = this.list;
    if (lost.length === 0) return;
    this.#drop(lost);
    this.#observer.event({ type: 'partitions-lost', partitions: lost.map(plain), reason });
    this.#errors.happened(
      groupPlace,
      `The group gave ${lost.length} partitions of this consumer to others: ${reason} What was handled and not committed is handled again.`,
      'SENDONCE_PARTITIONS_LOST',
    );
  }

  #drop(partitions: readonly Partition[]): void {
    for (const partition of partitions) {
      partition.leave();
      this.partitions.delete(partition.name);
      this.#errors.forget(placeOf(partition));
    }
  }
}

const plain = ({ topic, partition }: TopicPartition): TopicPartition => ({ topic, partition });
