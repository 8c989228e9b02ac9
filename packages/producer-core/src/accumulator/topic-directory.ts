import { type AnyErrorCode, inOneLine, lossAdvice, SendonceError } from '@sendonce/foundation';
import { protocolErrorCodes as code, protocolErrorName } from '@sendonce/kafka-protocol';
import {
  type ClusterMetadata,
  maxPartitions,
  type PartitionMetadata,
  type TopicMetadata,
} from '@sendonce/kafka-protocol/transport';
import { AuthorizationError, DeliveryError, type DeliveryErrorOptions, neverSent } from '../errors.ts';
import type { MetadataListener } from '../metadata/metadata-refresher.ts';
import type { Partition } from '../partition/partition.ts';
import { unknownTopicLimit } from '../sender/attempt-outcomes.ts';
import { detailsOf } from '../sender/failures.ts';
import type { Sender } from '../sender/sender.ts';
import type { SenderPorts } from '../sender/sender-ports.ts';
import type { Accumulator } from './accumulator.ts';
import { missingTopicAdvice } from './refusals.ts';
import type { TopicState } from './topic-state.ts';

// A batch belongs to a topic ID, not a name. Kafka 4.1 then rejects requests meant for a deleted topic. A response from
// the old topic settles only its own batch.
//
// Idle topics are dropped after one metadata interval, to bound memory. They resume with a higher epoch. Metadata
// requests auto-create only topics with pending records, so that a refresh cannot bring back a deleted topic.

/** Turns metadata into partitions with leaders, and into errors for what waits for a topic that can't be used. */
export class TopicDirectory implements MetadataListener {
  readonly #accumulator: Accumulator;
  readonly #sender: Sender;
  readonly #ports: SenderPorts;

  constructor(accumulator: Accumulator, sender: Sender, ports: SenderPorts) {
    this.#accumulator = accumulator;
    this.#sender = sender;
    this.#ports = ports;
  }

  topicsInUse(sinceMs: number): readonly string[] {
    for (const topic of this.#accumulator.topics.values()) {
      if (topic.usedAtMs < sinceMs) this.#accumulator.forget(topic);
    }
    return [...this.#accumulator.topics.keys()];
  }

  isWaitedFor(name: string): boolean {
    return this.#accumulator.topics.get(name)?.isWaitedFor ?? false;
  }

  onMetadata(metadata: ClusterMetadata, requestedAtMs: number): readonly string[] {
    const again: string[] = [];
    this.#sender.runOnce(() => {
      this.#ports.outages.clusterResponded(this.#now());
      if (this.#isOtherCluster(metadata)) {
        const described = new Set(metadata.topics.map(({ topic }) => topic));
        again.push(...[...this.#accumulator.topics.keys()].filter((name) => !described.has(name)));
      }
      for (const response of metadata.topics) {
        const topic = this.#accumulator.topics.get(response.topic);
        if (topic !== undefined && !this.#take(topic, response, requestedAtMs)) again.push(topic.name);
      }
    });
    return again;
  }

  onMetadataFailed(error: Error, topics: readonly string[]): void {
    // A non-retriable error, such as an authentication failure, keeps its code so that the caller knows what to fix.
    const finalCode = error instanceof SendonceError && !error.retriable ? error.code : null;
    this.#sender.runOnce(() => {
      this.#ports.deferred.add(() => this.#ports.observer.event({ type: 'metadata-failed', error }));
      this.#ports.outages.clusterFailed(error, this.#now());
      for (const name of topics) {
        const topic = this.#accumulator.topics.get(name);
        if (topic === undefined) continue;
        topic.lastError = error;
        if (finalCode !== null) this.#giveUp(topic, finalCode, `The metadata request failed: ${error.message}`, error);
      }
    });
  }

