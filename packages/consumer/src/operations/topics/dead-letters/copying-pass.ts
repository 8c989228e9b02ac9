import { SendonceError } from '@sendonce/foundation';
import { isForbidden } from '../../../cluster/forbidden.ts';
import { Consumer } from '../../../consumer.ts';
import { recordAgain, recordBack } from '../../../failure/dead-letter-record.ts';
import type { GroupMetadata } from '../../../model/handler.ts';
import type { ConsumerMessage } from '../../../model/message.ts';
import type { MovedRecord } from '../../../model/moved-record.ts';
import { nameOf } from '../../../model/topic-partition.ts';
import { resolveOptions } from '../../../options.ts';
import { Condition } from '../../../time/condition.ts';
import type { OffsetRange } from '../fetch-page.ts';
import { hasReached, runningHealth } from '../reading-to-end.ts';
import type { Resolutions } from './resolutions.ts';
import type { Run } from './run.ts';
import { type Choice, isSelected } from './selector.ts';
import { withShortFirstSession } from './short-session.ts';

const checkEveryMs = 100;

const endsOf = (ranges: readonly OffsetRange[]): Map<string, number> =>
  new Map(ranges.map((each) => [nameOf(each), each.to]));

/**
 * Replays or discards dead letters when the resolutions topic, which records single dead letters as resolved, cannot be used. Only a
 * consumer group's offsets then track the progress, and everything before an offset counts as resolved. So a dead letter that is not
 * selected is copied to the end of its partition, where the next replay finds it. This class joins that group, so that two such replays
 * cannot work on one partition at once.
 *
 * @limit Dead letters: If your Kafka user lacks the permissions for the resolutions topic, `replay` and `discard` warn with
 * `SENDONCE_RESOLUTIONS_NOT_KEPT`, and record their progress only in a consumer group's offset. Kafka deletes that offset
 * `offsets.retention.minutes` after the last run, and the next replay then sends dead letters that you had already replayed or discarded.
 * Grant the permissions.
 *
 * @limit Dead letters: Without access to the resolutions topic, the command treats everything before the last replayed dead letter as
 * done, even what a colleague has left open. It copies the dead letters that your filter leaves out to the end of their topic, where a
 * later run finds them. That needs WRITE on the dead-letter topic. Grant the permissions for the resolutions topic instead.
 */
export class CopyingPass {
  readonly #run: Run;
  readonly #resolutions: Resolutions;
  /** The offset at which the pass ends, by partition name. An end is never raised, since messages beyond it may have been skipped already. */
  readonly #ends: Map<string, number>;
  /** Whether a log was truncated or recreated since `#ends` was last lowered, and so may never reach its former end. */
  #mayEndSooner = false;
  /**
   * Resolves when the latest batch has been handled; each batch waits for the one before. Partitions are handled concurrently, but the
   * producer can have only one transaction at a time.
   */
  #last: Promise<unknown> = Promise.resolve();

  /**
   * With empty `ranges`, nothing is replayed or copied: `end` only joins the group that tracks the progress, so that its offsets do not
   * expire.
   */
  constructor(run: Run, resolutions: Resolutions, ranges: readonly OffsetRange[]) {
    this.#run = run;
    this.#resolutions = resolutions;
    this.#ends = endsOf(ranges);
  }

  async end(): Promise<void> {
    const run = this.#run;
    const { transport, topic, groupId, logger, runtime } = run.options;
    const options = resolveOptions({
      transport: withShortFirstSession(transport),
      topics: [topic],
      groupId,
      groupProtocol: 'classic',
      logger,
      runtime,
      hooks: {
        onEvent: (event) => {
          this.#mayEndSooner ||= event.type === 'topic-recreated' || event.type === 'log-truncated';
          if (event.type === 'trouble' && isForbidden(event.reason, 'group'))
            run.stop(new SendonceError(`Cannot join group "${groupId}": ${event.reason}`, { code: 'GROUP' }));
        },
      },
      handleBatch: (messages, context) => {
        const resolving = this.#last.then(() => this.#resolve(messages, context.group));
        this.#last = resolving.catch(() => {});
        return resolving;
      },
      // The consumer bisects a failed batch to isolate the failing message.
      onFailure: ({ message, error, attempt }) => {
        run.failed(message, error, attempt);
        return { outcome: 'retry' };
      },
    });
    await run.unlessStopped(this.#lowerEnds());
    // The consumer must not commit offsets itself: its commits could arrive late, and overwrite those of the transactions.
    const consumer = new Consumer(options, { commits: false });
    try {
      while (!hasReached(this.#ends, runningHealth(consumer)))
        await run.unlessStopped(this.#mayEndSooner ? this.#lowerEnds() : new Condition(runtime).wait(checkEveryMs));
    } finally {
      await this.#last;
      await consumer.close({ timeoutMs: 0 });
    }
  }

  async #lowerEnds(): Promise<void> {
    const { letters } = this.#run.topic;
    const ranges = await letters.ranges();
    this.#mayEndSooner = false;
    const ends = endsOf(letters.cluster.topicIdOf(letters.topic) === this.#resolutions.topicId ? ranges : []);
    for (const [name, end] of this.#ends) this.#ends.set(name, Math.min(end, ends.get(name) ?? 0));
  }

  async #resolve(messages: readonly ConsumerMessage[], member: GroupMetadata): Promise<void> {
    const run = this.#run;
    if (this.#mayEndSooner) await run.unlessStopped(this.#lowerEnds());
    const first = messages[0]!;
    // If the group's offsets have expired, the consumer starts at dead letters that are already resolved. The resolutions topic, if this
    // user may read it, still has the last committed offset, so the messages before that offset are skipped.
    const from = this.#resolutions.progress[first.partition]?.committed ?? 0;
    const to = this.#ends.get(nameOf(first)) ?? 0;
    const letters = messages.filter((each) => each.offset >= from && each.offset < to && !this.#resolutions.of(each));
    if (letters.length === 0) return;
    run.options.signal?.throwIfAborted();
    const choosing = run.selector.choose(letters);
    choosing.catch((error) => run.stop(error));
    const choices = (await run.unlessStopped(choosing)).map((choice) => run.fitted(choice));
    // Mirrored metadata is kept, since nothing else says yet that earlier dead letters are of unknown state.
    const offsetMetadata = run.topic.mirroredMetadata ?? run.topic.group.offsetMetadata;
    const group = run.topic.isMarked ? { ...member, offsetMetadata } : member;
    await run.commit(group, letters, choices, (send) => send(choices.flatMap((each) => this.#recordsOf(each))));
  }

  #recordsOf(choice: Choice): MovedRecord[] {
    const { letter, route } = choice;
    if (isSelected(choice)) return route ? [recordBack(letter, route)] : [];
    const { topic, partition, key, value, headers } = letter;
    // A dead letter that is not selected is copied to the end of its partition, with its position added to the `sendonce-positions` header.
    // If Kafka has rejected that copy as too large, the original headers are sent instead. Otherwise the copy would keep failing, and the
    // dead letters behind it could never be replayed.
    if (this.#run.isTooLarge(letter)) return [{ topic, partition, key, value, headers }];
    return [recordAgain(letter, this.#resolutions.topicId)];
  }
}
