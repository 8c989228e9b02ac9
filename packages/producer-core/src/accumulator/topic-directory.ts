import { protocolErrorCodes as code, protocolErrorName } from '@sendonce/kafka-protocol';
import { AuthorizationError, DeliveryError, type DeliveryErrorOptions, SendonceError } from '../errors.ts';
import type { MetadataListener } from '../metadata/metadata-refresher.ts';
import type { Observer } from '../observe/observer.ts';
import type { Outages } from '../observe/outages.ts';
import type { Tellings } from '../observe/tellings.ts';
import type { Partition } from '../partition/partition.ts';
import type { Runtime } from '../runtime.ts';
import { unknownTopicLimit } from '../sender/attempt-outcomes.ts';
import { detailsOf } from '../sender/failures.ts';
import type { Sender } from '../sender/sender.ts';
import type { ClusterMetadata, TopicMetadata } from '../transport/transport.ts';
import type { Accumulator } from './accumulator.ts';
import { partitionsFault } from './partitions-fault.ts';
import type { TopicState } from './topic-state.ts';

/** Turns metadata into partitions with leaders, and into errors for what waits for a topic that can't be used. */
export class TopicDirectory implements MetadataListener {
  readonly #accumulator: Accumulator;
  readonly #sender: Sender;
  readonly #observer: Observer;
  readonly #outages: Outages;
  readonly #tellings: Tellings;
  readonly #runtime: Runtime;

  constructor(
    accumulator: Accumulator,
    sender: Sender,
    observer: Observer,
    outages: Outages,
    tellings: Tellings,
    runtime: Runtime,
  ) {
    this.#accumulator = accumulator;
    this.#sender = sender;
    this.#observer = observer;
    this.#outages = outages;
    this.#tellings = tellings;
    this.#runtime = runtime;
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

  onMetadata(metadata: ClusterMetadata): readonly string[] {
    const again: string[] = [];
    this.#sender.pass(() => {
      this.#outages.clusterAnswered(this.#runtime.monotonicMs());
      for (const answer of metadata.topics) {
        const topic = this.#accumulator.topics.get(answer.topic);
        if (topic !== undefined && !this.#take(topic, answer)) again.push(topic.name);
      }
    });
    return again;
  }

