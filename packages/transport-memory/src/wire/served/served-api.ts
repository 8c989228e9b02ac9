import { type Api, type Fields, type Given, type ValueOf, type VersionRange, zeroUuid } from '@sendonce/kafka-protocol';
import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import type { ClusterReply, ClusterRequest } from '../../broker/requests.ts';
import type { ApiName } from '../../config/api-names.ts';
import type { GroupReply } from '../../group/group-requests.ts';
import type { Controller } from '../../replication/controller.ts';
import type { Login } from '../login.ts';

const { UNKNOWN_SERVER_ERROR, UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION } = protocolErrorCodes;

/** What requests and answers are translated with. */
export interface WireContext {
  readonly controller: Controller;
  /** Where a broker listens. */
  readonly addressOf: (brokerId: number) => { readonly host: string; readonly port: number };
  /** Milliseconds since 1970. */
  readonly nowMs: () => number;
  /** Of the connection; absent where everybody may ask. */
  readonly login?: Login | undefined;
}

/** One kind of request, as brokers answer it on the wire. */
export interface ServedApi<Q extends Fields = Fields, R extends Fields = Fields> {
  readonly api: Api<Q, R>;
  readonly name: ApiName;
  readonly announced: VersionRange;
  /** @throws {MalformedMessageError} when no broker could make sense of it. */
  readonly read: (body: ValueOf<Q>, context: WireContext, version: number, clientId: string) => ClusterRequest;
  readonly answer: (reply: ClusterReply, body: ValueOf<Q>, context: WireContext, version: number) => Given<ValueOf<R>>;
}

/** The compiler of types has checked each by its own tables; together they are of many types. */
export function serve<Q extends Fields, R extends Fields>(served: ServedApi<Q, R>): ServedApi {
  return served as unknown as ServedApi;
}

/** The error of a reply that is one as a whole. */
export const errorOf = (reply: ClusterReply): number =>
  reply.api === 'error' ? reply.errorCode : UNKNOWN_SERVER_ERROR;

/** What became of one of the groups that a request was about. */
export function groupReply(reply: ClusterReply, index = 0): GroupReply {
  if (reply.api === 'listGroups' || !('groups' in reply)) return { kind: 'error', errorCode: errorOf(reply) };
  return reply.groups[index]!;
}

/** The error for one of the things that a request to a group was about. */
export function errorAt(reply: ClusterReply, index: number): number {
  const group = groupReply(reply);
  if (group.kind === 'errors') return group.errorCodes[index]!;
  return group.kind === 'error' ? group.errorCode : UNKNOWN_SERVER_ERROR;
}

/** A topic is named by its name, or by its id, and then the other is empty. An id that nobody has is the name of no topic. */
export function nameOf(
  { name, topicId }: { readonly name: string | null; readonly topicId: string },
  controller: Controller,
): string {
  return name || (controller.topicNameOf(topicId) ?? '');
}

export const unknownById = (errorCode: number, topicId: string): number =>
  topicId !== zeroUuid && errorCode === UNKNOWN_TOPIC_OR_PARTITION ? UNKNOWN_TOPIC_ID : errorCode;
