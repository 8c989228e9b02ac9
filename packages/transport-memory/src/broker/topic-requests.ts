import { protocolErrorCodes as code, zeroUuid } from '@sendonce/kafka-protocol';
import { isInternal } from '../config/internal-topics.ts';
import { partitionsForClientsMax, type Topic } from '../config/options.ts';
import { findTopicConfigError } from '../config/topic-configs.ts';
import { findTopicNameError } from '../config/topic-name.ts';
import type { Controller } from '../replication/controller.ts';
import { type Outcome, outcome, type RequestBody, type ResponseBody, type TopicReference } from './admin-messages.ts';
import { wrongReplicas } from './placement-requests.ts';
import { standardMessages } from './standard-messages.ts';

type NewTopic = RequestBody<'createTopics'>['topics'][number];

/** The value of `numPartitions` or `replicationFactor` that asks for the broker's default. */
const byDefault = -1;
const metadataTopic = '__cluster_metadata';
const duplicateName = outcome(code.INVALID_REQUEST, 'Duplicate topic name.');
const tooManyPartitions = outcome(code.POLICY_VIOLATION, 'Excessively large number of partitions per request.');
const noRoom = outcome(
  code.INVALID_PARTITIONS,
  `Clients can create at most ${partitionsForClientsMax} partitions in this cluster. Delete some topics first.`,
);

/** Handles each topic. A duplicate name is rejected and appears once in the response. */
function eachOnce<T extends { readonly name: string }, R extends Outcome>(
  topics: readonly T[],
  handle: (topic: T) => R,
) {
  return [...Map.groupBy(topics, ({ name }) => name)].map(([name, same]) => ({
    name,
    ...(same.length === 1 ? handle(same[0]!) : duplicateName),
  }));
}

export function createTopics(
  controller: Controller,
  brokerId: number,
  { topics, validateOnly }: RequestBody<'createTopics'>,
): ResponseBody<'createTopics'> {
  const partitionsOf = ({ assignments, numPartitions }: NewTopic): number =>
    assignments.length || Math.max(1, numPartitions);
  if (topics.reduce((sum, topic) => sum + partitionsOf(topic), 0) > partitionsForClientsMax)
    return { topics: eachOnce(topics, () => tooManyPartitions) };
  const results = eachOnce(topics, (wanted) => {
    const { name, assignments } = wanted;
    const configs = new Map(wanted.configs.map(({ name, value }) => [name, value ?? '']));
    const error =
      findNameError(controller, name) ??
      findConfigError(wanted, configs) ??
      (assignments.length > 0 ? findAssignmentError(controller, wanted) : findCountError(controller, wanted));
    if (error !== null) return error;
    const partitions = partitionsOf(wanted);
    if (!controller.hasRoomFor(partitions)) return noRoom;
    const replicas = assignments
      .toSorted((one, other) => one.partitionIndex - other.partitionIndex)
      .map(({ brokerIds }) => brokerIds);
    const replicationFactor =
      replicas[0]?.length ?? (wanted.replicationFactor === byDefault ? 1 : wanted.replicationFactor);
    const topic: Topic = { partitions, replicationFactor, firstOffset: 0, configs, defaults: new Map() };
    if (!validateOnly) controller.createValidTopic(name, topic, replicas);
    const described = controller.configs.describeTopic(topic, brokerId);
    return {
      ...outcome(code.NONE),
      topicId: controller.topicId(name),
      numPartitions: partitions,
      replicationFactor,
      configs: described.map(({ name, value, source }) => ({ name, value, configSource: source })),
    };
  });
  return { topics: results };
}

/** Metric names replace "." with "_", so topics that differ only in these would collide. */
const nameInMetrics = (topic: string): string => topic.replaceAll('.', '_');

function findNameError(controller: Controller, name: string): Outcome | null {
  // The coordinators create their own topics, and would not follow one that a client made.
  if (name === metadataTopic || (isInternal(name) && controller.topic(name) === undefined))
    return outcome(code.INVALID_REQUEST, `Creation of internal topic ${name} is prohibited.`);
  const nameError = findTopicNameError(name);
  if (nameError !== null) return outcome(code.INVALID_TOPIC_EXCEPTION, nameError);
  if (controller.topic(name) !== undefined)
    return outcome(code.TOPIC_ALREADY_EXISTS, `Topic '${name}' already exists.`);
  const twin = controller.topicNames.find((other) => nameInMetrics(other) === nameInMetrics(name));
  return twin === undefined
    ? null
    : outcome(code.INVALID_TOPIC_EXCEPTION, `Topic '${name}' collides with existing topic: ${twin}`);
}

function findConfigError(wanted: NewTopic, configs: Topic['configs']): Outcome | null {
  const nulls = wanted.configs.filter(({ value }) => value === null).map(({ name }) => name);
  const error =
    nulls.length > 0 ? `Null value not supported for topic configs: ${nulls.join(',')}` : findTopicConfigError(configs);
  return error === null ? null : outcome(code.INVALID_CONFIG, error);
}

function findCountError({ brokerIds }: Controller, { numPartitions, replicationFactor }: NewTopic): Outcome | null {
  if (replicationFactor < 1 && replicationFactor !== byDefault)
    return outcome(
      code.INVALID_REPLICATION_FACTOR,
      'Replication factor must be larger than 0, or -1 to use the default value.',
    );
  if (numPartitions < 1 && numPartitions !== byDefault)
    return outcome(code.INVALID_PARTITIONS, 'Number of partitions was set to an invalid non-positive value.');
  if (replicationFactor <= brokerIds.length) return null;
  return outcome(
    code.INVALID_REPLICATION_FACTOR,
    `Unable to replicate the partition ${replicationFactor} time(s): The target replication factor of ${replicationFactor} cannot be reached because only ${brokerIds.length} broker(s) are registered.`,
  );
}

