import { blockageIn } from '@sendonce/consumer/operations';
import { SendonceError } from '@sendonce/foundation';
import { connectionOf } from '../command-line/connection.ts';
import { alignedRows } from '../dead-letters/format.ts';
import { Cluster, nameOf } from '../kafka/cluster.ts';
import { offsetsLeft, oldestOf, type PartitionOffsets, readLag } from '../kafka/lag.ts';
import { boundsOf, commitsOf } from '../kafka/offsets.ts';
import { byAge } from '../kafka/waiting-keys.ts';
import { waitsUntilOf } from '../model/blockage-text.ts';
import { partitionsOf, Unknown } from '../model/facts.ts';
import { exitCodes, type Report, type Session } from '../model/session.ts';
import { ageText, counted } from '../model/text.ts';
import { waitingKeyHeads, waitingKeyRow } from './waiting-key-rows.ts';

export async function lag(group: string, session: Session): Promise<Report> {
  const { createTransport } = await connectionOf(session, 'sendonce-lag');
  await using cluster = new Cluster(createTransport(), session);
  await cluster.connect();
  session.onProgress('Reading offsets');
  const commits = await commitsOf(cluster, group);
  const topics = await cluster.topics(commits.topics);
  for (const { name, partitions } of topics)
    if (partitions instanceof Unknown) throw new Error(`Cannot describe topic ${name}: ${partitions.reason}.`);
  const layout = topics.flatMap(partitionsOf);
  const committed = { id: group, commits: commits.offsets, metadata: commits.metadata };
  const offsets = await readLag(cluster, layout, committed, await boundsOf(cluster, layout));
  if (offsets.length > 0) return lagReport(group, offsets, commits.metadata);
  throw new SendonceError(
    `Group "${group}" has no committed offsets. Check its name, that it has handled a message, and that this user may describe its topics.`,
    { code: 'GROUP_ID_NOT_FOUND' },
  );
}

function lagOf(offsets: PartitionOffsets): { lag: number | null; note: string | null } {
  const { committed, unreadFrom, start, end } = offsets;
  if (start === null || end === null) return { lag: null, note: 'no leader' };
  if (committed === null)
    return start === end ? { lag: 0, note: null } : { lag: null, note: `no commit; up to ${end - start} to read` };
  if (committed > end) return { lag: null, note: 'the commit is beyond the end: the log was truncated or recreated' };
  const from = unreadFrom ?? committed;
  const lag = offsetsLeft(offsets, start, end);
  if (from < start) return { lag, note: `${start - from} deleted before they were read` };
  return { lag, note: committed < start ? 'the event of a waiting key was deleted' : null };
}

/** A consumer that was killed leaves its wait in the commit, so one that is over does not count. */
function waitIn(metadata: string | undefined): { waitsUntil?: string } {
  const blockage = blockageIn(metadata ?? null);
  const waitsUntil = blockage && waitsUntilOf(blockage);
  return waitsUntil !== null && Date.parse(waitsUntil) > Date.now() ? { waitsUntil } : {};
}

/** `metadata` is that of the group's commits, by partition. */
export function lagReport(
  group: string,
  offsets: readonly PartitionOffsets[],
  metadata?: ReadonlyMap<string, string>,
): Report {
  const partitions = offsets.map((each) => ({
    topic: each.topic,
    partition: each.partition,
    committed: each.committed?.toString() ?? null,
    end: each.end?.toString() ?? null,
    ...lagOf(each),
    ageMs: lagOf(each).lag === null ? null : each.ageMs,
    ...waitIn(metadata?.get(nameOf(each))),
  }));
  const waitingKeys = offsets.flatMap((each) => each.waitingKeys ?? []).sort(byAge);
  const waiting = waitingKeys.length === 0 ? '' : `, apart from ${counted(waitingKeys.length, 'waiting key')}`;
  const known = partitions.reduce((sum, { lag }) => sum + (lag ?? 0), 0);
  const unknown = partitions.filter(({ lag }) => lag === null).length;
  const rows = partitions.map(({ topic, partition, committed, end, lag, ageMs, note, waitsUntil }) =>
    [
      topic,
      partition,
      committed ?? '-',
      end ?? '-',
      lag ?? 'unknown',
      ageText(ageMs),
      note ?? (waitsUntil ? `waiting until ${waitsUntil}` : ''),
    ].map(String),
  );
  return {
    json: {
      group,
      lag: unknown === 0 ? known : null,
      ageMs: oldestOf(partitions.map(({ ageMs }) => ageMs)),
      partitions,
      waitingKeys,
    },
    lines: [
      ...alignedRows([['TOPIC', 'PARTITION', 'COMMITTED', 'END', 'LAG', 'AGE'], ...rows]),
      '',
      ...(waitingKeys.length === 0
        ? []
        : [...alignedRows([[...waitingKeyHeads], ...waitingKeys.map(waitingKeyRow)]), '']),
      unknown === 0
        ? `Total lag: ${known}${waiting}`
        : `Total lag: at least ${known}${waiting}; unknown on ${counted(unknown, 'partition')}`,
    ],
    exitCode: unknown === 0 ? exitCodes.done : exitCodes.unknown,
  };
}