  onMetadataFailed(error: Error, topics: readonly string[]): void {
    // Its code tells a caller what to mend, wherever it is met: refused credentials, most of all.
    const finalCode = error instanceof SendonceError && !error.retriable ? error.code : null;
    this.#sender.pass(() => {
      this.#tellings.add(() => this.#observer.event({ type: 'metadata-failed', error }));
      this.#outages.clusterFailed(error, this.#runtime.monotonicMs());
      for (const name of topics) {
        const topic = this.#accumulator.topics.get(name);
        if (topic === undefined) continue;
        topic.lastError = error;
        if (finalCode !== null) this.#giveUp(topic, finalCode, `Its metadata can't be had: ${error.message}`, error);
      }
    });
  }

  /** False when the topic is to be asked about again. */
  #take(topic: TopicState, answer: TopicMetadata): boolean {
    switch (answer.errorCode) {
      case code.NONE: {
        const fault = partitionsFault(answer.partitions);
        if (fault === null) return this.#takePartitions(topic, answer);
        const error = new SendonceError(`The cluster's answer about topic ${topic.name} makes no sense: ${fault}.`, {
          code: 'MALFORMED_METADATA',
          retriable: true,
        });
        this.#tellings.add(() => this.#observer.event({ type: 'metadata-failed', error }));
        return this.#unanswered(topic, error);
      }
      case code.UNKNOWN_TOPIC_OR_PARTITION:
      case code.UNKNOWN_TOPIC_ID:
        if (!topic.isWaitedFor) {
          this.#accumulator.forget(topic);
          return true;
        }
        topic.lastError = new SendonceError(`The cluster has no topic ${topic.name}.`, {
          code: 'UNKNOWN_TOPIC',
          retriable: true,
        });
        topic.unknownAnswers++;
        // It may be in the making, so what waits has its whole time. But a mistake in its name should show at once.
        if (!topic.wasWritten && topic.unknownAnswers === unknownTopicLimit) this.#reportMissing(topic.name);
        if (!topic.wasWritten || topic.unknownAnswers < unknownTopicLimit) return false;
        this.#giveUp(
          topic,
          'UNKNOWN_TOPIC',
          `The cluster has no such topic (asked ${topic.unknownAnswers} times). Create it, or correct the name.`,
        );
        return true;
      case code.TOPIC_AUTHORIZATION_FAILED:
        this.#giveUp(
          topic,
          'AUTHORIZATION',
          'This client may not describe or write to it. Grant it DESCRIBE and WRITE on the topic.',
        );
        return true;
      case code.INVALID_TOPIC_EXCEPTION:
        this.#giveUp(
          topic,
          'INVALID_TOPIC',
          'That is not a valid topic name: letters, digits, ".", "_" and "-", at most 249.',
        );
        return true;
      default:
        return this.#unanswered(
          topic,
          new SendonceError(
            `The cluster answered ${protocolErrorName(answer.errorCode)} (${answer.errorCode}) for topic ${topic.name}.`,
            { code: 'METADATA_FAILED', retriable: true },
          ),
        );
    }
  }

  /** It may last. So the topic is asked about again only while somebody waits for it: else that would keep the process alive. */
  #unanswered(topic: TopicState, error: Error): boolean {
    topic.lastError = error;
    return !topic.isWaitedFor;
  }

  #reportMissing(topic: string): void {
    this.#tellings.add(() => {
      this.#observer.event({ type: 'topic-missing', topic });
      this.#observer.warn(
        `The cluster has no topic ${topic}. What is sent to it waits, for maxBlockMs at the longest: create it, or correct its name.`,
        'SENDONCE_TOPIC_MISSING',
      );
    });
  }

  #takePartitions(topic: TopicState, answer: TopicMetadata): boolean {
    topic.unknownAnswers = 0;
    topic.lastError = null;
    topic.refreshedAtMs = this.#runtime.monotonicMs();
    if (answer.topicId !== undefined) this.#takeTopicId(topic, answer.topicId, answer.partitions.length);
    let isComplete = this.#takeCount(topic, answer.partitions.length);
    for (const { partition, leader, leaderEpoch } of answer.partitions) {
      const known = topic.partitions[partition] ?? this.#addPartition(topic, partition);
      // Nobody is kept from anything by a leader that is missing elsewhere, and an idle producer asks nothing.
      if (leader < 0 && known.isWaitedFor) {
        isComplete = false;
        this.#hasNoLeader(known);
      }
      this.#sender.leaderIs(known, leader, leaderEpoch);
    }
    this.#accumulator.topicArrived(topic);
    return isComplete;
  }

  #hasNoLeader(partition: Partition): void {
    const error = new SendonceError(`No broker leads ${partition.topic.name}-${partition.index} at present.`, {
      code: 'NO_LEADER',
      retriable: true,
    });
    partition.noteProblem(error);
    this.#outages.failed(partition, error, this.#runtime.monotonicMs());
  }

  /**
   * A topic never loses partitions. So an answer that has fewer is behind, or those that had more were wrong: the next answer decides.
   * False when it is wanted for that.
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
    this.#tellings.add(() => {
      this.#observer.event({ type: 'topic-recreated', topic: topic.name, topicId });
      this.#observer.warn(
        `Topic ${topic.name} was deleted and made again: what was acknowledged before is gone. What is still waiting goes to the new one.`,
        'SENDONCE_TOPIC_RECREATED',
      );
    });
  }

  #addPartition(topic: TopicState, index: number): Partition {
    const partition = topic.gone.get(index) ?? this.#sender.createPartition(topic, index);
    topic.gone.delete(index);
    topic.partitions[index] = partition;
    return partition;
  }

  #giveUp(topic: TopicState, errorCode: string, problem: string, cause?: Error): void {
    topic.unknownAnswers = 0;
    const error = (options: DeliveryErrorOptions): DeliveryError => {
      const known = options.fate === 'not-stored' ? 'It is certainly not stored.' : 'It may be stored.';
      const message = `Topic ${topic.name} can't be written to. ${problem} ${known}`;
      const all = { ...options, code: errorCode, ...(cause === undefined ? {} : { cause }) };
      return errorCode === 'AUTHORIZATION' ? new AuthorizationError(message, all) : new DeliveryError(message, all);
    };
    for (const partition of topic.allPartitions()) partition.unknownTopicAnswers = 0;
    this.#accumulator.failWaiting(topic, (partition) =>
      error({ fate: 'not-stored', attempts: 0, topic: topic.name, partition }),
    );
    this.#sender.failTopic(topic.allPartitions(), (batch) => error(detailsOf(batch, null)));
    this.#accumulator.forget(topic);
  }
}
