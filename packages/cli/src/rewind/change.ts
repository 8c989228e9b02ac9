/**
 * Carries out a plan in Kafka and Postgres, which share no transaction.
 *
 * The idempotency keys are the only record of what is to run again. So their deletion commits last, after Kafka has accepted the offsets,
 * which it refuses while the group has a member. A run that ends anywhere before that has deleted nothing, and can be repeated. If only
 * the offsets have moved, the group skips its handled events as duplicates.
 */
import { isDeepStrictEqual } from 'node:util';
import { rewoundCommit, skipGroupOf } from '@sendonce/consumer/operations';
import { platformRuntime } from '@sendonce/foundation';
import { isResponse, nameOf } from '../kafka/cluster.ts';
import { readGroup } from '../kafka/groups.ts';
import { commitOffsets, commitsOf } from '../kafka/offsets.ts';
import { readSkips, writeSkips } from '../kafka/skips.ts';
import { clauseOf } from '../model/error-clause.ts';
import type { LiftedSkips, Plan, Step } from './plan.ts';
import type { RewindContext } from './reading.ts';
import { activeGroup, refusal, rewindError, stopMembers } from './refusals.ts';

/** Returns whether a member may have joined before the deletion committed. */
export async function carryOut(context: RewindContext, plan: Plan): Promise<boolean> {
  const { steps, deletions, storedStarts, liftedSkips } = plan;
  const { cluster, keys, group, session } = context;
  if (steps.length === 0) return false;
  session.onProgress(deletions.length > 0 ? 'Deleting the idempotency keys' : 'Rewinding');
  try {
    await keys?.delete(deletions);
    await keys?.lowerOffsets(storedStarts);
  } catch (cause) {
    throw refusal(
      `Postgres failed (${clauseOf(cause)})`,
      "Repeat this command on the primary, with the service's role.",
      cause,
    );
  }
  // Behind a held key, a member's progress shows only in the metadata.
  const { offsets, metadata } = await commitsOf(cluster, group.id);
  if (!isDeepStrictEqual([offsets, metadata], [group.commits, group.metadata]))
    throw refusal('A member of the group has run meanwhile', stopMembers);
  session.interrupt?.throwIfAborted();
  session.onProgress('Committing');
  await liftSkips(context, liftedSkips);
  await moveGroup(context, steps);
  await keys?.commit().catch((cause: unknown) => {
    throw rewindError(
      `Kafka has confirmed the rewind, but Postgres has not (${clauseOf(cause)}). Repeat this command.`,
      cause,
    );
  });
  // A member's claim waits for the deletion only in the newest table of idempotency keys. In an older one, it still finds its key.
  return deletions.length > 0 && (await readGroup(cluster, group.id).catch(() => null))?.members !== 0;
}

/** The group has passed these events, so this has no effect unless the group is then moved. */
async function liftSkips({ cluster, group }: RewindContext, lifted: readonly LiftedSkips[]): Promise<void> {
  if (lifted.length === 0) return;
  try {
    const all = await readSkips(cluster, group.id);
    for (const { log, offsets } of lifted) {
      const skips = all.get(nameOf(log)) ?? [];
      const marked = skips.map((skip) =>
        offsets.includes(skip.offset) ? { ...skip, isRewound: true as const } : skip,
      );
      await writeSkips(cluster, group.id, log, BigInt(log.end), marked);
    }
  } catch (cause) {
    throw refusal(
      `The skipped events cannot be given another try (${clauseOf(cause)})`,
      `This user needs READ on the group "${skipGroupOf(group.id)}".`,
      cause,
    );
  }
}

async function moveGroup({ cluster, group }: RewindContext, steps: readonly Step[]): Promise<void> {
  const commits = steps.map((step) => ({
    ...step,
    ...rewoundCommit(step.committed, group.metadata.get(nameOf(step)) ?? null, step.from, platformRuntime),
  }));
  await commitOffsets(cluster, group.id, commits).catch((cause: unknown) => {
    if (isResponse(cause, 'UNKNOWN_MEMBER_ID')) throw activeGroup(cause);
    if (isResponse(cause, 'GROUP_AUTHORIZATION_FAILED'))
      throw refusal("This user may not commit the group's offsets", 'Grant it READ on the group.', cause);
    throw rewindError(
      `Kafka has not confirmed the new offsets (${clauseOf(cause)}). No idempotency key was deleted. Repeat this command.`,
      cause,
    );
  });
}
