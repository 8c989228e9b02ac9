import type { Runtime } from '@sendonce/foundation';
import type { Transport } from '@sendonce/kafka-protocol/transport';

/**
 * The faults that an environment can inject into the cluster and the network. A case that needs more than the environment has is not
 * applicable to it: see `selectConformanceCases`.
 *
 * - `lose-requests`, `lose-replies`, `hold-replies`, `reset-connections`, `answer-errors`: the faults of the same names.
 * - `stall-connections`: traffic to the cluster can be paused and resumed, over real sockets.
 * - `count-traffic`: `faults.requestsSeen` and `faults.connectionsOpened` are accurate.
 * - `kill-brokers`: brokers can be killed and restarted.
 * - `several-brokers`: at least three brokers, topics with a replication factor of three.
 * - `move-leaders`: a partition's leadership can be moved to another replica.
 * - `forget-producers`: a partition's producer state can be dropped, as when it expired.
 * - `abort-old-transactions`: the coordinator aborts timed-out transactions promptly, or time is virtual. Kafka checks every ten seconds by default.
 * - `error-kinds`: the transport sets `TransportError.kind`.
 */
export type ConformanceCapability =
  | 'lose-requests'
  | 'lose-replies'
  | 'hold-replies'
  | 'reset-connections'
  | 'stall-connections'
  | 'answer-errors'
  | 'count-traffic'
  | 'kill-brokers'
  | 'several-brokers'
  | 'move-leaders'
  | 'forget-producers'
  | 'abort-old-transactions'
  | 'error-kinds';

export type ConformanceApi =
  | 'produce'
  | 'metadata'
  | 'initProducerId'
  | 'fetch'
  | 'findCoordinator'
  | 'addPartitionsToTxn'
  | 'addOffsetsToTxn'
  | 'txnOffsetCommit'
  | 'endTxn';

/** The next `times` requests of one kind, from any transport of the environment to any broker. */
export interface RequestMatch {
  readonly api: ConformanceApi;
  readonly times: number;
}

/**
 * An injected response ("answer") that replaces the broker's, for each partition of a produce request or for the whole request.
 */
export interface ForgedAnswer {
  readonly errorCode: number;
  /** Whether the broker processes the request before its response is replaced. */
  readonly carriedOut: boolean;
  /**
   * The log start offset in the response.
   * @defaultValue `-1n`
   */
  readonly logStartOffset?: bigint;
}

/** Responses that are being held back. */
export interface HeldReplies {
  /** How many wait now. */
  readonly count: number;
  /** Delivers them in order. Those whose connection the client has closed are lost. */
  release(): void;
}

/** Connections whose traffic to the cluster is paused. */
export interface StalledConnections {
  /** The number of stalled connections that are still open, if only on the cluster's side. */
  readonly count: number;
  /** Ends the stall. The cluster receives the bytes that the transport wrote meanwhile, unless the operating system has discarded them. */
  release(): void;
}

/** Fault injection between transport and cluster. Each fault affects requests that arrive after the call. */
export interface ConformanceFaults {
  /** Drops the requests and keeps the connection open. Needs `lose-requests`. */
  loseRequests(match: RequestMatch): void;
  /** Processes the requests, drops the responses and keeps the connection open. Needs `lose-replies`. */
  loseReplies(match: RequestMatch): void;
  /** Processes the requests and holds the responses until `release()`. Needs `hold-replies`. */
  holdReplies(match: RequestMatch): HeldReplies;
  /** Resets the connection without processing the request. Needs `reset-connections`. */
  resetOnRequest(match: RequestMatch): void;
  /** Processes the request, then resets the connection instead of responding. Needs `reset-connections`. */
  resetOnReply(match: RequestMatch): void;
  /**
   * Pauses traffic to the cluster on all open connections, but not on later ones. Large requests back up at the sender. Needs
   * `stall-connections`.
   */
  stallConnections?(): StalledConnections;
  /** Replaces the responses to these requests. Needs `answer-errors`. */
  answer(match: RequestMatch, response: ForgedAnswer): void;
  /** Requests of this kind that reached the cluster or were lost on the way since the environment was made. Needs `count-traffic`. */
  requestsSeen(api: ConformanceApi): number;
  /** Connections opened since the environment was made. Needs `count-traffic`. */
  connectionsOpened(): number;
  /** Removes all faults and releases held responses. */
  clear(): void;
}

