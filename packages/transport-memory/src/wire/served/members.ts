import { heartbeat, joinGroup, leaveGroup, syncGroup } from '@sendonce/kafka-protocol';
import { errorAt, groupReply, serve } from './served-api.ts';

/** The first version in which a new member is given its id before it joins. */
const firstWithMemberIdRequired = 4;
/** The first version that supports `skipAssignment`. */
const firstThatCanSkip = 9;

export const servedJoinGroup = serve({
  api: joinGroup,
  read: ({ groupId, groupInstanceId, ...join }, _context, version, clientId) => ({
    api: 'joinGroup',
    groups: [
      {
        kind: 'join',
        groupId,
        join: {
          ...join,
          clientId,
          instanceId: groupInstanceId,
          needsId: version >= firstWithMemberIdRequired,
          canSkipAssignment: version >= firstThatCanSkip,
        },
      },
    ],
  }),
  respond: (reply, { memberId }, _context, version) => {
    const noProtocol = version < 7 ? '' : null;
    const group = groupReply(reply);
    if (group.kind !== 'join') return { errorCode: errorAt(reply, 0), memberId, protocolName: noProtocol };
    const { joined } = group;
    return {
      errorCode: joined.errorCode,
      generationId: joined.generation,
      protocolType: joined.protocolType,
      protocolName: joined.protocol ?? noProtocol,
      leader: joined.leader,
      skipAssignment: joined.skipAssignment,
      memberId: joined.memberId,
      members: joined.members.map((member) => ({ ...member, groupInstanceId: member.instanceId })),
    };
  },
});

const firstWithProtocol = 5;

export const servedSyncGroup = serve({
  api: syncGroup,
  read: (
    { groupId, generationId, memberId, groupInstanceId, protocolType, protocolName, assignments },
    _context,
    version,
  ) => ({
    api: 'syncGroup',
    groups: [
      {
        kind: 'sync',
        groupId,
        sync: {
          memberId,
          instanceId: groupInstanceId,
          generation: generationId,
          // A missing protocol matches no group's in the versions that require one.
          protocolType: version < firstWithProtocol ? null : (protocolType ?? ''),
          protocol: version < firstWithProtocol ? null : (protocolName ?? ''),
          assignments,
        },
      },
    ],
  }),
  respond: (reply) => {
    const group = groupReply(reply);
    if (group.kind !== 'sync') return { errorCode: errorAt(reply, 0) };
    const { errorCode, protocolType, protocol, assignment } = group.synced;
    return { errorCode, protocolType, protocolName: protocol, assignment };
  },
});

export const servedHeartbeat = serve({
  api: heartbeat,
  read: ({ groupId, generationId, memberId, groupInstanceId }) => ({
    api: 'heartbeat',
    groups: [
      { kind: 'heartbeat', groupId, identity: { memberId, instanceId: groupInstanceId }, generation: generationId },
    ],
  }),
  respond: (reply) => ({ errorCode: errorAt(reply, 0) }),
});

export const servedLeaveGroup = serve({
  api: leaveGroup,
  read: ({ groupId, memberId, members }, _context, version) => {
    const several = members.map((member) => ({ memberId: member.memberId, instanceId: member.groupInstanceId }));
    const leaving = version < 3 ? [{ memberId, instanceId: null }] : several;
    return { api: 'leaveGroup', groups: [{ kind: 'leave', groupId, members: leaving }] };
  },
  respond: (reply, { members }, _context, version) => {
    if (version < 3 || groupReply(reply).kind === 'error') return { errorCode: errorAt(reply, 0) };
    return {
      members: members.map(({ memberId, groupInstanceId }, index) => ({
        memberId,
        groupInstanceId,
        errorCode: errorAt(reply, index),
      })),
    };
  },
});
