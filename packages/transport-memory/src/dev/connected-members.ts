/**
 * Ties a group's members to their connections, where Kafka ties them to heartbeats.
 *
 * A watcher kills a service at each save, and its successor would wait a session timeout for the partitions. A short timeout would also
 * remove a member that stands at a breakpoint. The operating system tells the two apart, since it closes only a dead process's connections.
 */
import type { ClusterReply, ClusterRequest } from '../broker/requests.ts';
import type { GroupCoordinators } from '../group/coordinators.ts';
import type { GroupRequest } from '../group/group-requests.ts';

interface Member {
  readonly groupId: string;
  readonly memberId: string;
  readonly connections: Set<object>;
}

const keyOf = (groupId: string, memberId: string): string => JSON.stringify([groupId, memberId]);

export class ConnectedMembers {
  readonly #groups: GroupCoordinators;
  readonly #members = new Map<string, Member>();

  constructor(groups: GroupCoordinators) {
    this.#groups = groups;
    groups.isConnected = (groupId, memberId) => this.#members.has(keyOf(groupId, memberId));
  }

  noteRequest(connection: object, request: ClusterRequest): void {
    if (!('groups' in request)) return;
    for (const each of request.groups) this.#note(connection, each.groupId, senderOf(each));
  }

  /** A member of the classic protocol learns its ID from a response. */
  noteReply(connection: object, request: ClusterRequest, reply: ClusterReply): void {
    if (!('groups' in request && 'groups' in reply) || reply.api === 'listGroups') return;
    for (const [index, each] of reply.groups.entries())
      if (each.kind === 'join') this.#note(connection, request.groups[index]!.groupId, each.joined.memberId);
  }

  /** Removes the members that have no other connection. To one that still runs, this looks like an expired session, and it joins again. */
  noteClosed(connection: object): void {
    for (const [key, { groupId, memberId, connections }] of this.#members) {
      if (!connections.delete(connection) || connections.size > 0) continue;
      this.#members.delete(key);
      this.#remove(groupId, memberId);
    }
  }

  /** Removes the members that the journal has restored. */
  removeAll(): void {
    for (const [groupId, { members }] of this.#groups.storedGroups())
      for (const { memberId } of [...members.values()]) this.#remove(groupId, memberId);
  }

  #note(connection: object, groupId: string, memberId: string): void {
    if (memberId === '') return;
    const key = keyOf(groupId, memberId);
    const member = this.#members.get(key) ?? { groupId, memberId, connections: new Set() };
    member.connections.add(connection);
    this.#members.set(key, member);
  }

  #remove(groupId: string, memberId: string): void {
    const leave = { kind: 'leave', groupId, members: [{ memberId, instanceId: null }] } as const;
    this.#groups.shardOf(groupId)?.handle(leave, () => {});
  }
}

/** Returns the ID of the member that keeps its place in the group with this request, or an empty one. */
function senderOf(request: GroupRequest): string {
  if (request.kind === 'consumerHeartbeat') return request.heartbeat.memberId;
  if (request.kind === 'heartbeat') return request.identity.memberId;
  if (request.kind === 'join') return request.join.memberId;
  return request.kind === 'sync' ? request.sync.memberId : '';
}
