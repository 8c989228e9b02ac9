import { setTimeout as delay } from 'node:timers/promises';
import { Admin } from '@sendonce/consumer/internal';
import { type AnyErrorCode, defaultRequestTimeoutMs, SendonceError } from '@sendonce/foundation';
import {
  type Api,
  type Fields,
  type Given,
  metadata,
  protocolErrorCodes,
  protocolErrorName,
  type ValueOf,
  type VersionRange,
  zeroUuid,
} from '@sendonce/kafka-protocol';
import {
  lookUpCoordinator,
  type ProtocolRequestOptions,
  type ProtocolTransport,
} from '@sendonce/kafka-protocol/transport';
import { clauseOf } from '../model/error-clause.ts';
import { type PartitionLayout, partitionsOf, type TopicLayout, Unknown } from '../model/facts.ts';
import type { Session } from '../model/session.ts';

const retryAfterMs = 250;
const retriableErrors = /^(COORDINATOR_|NOT_COORDINATOR|NOT_LEADER|OFFSET_NOT_AVAILABLE)/;

/** @throws {SendonceError} unless `errorCode` is 0. */
export function checkResponse(errorCode: number): void {
  if (errorCode === protocolErrorCodes.NONE) return;
  const code = protocolErrorName(errorCode) as AnyErrorCode;
  throw new SendonceError(returned(errorCode).reason, { code, retriable: retriableErrors.test(code) });
}

/** Whether {@link checkResponse} has thrown `error` for this error code. */
export const isResponse = (error: unknown, name: keyof typeof protocolErrorCodes): boolean =>
  error instanceof SendonceError && (error.code as string) === name;

export const returned = (errorCode: number): Unknown => new Unknown(`Kafka returned ${protocolErrorName(errorCode)}`);

export const nameOf = ({ topic, partition }: { readonly topic: string; readonly partition: number }): string =>
  `${topic}-${partition}`;

export interface ClusterIdentity {
  readonly id: string | null;
  readonly brokers: readonly string[];
}

/** Whether a cluster's ID is that of Kafka in memory, as `sendonce dev` and `sendonce broker` serve it. */
export const isInMemory = (clusterId: string | null): boolean => clusterId?.startsWith('memory-') === true;

/** Sends a command's requests, without joining a group. */
export class Cluster implements AsyncDisposable {
  readonly transport: ProtocolTransport;
  readonly timeoutMs: number;
  /** The session that has opened this connection. A request of the page may have one of its own. */
  readonly session: Session;
  readonly #options: ProtocolRequestOptions;

  constructor(transport: ProtocolTransport, session: Session) {
    this.transport = transport;
    this.timeoutMs = session.timeoutMs;
    this.session = session;
    this.#options = { timeoutMs: session.timeoutMs, connection: 'command' };
  }

  async connect(): Promise<void> {
    this.session.onProgress('Connecting to Kafka');
    // Connecting takes several round trips, and the transport limits each. Only a shorter --timeout needs a timer of its own.
    const timeout = this.timeoutMs < defaultRequestTimeoutMs ? AbortSignal.timeout(this.timeoutMs) : undefined;
    this.transport.setups?.noteCallerTimeout(this.timeoutMs);
    await this.transport.connect(timeout).catch((error: unknown) => {
      const message = `No broker responded within ${this.session.timeoutMs / 1_000} s.`;
      throw timeout?.aborted ? new SendonceError(message, { code: 'NO_BROKER_REACHABLE', cause: error }) : error;
    });
  }

  async request<Q extends Fields, R extends Fields>(
    brokerId: number | null,
    api: Api<Q, R>,
    body: Given<ValueOf<Q>>,
    versions?: VersionRange,
  ): Promise<ValueOf<R>> {
    return (await this.transport.request(brokerId, api, body, { ...this.#options, versions })).body;
  }

  admin(brokerId?: number): Admin {
    return Admin.at(this.transport, brokerId, this.#options);
  }

  async identity(): Promise<ClusterIdentity> {
    const { clusterId, brokers } = await this.request(null, metadata, { topics: [] });
    return { id: clusterId, brokers: brokers.map(({ host, port }) => `${host}:${port}`).sort() };
  }

  async brokerIds(): Promise<number[]> {
    return (await this.request(null, metadata, { topics: [] })).brokers.map(({ nodeId }) => nodeId);
  }

  /** With `null`, every topic that this user may describe. Creates none. */
  async topics(names: readonly string[] | null): Promise<TopicLayout[]> {
    const { topics } = await this.admin().metadata(names, { versions: { min: 4, max: metadata.versions.max } });
    const { NONE, UNKNOWN_TOPIC_OR_PARTITION, INVALID_TOPIC_EXCEPTION } = protocolErrorCodes;
    const layouts = topics.map(({ errorCode, isInternal, partitions, ...topic }): TopicLayout => {
      const name = topic.name ?? '';
      const isMissing = errorCode === UNKNOWN_TOPIC_OR_PARTITION || errorCode === INVALID_TOPIC_EXCEPTION;
      if (errorCode !== NONE) return { name, isInternal, partitions: isMissing ? null : returned(errorCode) };
      const layout = partitions.map(({ partitionIndex, leaderId, replicaNodes, isrNodes }) => ({
        topic: name,
        partition: partitionIndex,
        leader: leaderId,
        replicas: replicaNodes.length,
        inSyncReplicas: isrNodes.length,
      }));
      const topicId = topic.topicId === zeroUuid ? undefined : topic.topicId;
      return { name, topicId, isInternal, partitions: layout.sort((a, b) => a.partition - b.partition) };
    });
    return layouts.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async withCurrentLeaders(layout: readonly PartitionLayout[]): Promise<PartitionLayout[]> {
    const topics = await this.topics([...new Set(layout.map(({ topic }) => topic))]);
    const leaders = new Map(topics.flatMap(partitionsOf).map((each) => [nameOf(each), each.leader]));
    return layout.map((each) => ({ ...each, leader: leaders.get(nameOf(each)) ?? -1 }));
  }

  async coordinatorOf(groupId: string): Promise<number> {
    const { errorCode, nodeId } = await lookUpCoordinator(this.transport, { key: groupId, keyType: 0 }, this.#options);
    checkResponse(errorCode);
    return nodeId;
  }

  /** Repeats `read` after retriable errors, until the timeout. */
  async retried<T>(read: (isRetry: boolean) => Promise<T>): Promise<T> {
    const deadlineMs = performance.now() + this.session.timeoutMs;
    for (let isRetry = false; ; isRetry = true) {
      try {
        return await read(isRetry);
      } catch (error) {
        if (!(error instanceof SendonceError && error.retriable) || performance.now() > deadlineMs) throw error;
        this.session.onProgress(`Retrying: ${clauseOf(error)}`);
        await delay(retryAfterMs);
      }
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.transport.close();
  }
}
