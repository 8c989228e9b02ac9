import { fieldOf } from '@sendonce/foundation';
import { isForbidden } from '../../../cluster/forbidden.ts';
import { recordBack } from '../../../failure/dead-letter-record.ts';
import type { ConsumerMessage } from '../../../model/message.ts';
import { backoffMs } from '../../../time/backoff.ts';
import { Condition } from '../../../time/condition.ts';
import type { Destination, PartitionProgress, Resolutions } from './resolutions.ts';
import { createResolutionsTopic, NotRecordable } from './resolutions-topic.ts';
import type { Run } from './run.ts';
import { type Choice, isSelected } from './selector.ts';
import type { TargetGroups } from './target-groups.ts';

// Two runs must not replay the same dead letter, and Kafka has no locks, so the order of the resolutions topic decides between them. A
// transaction first appends its progress record there, and reads the topic back, including uncommitted records. It continues only if its
// record directly follows what the run had read before. Otherwise it aborts, reads what the other run has resolved, and tries the rest
// again.

const lettersPerTransaction = 500;
const longestBackoffMs = 2_000;
/** How long a new topic may take to reach every broker's metadata. */
const creationMs = 10_000;

/** Aborts a transaction because another run wrote to the resolutions topic first. */
class Overtaken extends Error {}

/** Replays or discards the selected dead letters, and records that in the resolutions topic. The others stay where they are. */
export class RecordedRun {
  readonly #run: Run;
  readonly #resolutions: Resolutions;
  readonly #groups: TargetGroups;
  /** For each partition, the offset of the first dead letter that this run leaves open. */
  readonly #firstLeft = new Map<number, number>();
  #hasSelected = false;
  #isRecreated = false;

  constructor(run: Run, resolutions: Resolutions, groups: TargetGroups) {
    this.#run = run;
    this.#resolutions = resolutions;
    this.#groups = groups;
  }

