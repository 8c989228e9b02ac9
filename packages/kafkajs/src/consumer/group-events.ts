import type { TopicPartition } from '@sendonce/consumer';
import type { JoinedGeneration } from '@sendonce/consumer/internal';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import type { TopicPartitions } from 'kafkajs-original';
import { consumerEvents as events } from '../original.ts';
import type { Membership } from './connection.ts';
import type { RunParts } from './run-parts.ts';

export function groupByTopic(partitions: readonly TopicPartition[]): TopicPartitions[] {
  return Array.from(
    Map.groupBy(partitions, ({ topic }) => topic),
    ([topic, ofTopic]) => ({ topic, partitions: ofTopic.map(({ partition }) => partition).sort((a, b) => a - b) }),
  );
}

/** Follows a run's membership and fetches, and reports them as kafkajs's events. */
export class GroupEvents {
  readonly #run: RunParts;
  /** Of the last generation that it joined. */
  membership: Membership | null = null;
  assignment: readonly TopicPartition[] = [];
  /** Whether the coordinator has begun a rebalance. It has not if this member rejoins for a reason of its own. */
  isRebalancing = false;
  #joiningSinceMs: number | null = null;
  #hasUnreportedHeartbeat = false;
  #heartbeatReportedAtMs = 0;
  #fetchesInFlight = 0;
  #nodeId = '0';

  constructor(run: RunParts) {
    this.#run = run;
  }

  /** Called for each attempt. Resolves once the listeners have returned. */
  async joining(): Promise<void> {
    if (this.#joiningSinceMs !== null) return;
    this.#joiningSinceMs = Date.now();
    this.#hasUnreportedHeartbeat = false;
    if (this.membership === null) return;
    const { emitter, logger, settings } = this.#run;
    const member = { groupId: settings.groupId, memberId: this.membership.memberId };
    logger.warn('The group is rebalancing, re-joining', member);
    await emitter.emitAndWait(events.REBALANCING, member);
  }

  /** Returns the function that reports the join. */
  joined({ memberId, generationId, leaderId, protocol, partitions }: JoinedGeneration): () => void {
    const { emitter, logger, settings, topics } = this.#run;
    const { groupId } = settings;
    const duration = Date.now() - this.#joiningSinceMs!;
    this.#joiningSinceMs = null;
    this.isRebalancing = false;
    this.#heartbeatReportedAtMs = Date.now();
    this.membership = { memberId, generationId };
    const byTopic = Map.groupBy(partitions, ({ topic }) => topic);
    this.assignment = [...topics.keys()].flatMap((topic) => byTopic.get(topic) ?? []);

    const assignedTopics = [...byTopic.keys()];
    const topicsNotSubscribed = assignedTopics.filter((topic) => !topics.has(topic));
    if (topicsNotSubscribed.length > 0) {
      const topicsSubscribed = [...topics.keys()];
      const payload = { groupId, generationId, memberId, assignedTopics, topicsSubscribed, topicsNotSubscribed };
      emitter.emit(events.RECEIVED_UNSUBSCRIBED_TOPICS, payload);
      logger.warn('Consumer group received unsubscribed topics', payload);
    }

    const memberAssignment = Object.fromEntries(
      groupByTopic(this.assignment).map((each) => [each.topic, each.partitions]),
    );
    const isLeader = leaderId === memberId;
    const payload = { groupId, memberId, leaderId, isLeader, memberAssignment, groupProtocol: protocol, duration };
    return () => {
      emitter.emit(events.GROUP_JOIN, payload);
      logger.info('Consumer has joined the group', payload);
    };
  }

  /**
   * Heartbeats are sent in the background, but liveness probes rely on the event to stop while a handler hangs. So it is emitted when
   * kafkajs would have sent one: between messages, in `heartbeat()`, and when idle once per fetch wait.
   */
  heartbeatAcknowledged(isIdle: boolean): void {
    this.#hasUnreportedHeartbeat = true;
    const { emitter, settings } = this.#run;
    if (!isIdle || Date.now() - this.#heartbeatReportedAtMs + settings.heartbeatIntervalMs < settings.maxWaitMs) return;
    this.reportHeartbeat();
    if (this.#fetchesInFlight > 0) return;
    // kafkajs reports a fetch even if all partitions are paused or none is assigned.
    emitter.emit(events.FETCH_START, { nodeId: this.#nodeId });
    emitter.emit(events.FETCH, { numberOfBatches: 0, duration: 0, nodeId: this.#nodeId });
  }

  reportHeartbeat(): void {
    if (!this.#hasUnreportedHeartbeat) return;
    const { emitter, settings } = this.#run;
    if (Date.now() - this.#heartbeatReportedAtMs < settings.heartbeatIntervalMs) return;
    this.#hasUnreportedHeartbeat = false;
    const { memberId, generationId: groupGenerationId } = this.membership!;
    emitter.emit(events.HEARTBEAT, { groupId: settings.groupId, memberId, groupGenerationId });
    this.#heartbeatReportedAtMs = Date.now();
  }

  /** Makes the run's own transport report its fetches. */
  watchFetches(transport: ProtocolTransport): void {
    const { emitter } = this.#run;
    const request = transport.request.bind(transport);
    transport.request = async (brokerId, api, body, options) => {
      if (api.name !== 'Fetch') return request(brokerId, api, body, options);
      const [nodeId, startMs] = [String(brokerId), Date.now()];
      this.#nodeId = nodeId;
      emitter.emit(events.FETCH_START, { nodeId });
      this.#fetchesInFlight++;
      try {
        const response = await request(brokerId, api, body, options);
        emitter.emit(events.FETCH, { numberOfBatches: 0, duration: Date.now() - startMs, nodeId });
        return response;
      } finally {
        this.#fetchesInFlight--;
      }
    };
  }
}