const wrongAssignment = (message: string): Outcome => outcome(code.INVALID_REPLICA_ASSIGNMENT, message);

function findAssignmentError(
  controller: Controller,
  { numPartitions, replicationFactor, assignments }: NewTopic,
): Outcome | null {
  const chosen = 'A manual partition assignment was specified, but';
  if (replicationFactor !== byDefault)
    return outcome(code.INVALID_REQUEST, `${chosen} replication factor was not set to -1.`);
  if (numPartitions !== byDefault) return outcome(code.INVALID_REQUEST, `${chosen} numPartitions was not set to -1.`);
  const seen = new Set<number>();
  for (const { partitionIndex, brokerIds } of assignments) {
    if (seen.has(partitionIndex))
      return wrongAssignment(`Found multiple manual partition assignments for partition ${partitionIndex}`);
    seen.add(partitionIndex);
    const error = findReplicasError(controller, partitionIndex, brokerIds, assignments[0]!.brokerIds.length);
    if (error !== null) return error;
  }
  const isWhole = assignments.every((_, partition) => seen.has(partition));
  return isWhole ? null : wrongAssignment('partitions should be a consecutive 0-based integer sequence');
}

function findReplicasError(
  controller: Controller,
  partition: number,
  brokerIds: readonly number[],
  count: number,
): Outcome | null {
  const wrong = wrongReplicas(brokerIds, controller.brokerIds);
  if (wrong !== null) return wrongAssignment(wrong);
  if (brokerIds.length !== count)
    return wrongAssignment(
      `The manual partition assignment includes a partition with ${brokerIds.length} replica(s), but this is not consistent with previous partitions, which have ${count} replica(s).`,
    );
  if (brokerIds.some((brokerId) => controller.isAvailable(brokerId))) return null;
  return wrongAssignment(
    `All brokers specified in the manual partition assignment for partition ${partition} are fenced or in controlled shutdown.`,
  );
}

export function createPartitions(
  controller: Controller,
  { topics, validateOnly }: RequestBody<'createPartitions'>,
): ResponseBody<'createPartitions'> {
  const results = eachOnce(topics, ({ name, count, assignments }) => {
    const existing = controller.partitionsOf(name);
    const added = count - existing.length;
    if (existing.length === 0) return outcome(code.UNKNOWN_TOPIC_OR_PARTITION);
    if (added === 0) return outcome(code.INVALID_PARTITIONS, `Topic already has ${count} partition(s).`);
    if (added < 0)
      return outcome(
        code.INVALID_PARTITIONS,
        `The topic ${name} currently has ${existing.length} partition(s); ${count} would not be an increase.`,
      );
    if (isInternal(name))
      return outcome(code.INVALID_REQUEST, `The in-memory broker cannot add partitions to internal topic ${name}.`);
    if (assignments !== null && assignments.length !== added)
      return wrongAssignment(
        `Attempted to add ${added} additional partition(s), but only ${assignments.length} assignment(s) were specified.`,
      );
    const replicas = assignments?.map(({ brokerIds }) => brokerIds) ?? [];
    for (const [index, brokerIds] of replicas.entries()) {
      const error = findReplicasError(controller, existing.length + index, brokerIds, existing[0]!.assigned.length);
      if (error !== null) return error;
    }
    if (!controller.hasRoomFor(added)) return noRoom;
    if (!validateOnly) controller.addPartitions(name, count, replicas);
    return outcome(code.NONE);
  });
  return { results };
}

/** A topic that is named more than once, in whichever way, is not deleted and appears once in the response. */
export function deleteTopics(
  controller: Controller,
  { topics }: RequestBody<'deleteTopics'>,
): ResponseBody<'deleteTopics'> {
  const invalid = (topic: TopicReference, message: string) => ({ ...topic, ...outcome(code.INVALID_REQUEST, message) });
  const isWellFormed = ({ name, topicId }: TopicReference): boolean => (name === null) !== (topicId === zeroUuid);
  const malformed = topics
    .filter((topic) => !isWellFormed(topic))
    .map((topic) =>
      invalid(
        topic,
        topic.name === null
          ? 'Neither topic name nor id were specified.'
          : 'You may not specify both topic name and topic id.',
      ),
    );
  const byTopic = Map.groupBy(topics.filter(isWellFormed), ({ name, topicId }) =>
    name === null ? topicId : (controller.topicId(name) ?? `unknown ${name}`),
  );
  const results = [...byTopic].map(([topicId, same]) => {
    const first = same[0]!;
    const name = controller.topicNameOf(topicId);
    const byName = same.filter((topic) => topic.name !== null).length;
    if (byName > 0 && byName < same.length)
      return invalid({ name: name!, topicId }, 'The provided topic name maps to an ID that was already supplied.');
    if (same.length > 1) return invalid(first, byName > 0 ? 'Duplicate topic name.' : 'Duplicate topic id.');
    if (name === undefined) {
      const error = byName > 0 ? 'UNKNOWN_TOPIC_OR_PARTITION' : 'UNKNOWN_TOPIC_ID';
      return { ...first, ...outcome(code[error], standardMessages[error]) };
    }
    controller.deleteTopic(name);
    return { name, topicId, ...outcome(code.NONE) };
  });
  return { responses: [...results, ...malformed] };
}