  /** @throws {NotRecordable} */
  async end(): Promise<void> {
    const { topic } = this.#run;
    for await (const page of topic.open(this.#resolutions)) {
      await this.#take(page);
      if (this.#isRecreated) return;
    }
    // An earlier release may have left its progress only in the group's offsets, which expire. So the progress is written to the
    // resolutions topic even if nothing was selected.
    if (!this.#hasSelected && this.#resolutions.progress.some(({ committed }) => committed > 0))
      await this.#resolve([]);
  }

  async #take(letters: readonly ConsumerMessage[]): Promise<void> {
    const run = this.#run;
    let selected: Choice[] = [];
    for (let index = 0; index < letters.length;) {
      const choices = await run.selector.choose(letters.slice(index, index + lettersPerTransaction - selected.length));
      index += choices.length;
      selected.push(...choices.filter(isSelected));
      for (const { letter, count } of choices.filter((choice) => !isSelected(choice))) {
        run.counts[count]++;
        if (!this.#firstLeft.has(letter.partition)) this.#firstLeft.set(letter.partition, Number(letter.offset));
      }
      if (selected.length < lettersPerTransaction || index === letters.length) continue;
      await this.#resolve(selected);
      selected = [];
    }
    if (selected.length > 0) await this.#resolve(selected);
    else run.count([]);
  }

  /**
   * Replays or discards these dead letters in one transaction. If the transaction fails, each half is tried separately, so that the dead
   * letters before one that Kafka rejects are still resolved.
   */
  async #resolve(selected: readonly Choice[]): Promise<void> {
    const run = this.#run;
    const { runtime } = run.options;
    this.#hasSelected ||= selected.length > 0;
    for (let failures = 0; ;) {
      await this.#catchUp();
      const open = selected.filter(({ letter }) => this.#resolutions.of(letter) === null);
      if (this.#isRecreated || (open.length === 0 && selected.length > 0)) return;
      try {
        return await this.#commit(await Promise.all(open.map((choice) => run.fitted(choice))));
      } catch (error) {
        if (error instanceof NotRecordable) throw error;
        if (!(error instanceof Overtaken)) {
          if (open.length > 1) break;
          run.failed(open[0]?.letter, error, ++failures);
        }
        await new Condition(runtime).wait(backoffMs(Math.max(1, failures), longestBackoffMs, runtime));
      }
    }
    await this.#resolve(selected.slice(0, selected.length >> 1));
    await this.#resolve(selected.slice(selected.length >> 1));
  }

  /** Reads the latest resolutions, after creating their topic if necessary. */
  async #catchUp(): Promise<void> {
    const { topic, options } = this.#run;
    const { transport, runtime } = options;
    if (!topic.hasLog) await topic.log.retried(() => createResolutionsTopic(transport, options.topic));
    for (const endMs = runtime.monotonicMs() + creationMs; ; await new Condition(runtime).wait(50)) {
      this.#isRecreated = (await topic.resolutions({ isStable: true })) !== this.#resolutions;
      if (topic.hasLog) return;
      if (!topic.log.cluster.isMissing(topic.log.topic) || runtime.monotonicMs() > endMs)
        throw new NotRecordable(`Cannot read topic "${topic.log.topic}".`);
    }
  }

  #commit(choices: readonly Choice[]): Promise<void> {
    const { topic, options } = this.#run;
    const { runtime, action } = options;
    const last = choices.at(-1)?.letter;
    const progress = this.#resolutions.progress.map((each) =>
      each.partition === last?.partition ? this.#after(each, last) : each,
    );
    const progressRecord = this.#resolutions.progressRecord(progress, runtime.random());
    // The offsets of all partitions are committed again, not only the one that moves, since Kafka expires each offset separately.
    // `tx.consumed` takes the offset of the last record, which is the one before the committed offset.
    const consumed = progress
      .filter(({ committed }) => committed > 0)
      .map(({ partition, committed }) => ({ topic: options.topic, partition, offset: BigInt(committed - 1) }));
    return this.#run.commit(topic.group, consumed, choices, async (send) => {
      try {
        await send([progressRecord]);
        if (!(await topic.isNext(progressRecord))) throw new Overtaken();
      } catch (error) {
        throw isForbidden(error, 'topic')
          ? new NotRecordable(`This user may not use topic "${progressRecord.topic}".`)
          : error;
      }
      if (last === undefined) return;
      const sent = await send(choices.flatMap(({ letter, route }) => (route ? recordBack(letter, route) : [])));
      const letters = choices.map(
        (choice, index) =>
          [
            Number(choice.letter.offset),
            choice.letter.timestamp,
            destinationOf(choice, sent[index], this.#groups),
          ] as const,
      );
      const type = action === 'replay' ? 'replayed' : 'discarded';
      const atMs = Math.floor(runtime.wallClockMs());
      await send(this.#resolutions.batchRecords({ type, atMs, partition: last.partition, letters }));
    });
  }

  #after(before: PartitionProgress, { partition, offset }: ConsumerMessage): PartitionProgress {
    const next = Number(offset) + 1;
    const openFrom = Math.max(before.openFrom, Math.min(next, this.#firstLeft.get(partition) ?? next));
    return { ...before, openFrom, committed: Math.max(before.committed, next) };
  }
}

function destinationOf({ route }: Choice, sent: unknown, groups: TargetGroups): Destination | null {
  if (route === undefined) return null;
  const known = (field: string): number | null => {
    const number = Number(fieldOf(sent, field) ?? -1);
    return number >= 0 ? number : null;
  };
  const { group } = route;
  const { topic, topicId } = route.target;
  const partition = known('partition');
  const hadNoOffset = group !== null && partition !== null && groups.hadNoOffset(group, { topic, partition });
  return { topic, partition, offset: known('offset'), group, topicId, ...(hadNoOffset && { hadNoOffset }) };
}