  /** Tracks the cluster ID. If it has changed, forgets what is known about the topics. */
  #isOtherCluster({ clusterId: to }: ClusterMetadata): boolean {
    const from = this.#sender.clusterId;
    this.#sender.clusterId = to ?? from;
    if (from === undefined || to === undefined || from === to) return false;
    for (const topic of this.#accumulator.topics.values()) topic.clusterChanged();
    this.#ports.deferred.add(() => {
      this.#ports.observer.event({ type: 'cluster-changed', from, to });
      this.#ports.observer.warn(
        `The cluster ID changed from ${inOneLine(from, 100)} to ${inOneLine(to, 100)}: previously acknowledged records are in the former cluster. Pending records go to the new one, and an open transaction is aborted. ${lossAdvice}`,
        'SENDONCE_CLUSTER_CHANGED',
      );
    });
    this.#sender.clusterChanged();
    return true;
  }

  /** False if the topic's metadata must be requested again. */
  #take(topic: TopicState, response: TopicMetadata, requestedAtMs: number): boolean {
    switch (response.errorCode) {
      case code.NONE: {
        const fault = partitionsFault(response.partitions);
        if (fault === null) return this.#takePartitions(topic, response, requestedAtMs);
        const error = new SendonceError(`The metadata for topic ${topic.name} is invalid: ${fault}.`, {
          code: 'MALFORMED_METADATA',
          retriable: true,
        });
        this.#ports.deferred.add(() => this.#ports.observer.event({ type: 'metadata-failed', error }));
        return this.#noteError(topic, error);
      }
      case code.UNKNOWN_TOPIC_OR_PARTITION:
      case code.UNKNOWN_TOPIC_ID:
        if (!topic.isWaitedFor) {
          this.#accumulator.forget(topic);
          return true;
        }
        topic.lastError = new SendonceError(`Topic ${topic.name} does not exist.`, {
          code: 'UNKNOWN_TOPIC',
          retriable: true,
        });
        if (topic.wasWritten && this.#ports.outages.mayBeRestarting(this.#now())) return false;
        topic.unknownResponses++;
        // The topic may still be being created, so records wait the full time. A mistyped name is reported early.
        if (!topic.wasWritten && topic.unknownResponses === unknownTopicLimit) this.#reportMissing(topic.name);
        if (!topic.wasWritten || topic.unknownResponses < unknownTopicLimit) return false;
        this.#giveUp(
          topic,
          'UNKNOWN_TOPIC',
          `It does not exist (checked ${topic.unknownResponses} times). ${missingTopicAdvice}`,
        );
        return true;
      case code.TOPIC_AUTHORIZATION_FAILED:
        this.#giveUp(
          topic,
          'AUTHORIZATION',
          'This client is not authorized to describe or write to it. Grant it DESCRIBE and WRITE on the topic.',
        );
        return true;
      case code.INVALID_TOPIC_EXCEPTION:
        this.#giveUp(
          topic,
          'INVALID_TOPIC',
          'That is not a valid topic name. Use at most 249 letters, digits, ".", "_" and "-".',
        );
        return true;
      default:
        return this.#noteError(
          topic,
          new SendonceError(
            `The metadata request returned ${protocolErrorName(response.errorCode)} (${response.errorCode}) for topic ${topic.name}.`,
            { code: 'METADATA_FAILED', retriable: true },
          ),
        );
    }
  }

  /**
   * The error may persist, so metadata is retried only while records wait; otherwise the retries would keep the process alive.
   */
  #noteError(topic: TopicState, error: Error): boolean {
    topic.lastError = error;
    return !topic.isWaitedFor;
  }

  #reportMissing(topic: string): void {
    this.#ports.deferred.add(() => {
      this.#ports.observer.event({ type: 'topic-missing', topic });
      this.#ports.observer.warn(
        `Topic ${topic} does not exist. A direct send waits for up to maxBlockMs; events in an outbox wait without limit. ${missingTopicAdvice}`,
        'SENDONCE_TOPIC_MISSING',
        { topic },
      );
    });
  }

  #takePartitions(topic: TopicState, response: TopicMetadata, requestedAtMs: number): boolean {
    topic.unknownResponses = 0;
    topic.lastError = null;
    topic.refreshedAtMs = this.#now();
    topic.age.refreshed(requestedAtMs);
    if (response.topicId !== undefined) this.#takeTopicId(topic, response.topicId, response.partitions.length);
    let isComplete = this.#takeCount(topic, response.partitions.length);
    for (const { partition, leader, leaderEpoch } of response.partitions) {
      const known = topic.partitions[partition] ?? this.#addPartition(topic, partition);
      // A missing leader matters only for partitions with pending records; an idle producer sends no requests.
      for (const sibling of known.siblings) {
        if (leader >= 0 || !sibling.isWaitedFor) continue;
        isComplete = false;
        this.#hasNoLeader(sibling);
      }
      this.#sender.leaderIs(known, leader, leaderEpoch);
    }
    this.#accumulator.topicArrived(topic);
    return isComplete;
  }

  #hasNoLeader(partition: Partition): void {
    const error = new SendonceError(`Partition ${partition.topic.name}-${partition.index} has no leader.`, {
      code: 'NO_LEADER',
      retriable: true,
    });
    partition.noteProblem(error);
    this.#ports.outages.failed(partition, error, this.#now());
  }

  /**
   * A topic never loses partitions, so a response with fewer is stale, or the earlier ones were wrong. The next response decides;
   * returns false if one is needed.
   */
  #takeCount(topic: TopicState, partitionCount: number): boolean {
    if (partitionCount >= topic.partitions.length) topic.hasFewerPartitions = false;
    else if (topic.hasFewerPartitions) this.#shrink(topic, partitionCount);
    else topic.hasFewerPartitions = true;
    return partitionCount >= topic.partitions.length;
  }

  #shrink(topic: TopicState, partitionCount: number): void {
    this.#sender.forget(topic.shrink(partitionCount));
  }

  #takeTopicId(topic: TopicState, topicId: string, partitionCount: number): void {
    const isAnother = topic.id !== undefined && topic.id !== topicId;
    topic.id = topicId;
    if (!isAnother) return;
    this.#sender.topicRecreated(topic.allPartitions());
    this.#shrink(topic, partitionCount);
    this.#ports.deferred.add(() => {
      this.#ports.observer.event({ type: 'topic-recreated', topic: topic.name, topicId });
      this.#ports.observer.warn(
        `Topic ${topic.name} was deleted and recreated, so previously acknowledged records are gone. Pending records go to the new topic. ${lossAdvice}`,
        'SENDONCE_TOPIC_RECREATED',
        { topic: topic.name },
      );
    });
  }

  #now(): number {
    return this.#ports.options.runtime.monotonicMs();
  }

  #addPartition(topic: TopicState, index: number): Partition {
    const partition = topic.gone.get(index) ?? this.#sender.createPartition(topic, index);
    topic.gone.delete(index);
    topic.partitions[index] = partition;
    return partition;
  }

  #giveUp(topic: TopicState, errorCode: AnyErrorCode, problem: string, cause?: Error): void {
    topic.unknownResponses = 0;
    const error = (options: DeliveryErrorOptions): DeliveryError => {
      const known =
        options.deliveryStatus === 'not-stored' ? 'The record was not written.' : 'The record may have been written.';
      const message = `Cannot write to topic ${inOneLine(topic.name, 255)}. ${problem} ${known}`;
      const all = { ...options, code: errorCode, ...(cause === undefined ? {} : { cause }) };
      return errorCode === 'AUTHORIZATION' ? new AuthorizationError(message, all) : new DeliveryError(message, all);
    };
    for (const partition of topic.allPartitions()) partition.unknownTopicResponses = 0;
    this.#accumulator.failWaiting(topic, (partition) => error(neverSent(topic.name, partition)));
    this.#sender.failTopic(topic.allPartitions(), (batch) => error(detailsOf(batch, null)));
    this.#accumulator.forget(topic);
  }
}

/**
 * What is wrong with a topic's partitions, if anything. A key's partition is counted among them, so a cluster that names one that does not
 * exist, or leaves one out, would send records where nobody reads them.
 */
function partitionsFault(partitions: readonly PartitionMetadata[]): string | null {
  if (partitions.length === 0) return 'it has no partitions';
  if (partitions.length > maxPartitions)
    return `it has ${partitions.length} partitions, and the limit is ${maxPartitions}`;
  const at = partitions.findIndex(({ partition }, index) => partition !== index);
  return at < 0 ? null : `partition ${partitions[at]!.partition} is listed in place of partition ${at}`;
}
