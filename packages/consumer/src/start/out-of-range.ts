import { lossAdvice, SendonceError } from '@sendonce/foundation';
import { sourceOf } from '../observe/error-sources.ts';
import { limitedTo } from '../partition/commit-metadata.ts';
import type { Position } from '../partition/leader-epochs.ts';
import type { Partition } from '../partition/partition.ts';
import { recordMoveBack } from '../partition/reading.ts';
import { positionsAt } from '../partition/start-offsets.ts';
import { type Lookup, startAt } from './start-at.ts';

/**
 * Repositions partitions whose next offset is not in the log. The partitions in `led` have the same leader.
 *
 * @limit Consumer: An unclean leader election loses records, and a consumer that was down at the time can miss even newer ones. That
 * happens if its committed offset has no leader epoch, as after `seek()`, a reset tool or a commit by KafkaJS. Without an epoch, Kafka
 * cannot say where the logs diverged. A consumer can also fail to redo work that Postgres lost at the same time. Keep
 * `unclean.leader.election.enable` off.
 */
export async function reposition(lookup: Lookup, led: readonly Partition[]): Promise<void> {
  const { cluster, errors, missed, observer, onRemovedMessages, runtime, untagged } = lookup;
  const [firsts, ends] = await Promise.all([positionsAt(lookup, led, 'earliest'), positionsAt(lookup, led, 'latest')]);
  // The offsets may be out of range because the topic was recreated. In that case, the refresh replaces these `Partition` objects with new
  // ones, and the loop below skips them.
  await cluster.refreshAfterNow();
  for (const partition of led) {
    const { name, commits, fetching, handling } = partition;
    const first = firsts.get(name);
    const end = ends.get(name);
    if (first === undefined || end === undefined || partition.state !== 'starting') continue;
    const from = handling.passedTo;
    const isOutOfRange = from < first.offset || from > end.offset;
    const position =
      lookup.driver?.resetPositionOf(partition.topic) === 'earliest' && isOutOfRange && fetching.truncatedAt === null
        ? first
        : positionInLog(partition, first, end, untagged.get(partition));
    const to = position.offset;
    const isTruncated = to < from || fetching.truncatedAt !== null;
    const what = isTruncated
      ? `The log of ${name} was truncated, as by an unclean leader election: records that were consumed before offset ${from} are lost, and those from offset ${to} on are new. The lost records' effects are not undone, so reconcile them.`
      : `Messages of ${name} from offset ${handling.handledTo} were deleted before they were handled; the next available offset is ${to}. Lengthen the topic's retention, or reduce the lag.`;
    if (to !== from && onRemovedMessages === 'block') {
      const advice = `Call seek() to choose where to continue. ${lossAdvice}`;
      errors.failed(sourceOf(partition), new SendonceError(`${what} ${advice}`, { code: 'MESSAGES_REMOVED' }));
      continue;
    }
    if (to !== from) {
      const moved = { topic: partition.topic, partition: partition.partition, from: BigInt(from), to: BigInt(to) };
      if (isOutOfRange) observer.event({ type: 'messages-missed', ...moved });
      if (to > from) missed.add(partition, from, to);
      if (isTruncated) observer.event({ type: 'log-truncated', ...moved });
      const code = isTruncated ? 'SENDONCE_LOG_TRUNCATED' : 'SENDONCE_MESSAGES_MISSED';
      errors.happened(sourceOf(partition), `${what} ${lossAdvice}`, code);
    }
    if (isTruncated && commits.reading !== null) recordMoveBack(commits.reading, to, from, runtime);
    const held = handling.list?.heldKeys((offset) => fetching.epochs.before(offset)) ?? null;
    startAt(
      lookup,
      partition,
      withHeldMessages(partition, position, first),
      commits.reading,
      held && isTruncated ? limitedTo(held, to) : held,
    );
  }
}

/** With `holdKeys`, moves `position` back to the oldest held message that is still in the log, so that held messages are read again. */
function withHeldMessages({ handling, fetching }: Partition, position: Position, earliest: Position): Position {
  const offset = Math.max(handling.handledTo, earliest.offset);
  const hasHeld = handling.handledTo < handling.passedTo && offset < position.offset;
  return hasHeld ? { offset, leaderEpoch: fetching.epochs.before(offset) } : position;
}

/**
 * Chooses where a partition continues when its position is not in the log. A position below the log's start means that retention removed
 * unhandled records. A position beyond the log's end, or beyond `truncatedAt`, means that the log was truncated, as by an unclean leader
 * election, and that the records from there on are new. `untagged` is the commit at which the partition started, if it had no topic tag.
 */
function positionInLog(
  { handling: { passedTo }, fetching: { epochs, truncatedAt }, topicId }: Partition,
  earliest: Position,
  latest: Position,
  untagged: Position | undefined,
): Position {
  const wanted = truncatedAt ?? { offset: passedTo, leaderEpoch: epochs.before(passedTo) };
  if (wanted.offset < earliest.offset) return earliest;
  if (truncatedAt !== null || wanted.offset <= latest.offset) return wanted;
  // The position is beyond the log end. Only a new leader truncates a log, so if the leader epoch has not risen, the topic must have been
  // recreated, and it is read from its start. This check applies only to a position that came without a topic ID, for which nothing else
  // would reveal the recreation.
  const withoutId = untagged?.offset === passedTo ? untagged : topicId === undefined ? wanted : null;
  return withoutId !== null && latest.leaderEpoch >= 0 && latest.leaderEpoch <= withoutId.leaderEpoch
    ? earliest
    : latest;
}
