import { ConfigError } from '@sendonce/foundation';
import {
  type FieldReaders,
  limit,
  oneOf,
  optional,
  readOptions,
  text,
  wholeNumber,
} from '@sendonce/foundation/option-reader';
import { batchHeaderBytes, headerAt } from '@sendonce/kafka-protocol/record-batch';
import { type ClusterRequest, partitionsOf } from '../broker/requests.ts';
import { type ApiName, apiNames } from '../config/api-names.ts';
import type { FaultTarget } from '../config/fault-plan.ts';

/**
 * Selects requests. An omitted field matches everything, except `api`. A request with several topics or partitions
 * matches if any of them does.
 */
export interface RequestMatch {
  /**
   * The request's API.
   * @defaultValue `'produce'`
   */
  readonly api?: ApiName | undefined;
  /**
   * The topic, for APIs that name topics or partitions.
   * @defaultValue any
   */
  readonly topic?: string | undefined;
  /**
   * The partition, for APIs that name partitions.
   * @defaultValue any
   */
  readonly partition?: number | undefined;
  /**
   * The ID of the broker that receives the request.
   * @defaultValue any
   */
  readonly broker?: number | undefined;
  /**
   * The base sequence number of a batch in a Produce request.
   * @defaultValue any
   */
  readonly baseSequence?: number | undefined;
}

/** Selects the requests that trigger a fault. */
export interface FaultMatch extends RequestMatch {
  /**
   * The first matching request to affect, counted from now; 1 is the next one.
   * @defaultValue `1`
   */
  readonly nth?: number | undefined;
  /**
   * How many requests to affect; `Infinity` for all until the fault is cancelled.
   * @defaultValue `1`
   */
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

/** @throws {ConfigError} if the match is invalid or can never match. */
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

const apisWithTopics: readonly ApiName[] = [
  'metadata',
  'createTopics',
  'deleteTopics',
  'createPartitions',
  'describeConfigs',
  'alterConfigs',
  'incrementalAlterConfigs',
];
const apisWithPartitions: readonly ApiName[] = [
  'produce',
  'fetch',
  'listOffsets',
  'deleteRecords',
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

/** Rejects fields that the API's requests do not have. */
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
  throw new ConfigError(
    `match: "${api}" requests have no ${wrong}, so nothing would match. Remove ${wrong} or change api`,
    [wrong, 'api'],
  );
}

/** Returns the matching parts of the request: empty for the whole request, null for no match. */
export function matching(
  match: ReadRequestMatch,
  brokerId: number,
  request: ClusterRequest,
): readonly FaultTarget[] | null {
  if (match.api !== request.api || (match.broker !== undefined && match.broker !== brokerId)) return null;
  if (request.api === 'produce') {
    const targets = request.produce.partitions.filter(
      (each) =>
        isNamed(match, each) && (match.baseSequence ?? baseSequenceOf(each.batch)) === baseSequenceOf(each.batch),
    );
    return targets.length > 0 ? targets : null;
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
  if (request.api === 'createTopics' || request.api === 'createPartitions' || request.api === 'deleteTopics')
    return request.topics.flatMap(({ name }) => name ?? []);
  return 'resources' in request ? request.resources.map(({ resourceName }) => resourceName) : [];
}

function baseSequenceOf(batch: Uint8Array): number | null {
  if (batch.length < batchHeaderBytes) return null;
  return new DataView(batch.buffer, batch.byteOffset).getInt32(headerAt.baseSequence);
}
