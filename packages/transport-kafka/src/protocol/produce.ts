import { MalformedMessageError, produce, type ValueOf, type VersionRange } from '@sendonce/kafka-protocol';
import type { Acks, BrokerMetadata, PartitionResult, ProduceRequest } from '@sendonce/producer-core/transport';
import type { TextGuard } from '../text-guard.ts';
import { toldBrokers } from './broker-addresses.ts';
import type { Question } from './question.ts';

type Tables = typeof produce;
type Answer = ValueOf<Tables['response']>;
type AnsweredTopic = Answer['responses'][number];
type AnsweredPartition = AnsweredTopic['partitionResponses'][number];

/** 3 is the first that carries batches as they are now. */
export const produceVersions: VersionRange = { min: 3, max: 13 };
const firstVersionWithTopicIds = 13;
/** From here on a leader adds a partition to its transaction by itself (KIP-890): where the client does, it must say an earlier one. */
const firstVersionThatAddsPartitions = 12;
const acksOnTheWire: Readonly<Record<Acks, number>> = { all: -1, leader: 1, none: 0 };
const unknownOffset = -1n;
/** Of what `Date` can say: callers get these times. */
const latestDateMs = 8.64e15;

/** The partitions of one topic, as positions in the request. The wire has them by topic, in the order in which topics first appear. */
interface TopicGroup {
  readonly name: string;
  /** Of the topic that the batches are for: not always the one that has the name by now. */
  readonly topicId: string | undefined;
  readonly positions: number[];
}

/** What the produce requests of a transport share. */
export interface ProduceContext {
  readonly texts: TextGuard;
  /** Hears where leaders live that refused partitions hint at (KIP-951). */
  readonly onHints: (brokers: readonly BrokerMetadata[]) => void;
}

/** The batches pass as they are, neither copied nor joined (T1). */
export function produceQuestion(
  request: ProduceRequest,
  context: ProduceContext,
): Question<Tables['request'], Tables['response'], PartitionResult[]> {
  const groups = groupByTopic(request);
  return {
    api: produce,
    versions: { min: produceVersions.min, max: highestVersion(request, groups) },
    body: {
      transactionalId: request.transaction?.transactionalId ?? null,
      acks: acksOnTheWire[request.acks],
      timeoutMs: request.timeoutMs,
      topicData: groups.map(({ name, topicId, positions }) => ({
        name,
        topicId,
        partitionData: positions.map((position) => {
          const { partition, batch } = request.partitions[position]!;
          return { index: partition, records: [batch] };
        }),
      })),
    },
    read: (answer, version) => {
      const results = readResults(answer, version, request, groups, context.texts);
      if (answer.nodeEndpoints.length > 0) context.onHints(toldBrokers(produce, answer));
      return results;
    },
    silence: request.acks === 'none' ? () => request.partitions.map(sentWithoutAnswer) : undefined,
  };
}

function groupByTopic({ partitions }: ProduceRequest): readonly TopicGroup[] {
  // Most requests are for one topic, and need no map.
  const first = partitions[0];
  if (first !== undefined && partitions.every(({ topic }) => topic === first.topic))
    return [{ name: first.topic, topicId: first.topicId, positions: partitions.map((_, position) => position) }];
  const groups = new Map<string, TopicGroup>();
  for (const [position, { topic: name, topicId }] of partitions.entries()) {
    const group = groups.get(name);
    if (group) group.positions.push(position);
    else groups.set(name, { name, topicId, positions: [position] });
  }
  return [...groups.values()];
}

/** Topic ids are spoken only when all of them are known. */
function highestVersion({ transaction }: ProduceRequest, groups: readonly TopicGroup[]): number {
  if (transaction?.version === 1) return firstVersionThatAddsPartitions - 1;
  const hasIds = groups.every(({ topicId }) => topicId !== undefined);
  return hasIds ? produceVersions.max : firstVersionWithTopicIds - 1;
}

const sentWithoutAnswer = ({ topic, partition }: ProduceRequest['partitions'][number]): PartitionResult => ({
  topic,
  partition,
  errorCode: 0,
  baseOffset: unknownOffset,
  logAppendTimeMs: -1,
  logStartOffset: unknownOffset,
});

/** In the request's order. Every partition of it is answered, once, and no other. */
function readResults(
  { responses }: Answer,
  version: number,
  request: ProduceRequest,
  groups: readonly TopicGroup[],
  texts: TextGuard,
): PartitionResult[] {
  const results = new Array<PartitionResult>(request.partitions.length);
  let answered = 0;
  for (let i = 0; i < responses.length; i++) {
    const topic = responses[i]!;
    const { name, positions } = groupOf(topic, version, groups, i);
    for (let j = 0; j < topic.partitionResponses.length; j++) {
      const partition = topic.partitionResponses[j]!;
      const position = positionOf(request, positions, j, partition.index);
      if (position === undefined || results[position] !== undefined) {
        const problem = position === undefined ? 'not asked for' : 'answered twice';
        throw new MalformedMessageError(`partition ${partition.index} was ${problem}`);
      }
      results[position] = readPartition(name, partition, texts);
      answered++;
    }
  }
  if (answered !== results.length)
    throw new MalformedMessageError(`${answered} of ${results.length} partitions are answered`);
  return results;
}

/** Brokers answer in the request's order; the search is for one that does not. */
function groupOf(answer: AnsweredTopic, version: number, groups: readonly TopicGroup[], expected: number): TopicGroup {
  const isMeant = ({ name, topicId }: TopicGroup) =>
    version >= firstVersionWithTopicIds ? topicId === answer.topicId : name === answer.name;
  const likely = groups[expected];
  const group = likely !== undefined && isMeant(likely) ? likely : groups.find(isMeant);
  if (group === undefined) throw new MalformedMessageError('a topic is answered that was not asked for');
  return group;
}

function positionOf(
  { partitions }: ProduceRequest,
  positions: readonly number[],
  expected: number,
  partition: number,
): number | undefined {
  const likely = positions[expected];
  if (likely !== undefined && partitions[likely]!.partition === partition) return likely;
  return positions.find((position) => partitions[position]!.partition === partition);
}

function readPartition(topic: string, answer: AnsweredPartition, texts: TextGuard): PartitionResult {
  const { index, errorCode, baseOffset, logStartOffset, recordErrors, errorMessage, currentLeader } = answer;
  const logAppendTimeMs = Number(answer.logAppendTimeMs);
  if (baseOffset < unknownOffset || logAppendTimeMs < -1 || logAppendTimeMs > latestDateMs)
    throw new MalformedMessageError(`a batch is said to be at offset ${baseOffset} since ${logAppendTimeMs}`);
  const result = { topic, partition: index, errorCode, baseOffset, logAppendTimeMs, logStartOffset };
  if (errorCode === 0) return result;
  const message = errorMessage ?? recordErrors.find((each) => each.batchIndexErrorMessage)?.batchIndexErrorMessage;
  const { leaderId, leaderEpoch } = currentLeader;
  return {
    ...result,
    ...(message ? { errorMessage: texts.clean(message) } : {}),
    ...(leaderId < 0 ? {} : { currentLeader: { brokerId: leaderId, leaderEpoch } }),
  };
}
