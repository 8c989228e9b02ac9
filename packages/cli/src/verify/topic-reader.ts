import { hash } from 'node:crypto';
import { SendonceError } from '@sendonce/foundation';
import type { DecodedRecord } from '@sendonce/kafka-protocol/record-batch';
import { type Cluster, nameOf } from '../kafka/cluster.ts';
import { withConfigs } from '../kafka/configs.ts';
import { businessKeyOf } from '../kafka/matching.ts';
import { offsetsAt, timestamps } from '../kafka/offsets.ts';
import { firstMessageOf, type LedRange, pagesOf } from '../kafka/records.ts';
import { mapConcurrently } from '../model/concurrency.ts';
import { type PartitionLayout, partitionsOf, type TopicFacts, Unknown } from '../model/facts.ts';
import { type Cut, clockMarginMs, type KeptTopic, type TopicEvidence } from './evidence.ts';
import { Fingerprints } from './fingerprints.ts';

export interface TopicSource {
  readonly cluster: Cluster;
  /** The names of the cluster's topics. */
  readonly names: readonly string[];
  /** The prefixes that MirrorMaker has given to its copies. */
  readonly aliases: readonly string[];
}

/** Reads the committed records of a topic and its copies, from the time of its first kept event. Rejects unless it can read them all. */
export async function readTopic(source: TopicSource, kept: KeptTopic): Promise<TopicEvidence> {
  const { cluster, names } = source;
  const copies = await copiesOf(source, kept.name);
  const ranges = await rangesSince(cluster, copies.flatMap(partitionsOf), kept.earliestMs - clockMarginMs);
  const records = await recordsIn(cluster, ranges);
  // The starts are read last, since retention may have removed records meanwhile.
  const starts = await offsetsOf(cluster, ranges, timestamps.earliest);
  const cut = ranges.flatMap((range, at) =>
    starts[at]! > 0 && starts[at]! >= range.from ? { ...range, from: starts[at]! } : [],
  );
  return {
    ...kept,
    records,
    exists: copies.length > 0,
    hasOlderRecords: ranges.some(({ from }, at) => from > starts[at]!),
    mayBeRenamed:
      copies.every(({ name }) => name === kept.name) && names.some((name) => name.endsWith(`.${kept.name}`)),
    isCompacted: isCompacted(copies),
    cuts: await mapConcurrently(cut, (remaining) => cutOf(cluster, remaining)),
  };
}

async function copiesOf({ cluster, aliases }: TopicSource, name: string): Promise<TopicFacts[]> {
  const topics = await cluster.topics([name, ...aliases.map((alias) => `${alias}.${name}`)]);
  for (const { partitions } of topics) if (partitions instanceof Unknown) throw unreadable(partitions.reason);
  return withConfigs(
    cluster,
    topics.filter(({ partitions }) => partitions !== null),
  );
}

function isCompacted(copies: readonly TopicFacts[]): boolean | null {
  const policies = copies.map(({ configs }) => (configs instanceof Unknown ? null : configs.get('cleanup.policy')));
  if (policies.some((policy) => policy?.includes('compact'))) return true;
  return policies.every(Boolean) ? false : null;
}

/** An open transaction hides the records behind it, and may yet abort its own. So this waits until the ranges have none. */
async function rangesSince(cluster: Cluster, layout: readonly PartitionLayout[], sinceMs: number): Promise<LedRange[]> {
  const ends = await offsetsOf(cluster, layout, timestamps.latest);
  const firsts = await offsetsOf(cluster, layout, BigInt(Math.max(0, sinceMs)));
  await cluster.retried(async () => {
    const stable = await offsetsOf(cluster, layout, timestamps.latest, true);
    const open = layout.find((_, at) => stable[at]! < ends[at]!);
    if (open) throw unreadable(`${nameOf(open)} has an open transaction`, true);
  });
  return layout.map((each, at) => ({ ...each, from: firsts[at]! < 0 ? ends[at]! : firsts[at]!, to: ends[at]! }));
}

async function recordsIn(cluster: Cluster, ranges: readonly LedRange[]): Promise<Fingerprints> {
  const records = new Fingerprints();
  const total = ranges.reduce((sum, { from, to }) => sum + to - from, 0);
  const keep = (record: DecodedRecord): boolean => {
    const { key, value } = record;
    records.add({ idempotencyKey: businessKeyOf(record), key, digest: value && hash('sha256', value) });
    return false;
  };
  await mapConcurrently(ranges, async (range) => {
    for await (const _ of pagesOf(cluster, range, { keep }))
      cluster.session.onProgress(`Reading topic ${range.topic}: ${Math.min(records.size, total)} of ${total} records`);
  });
  return records;
}

async function cutOf(cluster: Cluster, remaining: LedRange): Promise<Cut> {
  const { timestamp = -1 } = (await firstMessageOf(cluster, remaining)) ?? {};
  return { partition: remaining.partition, firstMs: timestamp < 0 ? Infinity : timestamp };
}

async function offsetsOf(
  cluster: Cluster,
  layout: readonly PartitionLayout[],
  timestamp: bigint,
  isCommitted = false,
): Promise<number[]> {
  const offsets = await offsetsAt(cluster, layout, timestamp, isCommitted);
  return layout.map(nameOf).map((name) => {
    if (!offsets.has(name)) throw unreadable(`${name} has no leader`);
    return Number(offsets.get(name));
  });
}

const unreadable = (reason: string, retriable = false): SendonceError =>
  new SendonceError(`${reason}.`, { code: 'FETCH', retriable });
