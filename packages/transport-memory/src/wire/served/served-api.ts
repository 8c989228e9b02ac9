import {
  type Api,
  type Fields,
  type Given,
  protocolErrorCodes,
  type ValueOf,
  type VersionRange,
  zeroUuid,
} from '@sendonce/kafka-protocol';
import type { ClusterReply, ClusterRequest } from '../../broker/requests.ts';
import type { PartitionName } from '../../config/partition-name.ts';
import type { GroupReply } from '../../group/group-requests.ts';
import type { Controller } from '../../replication/controller.ts';
import type { Login } from '../login.ts';

const { UNKNOWN_SERVER_ERROR, UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION } = protocolErrorCodes;

/** The context for decoding requests and encoding responses. */
export interface WireContext {
  readonly controller: Controller;
  /** Where a broker listens. */
  readonly addressOf: (brokerId: number) => { readonly host: string; readonly port: number };
  /** Milliseconds since 1970. */
  readonly nowMs: () => number;
  /** The connection's SASL state; absent without authentication. */
  readonly login?: Login | undefined;
}

/** The wire handler of one API. */
export interface ServedApi<Q extends Fields = Fields, R extends Fields = Fields> {
  readonly api: Api<Q, R>;
  readonly announced: VersionRange;
  /** @throws {MalformedMessageError} if the request is invalid. */
  readonly read: (body: ValueOf<Q>, context: WireContext, version: number, clientId: string) => ClusterRequest;
  readonly respond: (reply: ClusterReply, body: ValueOf<Q>, context: WireContext, version: number) => Given<ValueOf<R>>;
}

/**
 * Type-checks a handler against its own schemas, then erases them so that all handlers fit in one map. The broker announces all
 * versions of the schema, unless the handler names others.
 */
export function serve<Q extends Fields, R extends Fields>(
  served: Omit<ServedApi<Q, R>, 'announced'> & { readonly announced?: VersionRange },
): ServedApi {
  return { announced: served.api.versions, ...served } as unknown as ServedApi;
}

/** A response's top-level error code. */
export const errorOf = (reply: ClusterReply): number =>
  reply.api === 'error' ? reply.errorCode : UNKNOWN_SERVER_ERROR;

/** The result for one group of a request. */
export function groupReply(reply: ClusterReply, index = 0): GroupReply {
  if (reply.api === 'listGroups' || !('groups' in reply)) return { kind: 'error', errorCode: errorOf(reply) };
  return reply.groups[index]!;
}

/** The error code for one item of a group request. */
export function errorAt(reply: ClusterReply, index: number, groupIndex = 0): number {
  const group = groupReply(reply, groupIndex);
  if (group.kind === 'errors') return group.errorCodes[index]!;
  return group.kind === 'error' ? group.errorCode : UNKNOWN_SERVER_ERROR;
}

/** Resolves a topic given by name or by ID; the other is empty. An unknown ID resolves to no existing topic. */
export function nameOf(
  { name, topicId }: { readonly name: string | null; readonly topicId: string },
  controller: Controller,
): string {
  return name || (controller.topicNameOf(topicId) ?? '');
}

/** Whether a request names a topic by an ID that no topic has. */
const isUnknownId = (topicId: string | undefined, controller: Controller): boolean =>
  topicId !== undefined && topicId !== zeroUuid && controller.topicNameOf(topicId) === undefined;

/** A missing partition of an existing topic keeps its error; a missing topic given by ID has its own. */
export const unknownById = (errorCode: number, topicId: string | undefined, controller: Controller): number =>
  errorCode === UNKNOWN_TOPIC_OR_PARTITION && isUnknownId(topicId, controller) ? UNKNOWN_TOPIC_ID : errorCode;

/** Flattens a request's topics, each of which lists its partitions' numbers. */
export const partitionsByIndex = (
  topics: readonly { readonly name: string; readonly partitionIndexes: readonly number[] }[],
): PartitionName[] =>
  topics.flatMap(({ name, partitionIndexes }) => partitionIndexes.map((partition) => ({ topic: name, partition })));
