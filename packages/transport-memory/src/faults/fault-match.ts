import {
  type FieldReaders,
  limit,
  oneOf,
  optional,
  readOptions,
  text,
  wholeNumber,
} from '@sendonce/producer-core/option-reader';
import { batchHeaderBytes, headerAt } from '@sendonce/producer-core/record-batch';
import { ConfigError } from '@sendonce/producer-core/transport';
import { type ClusterRequest, partitionsOf } from '../broker/requests.ts';
import { type ApiName, apiNames } from '../config/api-names.ts';
import type { Struck } from '../config/fault-plan.ts';

/** Which requests. What is left out matches everything; a request that names several partitions or topics matches by any of them. */
export interface RequestMatch {
  /** Default: `produce`. */
  readonly api?: ApiName | undefined;
  /** Of requests that name topics or partitions. */
  readonly topic?: string | undefined;
  /** Of requests that name partitions. */
  readonly partition?: number | undefined;
  /** Broker id. */
  readonly broker?: number | undefined;
  /** Base sequence of a batch in a produce request. */
  readonly baseSequence?: number | undefined;
}

/** Which requests a fault strikes. */
export interface FaultMatch extends RequestMatch {
  /** Strike from the nth matching request on, counted from now. Default 1: the next one. */
  readonly nth?: number | undefined;
  /** How many requests to strike. Default 1; Infinity until cancelled. */
  readonly times?: number | undefined;
}

export type ReadRequestMatch = RequestMatch & { readonly api: ApiName };
export type ReadFaultMatch = ReadRequestMatch & { readonly nth: number; readonly times: number };

const requestReaders: FieldReaders<ReadRequestMatch> = {
  api: oneOf(apiNames, 'produce'),
  topic: optional(text),
  partition: optional(wholeNumber(0)),
  broker: optional(wholeNumber(0)),
  baseSequence: optional(wholeNumber(0)),
};

/** @throws {ConfigError} for what is wrong, and for what no request could match. */
export function readRequestMatch(given: RequestMatch): ReadRequestMatch {
  return checked(readOptions<ReadRequestMatch>('match', given, requestReaders));
}

/** As {@link readRequestMatch}. */
export function readFaultMatch(given: FaultMatch): ReadFaultMatch {
  return checked(
    readOptions<ReadFaultMatch>('match', given, {
      ...requestReaders,
      nth: wholeNumber(1, { min: 1 }),
      times: limit(1, { min: 1 }),
    }),
  );
}

const apisWithTopics: readonly ApiName[] = ['metadata', 'createTopics', 'deleteTopics'];
const apisWithPartitions: readonly ApiName[] = [
  'produce',
  'fetch',
  'listOffsets',
  'offsetForLeaderEpoch',
  'electLeaders',
  'alterPartitionReassignments',
  'listPartitionReassignments',
  'offsetCommit',
  'offsetFetch',
  'offsetDelete',
  'txnOffsetCommit',
  'addPartitionsToTxn',
];

/** What a request is not about, it could never match by. */
function checked<M extends ReadRequestMatch>(match: M): M {
  const { api } = match;
  const known: readonly (keyof RequestMatch)[] = [
    ...(apisWithTopics.includes(api) ? (['topic'] as const) : []),
    ...(apisWithPartitions.includes(api) ? (['topic', 'partition'] as const) : []),
    ...(api === 'produce' ? (['baseSequence'] as const) : []),
  ];
  const wrong = (['topic', 'partition', 'baseSequence'] as const).find(
    (field) => match[field] !== undefined && !known.includes(field),
  );
  if (wrong === undefined) return match;
  throw new ConfigError(`match: a request of api "${api}" has no ${wrong}, so none could match`, [wrong, 'api']);
}

/** What of the request matches: empty for the request as a whole, null when it does not match. */
export function matching(match: ReadRequestMatch, brokerId: number, request: ClusterRequest): readonly Struck[] | null {
  if (match.api !== request.api || (match.broker !== undefined && match.broker !== brokerId)) return null;
  if (request.api === 'produce') {
    const struck = request.produce.partitions.filter(
      (each) =>
        isNamed(match, each) && (match.baseSequence ?? baseSequenceOf(each.batch)) === baseSequenceOf(each.batch),
    );
    return struck.length > 0 ? struck : null;
  }
  if (match.topic === undefined && match.partition === undefined) return [];
  if (request.api === 'metadata') {
    return request.topics.includes(match.topic!) ? [{ topic: match.topic!, partition: null }] : null;
  }
  return topicsOf(request).includes(match.topic!) || partitionsOf(request).some((each) => isNamed(match, each))
    ? []
    : null;
}

function isNamed(match: ReadRequestMatch, { topic, partition }: { topic: string; partition: number }): boolean {
  return (match.topic ?? topic) === topic && (match.partition ?? partition) === partition;
}

function topicsOf(request: ClusterRequest): readonly string[] {
  if (request.api === 'createTopics') return request.topics.map(({ topic }) => topic);
  return request.api === 'deleteTopics' ? request.topics : [];
}

function baseSequenceOf(batch: Uint8Array): number | null {
  if (batch.length < batchHeaderBytes) return null;
  return new DataView(batch.buffer, batch.byteOffset).getInt32(headerAt.baseSequence);
}
