import {
  consumerGroupDescribe,
  consumerGroupHeartbeat,
  deleteGroups,
  describeGroups,
  listGroups,
  protocolErrorCodes,
} from '@sendonce/kafka-protocol';
import { type Assignment, byTopic, noPartitions, toAssignment } from '../../group/assignment.ts';
import { type ConsumerGroup, stateOf } from '../../group/consumer-group.ts';
import { clientHost } from '../../group/group-log.ts';
import { preferredAssignor } from '../../group/target-assignment.ts';
import type { Controller } from '../../replication/controller.ts';
import { errorAt, errorOf, groupReply, serve } from './served-api.ts';

const { NONE } = protocolErrorCodes;

/** Kafka's `group.consumer.heartbeat.interval.ms`. */
const heartbeatIntervalMs = 5_000;

export const servedConsumerGroupHeartbeat = serve({
  api: consumerGroupHeartbeat,
  read: (body, _context, _version, clientId) => ({
    api: 'consumerGroupHeartbeat',
    groups: [
      {
        kind: 'consumerHeartbeat',
        groupId: body.groupId,
        heartbeat: {
          ...body,
          clientId,
          topics: body.subscribedTopicNames,
          regex: body.subscribedTopicRegex,
          assignor: body.serverAssignor,
          owned: body.topicPartitions && toAssignment(body.topicPartitions),
        },
      },
    ],
  }),
  respond: (reply) => {
    const group = groupReply(reply);
    if (group.kind !== 'consumerHeartbeat') return { errorCode: errorAt(reply, 0) };
    const { assignment, ...response } = group.response;
    const isMember = response.errorCode === NONE && response.memberEpoch >= 0;
    return {
      ...response,
      heartbeatIntervalMs: isMember ? heartbeatIntervalMs : 0,
      assignment: assignment && { topicPartitions: byTopic(assignment) },
    };
  },
});

export const servedConsumerGroupDescribe = serve({
  api: consumerGroupDescribe,
  read: ({ groupIds }) => ({
    api: 'consumerGroupDescribe',
    groups: groupIds.map((groupId) => ({ kind: 'describeConsumer', groupId })),
  }),
  respond: (reply, { groupIds }, { controller }) => ({
    groups: groupIds.map((groupId, index) => {
      const group = groupReply(reply, index);
      if (group.kind === 'describedConsumer') return describeConsumer(group.group, controller);
      return group.kind === 'error'
        ? { groupId, errorCode: group.errorCode, errorMessage: group.errorMessage }
        : { groupId, errorCode: errorOf(reply) };
    }),
  }),
});

function describeConsumer(group: ConsumerGroup, controller: Controller) {
  const named = (assignment: Assignment) => ({
    topicPartitions: byTopic(assignment).flatMap((part) => {
      const topicName = controller.topicNameOf(part.topicId);
      return topicName === undefined ? [] : [{ ...part, topicName }];
    }),
  });
  return {
    groupId: group.groupId,
    groupState: stateOf(group),
    groupEpoch: group.epoch,
    assignmentEpoch: group.assignmentEpoch,
    assignorName: preferredAssignor(group),
    members: [...group.members.values()].map((member) => ({
      ...member,
      clientHost,
      memberEpoch: member.epoch,
      subscribedTopicNames: member.topics,
      subscribedTopicRegex: member.regex,
      assignment: named(member.assigned),
      targetAssignment: named(group.targets.get(member.memberId) ?? noPartitions),
      memberType: member.classic === null ? 1 : 0,
    })),
  };
}

/** The first version in which a group that does not exist is an error. */
const firstWithNotFound = 6;

export const servedDescribeGroups = serve({
  api: describeGroups,
  read: ({ groups }) => ({
    api: 'describeGroups',
    groups: groups.map((groupId) => ({ kind: 'describeClassic', groupId })),
  }),
  respond: (reply, { groups }, _context, version) => ({
    groups: groups.map((groupId, index) => {
      const group = groupReply(reply, index);
      if (group.kind !== 'describedClassic') {
        const errorCode = group.kind === 'error' ? group.errorCode : errorOf(reply);
        if (errorCode !== protocolErrorCodes.GROUP_ID_NOT_FOUND) return { groupId, errorCode };
        const errorMessage = group.kind === 'error' ? group.errorMessage : null;
        return { groupId, groupState: 'Dead', errorCode: version < firstWithNotFound ? NONE : errorCode, errorMessage };
      }
      const { state, protocolType, protocol, members } = group.group;
      return {
        groupId,
        groupState: state,
        protocolType,
        protocolData: protocol,
        members: members.map((member) => ({
          ...member,
          clientHost,
          groupInstanceId: member.instanceId,
          memberMetadata: member.metadata,
          memberAssignment: member.assignment,
        })),
      };
    }),
  }),
});

export const servedListGroups = serve({
  api: listGroups,
  read: () => ({ api: 'listGroups' }),
  respond: (reply, { statesFilter, typesFilter }) => {
    if (reply.api !== 'listGroups') return { errorCode: errorOf(reply) };
    const isWanted = (wanted: readonly string[], value: string): boolean =>
      wanted.length === 0 || wanted.some((each) => each.trim().toLowerCase() === value.toLowerCase());
    return {
      groups: reply.groups
        .filter(({ state, type }) => isWanted(statesFilter, state) && isWanted(typesFilter, type))
        .map(({ groupId, protocolType, state, type }) => ({
          groupId,
          protocolType,
          groupState: state,
          groupType: type,
        })),
    };
  },
});

export const servedDeleteGroups = serve({
  api: deleteGroups,
  read: ({ groupsNames }) => ({
    api: 'deleteGroups',
    groups: [...new Set(groupsNames)].map((groupId) => ({ kind: 'delete', groupId })),
  }),
  respond: (reply, { groupsNames }) => ({
    results: [...new Set(groupsNames)].map((groupId, index) => ({ groupId, errorCode: errorAt(reply, 0, index) })),
  }),
});
