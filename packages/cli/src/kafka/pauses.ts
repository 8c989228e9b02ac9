/** Reads and writes the requests of `pause` and `resume`. `partition/pauses.ts` in the consumer explains them. */
import { encodeSkips, type PauseRequest, pauseRequestsIn, skipGroupOf, skipsIn } from '@sendonce/consumer/operations';
import { partitionsOf } from '../model/facts.ts';
import { type Cluster, nameOf } from './cluster.ts';
import { commitOffsets, commitsOf, offsetsAt, timestamps } from './offsets.ts';

/** By topic. */
export type PauseRequests = ReadonlyMap<string, PauseRequest>;

export async function readPauseRequests(cluster: Cluster, group: string): Promise<PauseRequests> {
  return pauseRequestsIn((await commitsOf(cluster, skipGroupOf(group))).commits);
}

/** Replaces the requests of these topics, and keeps their skips. Returns those that were written: a topic may not exist, or be hidden. */
export async function writePauseRequests(
  cluster: Cluster,
  group: string,
  requests: PauseRequests,
): Promise<PauseRequests> {
  const firsts = (await cluster.topics([...requests.keys()])).flatMap((topic) => partitionsOf(topic).slice(0, 1));
  // Only lag monitors read the commit's offset, so a leader that is down must not prevent a pause.
  const ends = await offsetsAt(cluster, firsts, timestamps.latest).catch(() => null);
  const { metadata } = await commitsOf(cluster, skipGroupOf(group));
  const commits = firsts.map((first) => ({
    ...first,
    offset: ends?.get(nameOf(first)) ?? 0n,
    metadata: encodeSkips(skipsIn(metadata.get(nameOf(first))), requests.get(first.topic)),
  }));
  if (commits.length > 0) await commitOffsets(cluster, skipGroupOf(group), commits);
  return pauseRequestsIn(commits);
}
