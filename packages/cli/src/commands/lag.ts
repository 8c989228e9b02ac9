import { alignedRows, type ConnectionFlags, connectionOf } from '@sendonce/consumer/program';
import { SendonceError } from '@sendonce/kafka-protocol/common';
import { Cluster } from '../kafka/cluster.ts';
import { groupOffsets, type PartitionOffsets } from '../kafka/offsets.ts';
import { exitCodes, type Report, type Session } from '../model/session.ts';
import { counted } from '../model/text.ts';

export async function lag(group: string, flags: ConnectionFlags, session: Session): Promise<Report> {
  const { createTransport } = await connectionOf(flags, session.environment, 'sendonce-lag');
  await using cluster = new Cluster(createTransport(), session);
  await cluster.connect();
  session.onProgress('Reading offsets');
  const offsets = await cluster.retried(() => groupOffsets(cluster, group));
  if (offsets.length > 0) return lagReport(group, offsets);
  throw new SendonceError(
    `Group "${group}" has no committed offsets. Check its name, that it has handled a message, and that this user may describe its topics.`,
    { code: 'GROUP_ID_NOT_FOUND' },
  );
}

function lagOf({ committed, start, end }: PartitionOffsets): { lag: number | null; note: string | null } {
  if (start === null || end === null) return { lag: null, note: 'no leader' };
  if (committed === null)
    return start === end ? { lag: 0, note: null } : { lag: null, note: `no commit; up to ${end - start} to read` };
  if (committed > end) return { lag: null, note: 'the commit is beyond the end: the log was truncated or recreated' };
  if (committed < start)
    return { lag: Number(end - start), note: `${start - committed} deleted before they were read` };
  return { lag: Number(end - committed), note: null };
}

export function lagReport(group: string, offsets: readonly PartitionOffsets[]): Report {
  const partitions = offsets.map((each) => ({
    topic: each.topic,
    partition: each.partition,
    committed: each.committed?.toString() ?? null,
    end: each.end?.toString() ?? null,
    ...lagOf(each),
  }));
  const known = partitions.reduce((sum, { lag }) => sum + (lag ?? 0), 0);
  const unknown = partitions.filter(({ lag }) => lag === null).length;
  const rows = partitions.map(({ topic, partition, committed, end, lag, note }) =>
    [topic, partition, committed ?? '-', end ?? '-', lag ?? 'unknown', note ?? ''].map(String),
  );
  return {
    json: { group, lag: unknown === 0 ? known : null, partitions },
    lines: [
      ...alignedRows([['TOPIC', 'PARTITION', 'COMMITTED', 'END', 'LAG'], ...rows]),
      '',
      unknown === 0
        ? `Total lag: ${known}`
        : `Total lag: at least ${known}; unknown on ${counted(unknown, 'partition')}`,
    ],
    exitCode: unknown === 0 ? exitCodes.done : exitCodes.unknown,
  };
}