export interface ConformanceTopicOptions {
  /** Number of partitions. */
  readonly partitions: number;
  /**
   * 1, or 3 if the environment has `several-brokers`.
   * @defaultValue `1`
   */
  readonly replicationFactor?: 1 | 3;
  /**
   * The topic's `max.message.bytes`.
   * @defaultValue the broker's, at least 1 MiB
   */
  readonly maxMessageBytes?: number;
  /**
   * The topic's `min.insync.replicas`. It is set only if the environment has `killFollower`.
   * @defaultValue the broker's
   */
  readonly minInsyncReplicas?: number;
}

export interface StoredRecord {
  readonly offset: bigint;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
}

/**
 * What the suite needs to run: a cluster, transports to it, and fault injection.
 *
 * Implement it to run the suite on a real cluster, or to run the cases that need a congested socket. Then pass it to the `run`
 * of each case in `selectConformanceCases(capabilities).applicable`.
 */
export interface ConformanceEnvironment {
  readonly capabilities: ReadonlySet<ConformanceCapability>;
  /** The clock and the timers that transports and producers of this environment live on. */
  readonly runtime: Runtime;
  /** Tolerance for timing: nearly zero on virtual time, seconds on a busy machine. */
  readonly slackMs: number;
  /** A new transport, not connected. It goes through {@link faults}. Without `request`, the cases for consumers and transactions check nothing. */
  createTransport(): Transport;
  /** A transport to an address where nobody listens. */
  createUnreachableTransport(): Transport;
  /** Makes a topic with a name that was never used, waits until every partition has a leader, and returns the name. */
  createTopic(options: ConformanceTopicOptions): Promise<string>;
  /** Reads a whole partition, bypassing injected faults. */
  readPartition(topic: string, partition: number): Promise<readonly StoredRecord[]>;
  readonly faults: ConformanceFaults;
  /** Kills a broker without a controlled shutdown. Needs `kill-brokers`. */
  killBroker(brokerId: number): Promise<void>;
  /**
   * Kills a follower of the partition, and resolves to its broker ID once it has left the in-sync replicas. Needs `several-brokers` and
   * `kill-brokers`. Without this method, the suite does not check that `acks: 'all'` reaches the broker.
   */
  killFollower?(topic: string, partition: number): Promise<number>;
  /** Starts a killed broker again and waits until it serves. Needs `kill-brokers`. */
  restartBroker(brokerId: number): Promise<void>;
  /** Moves a partition's leadership to another in-sync replica, and waits until it is done. Needs `move-leaders`. */
  moveLeader(topic: string, partition: number): Promise<void>;
  /** Makes the partition's brokers forget every producer, the log untouched. Needs `forget-producers`. */
  forgetProducers(topic: string, partition: number): Promise<void>;
}

export interface ConformanceCase {
  /** A sentence; begins with the rules' numbers. */
  readonly name: string;
  // The labels are the numbers of docs/internals/rules.md.
  /** Short labels for the guarantees that the case checks, for grouping cases in a report. */
  readonly rules: readonly string[];
  readonly needs: readonly ConformanceCapability[];
  /**
   * Rejects (with an `AssertionError`, where a rule is broken) when the transport fails the case. On virtual time somebody must
   * drive the runtime meanwhile: `runtime.runUntilSettled(conformanceCase.run(environment))`.
   */
  run(environment: ConformanceEnvironment): Promise<void>;
}
