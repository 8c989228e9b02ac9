import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ProducerIdentity, ProduceTransaction } from '@sendonce/kafka-protocol/transport';
import { type DelayRange, drawDelayMs } from '../config/delay-line.ts';
import type { RecordEvent } from '../config/events.ts';
import { hashOf, internalTopicOptions, stateTopic } from '../config/internal-topics.ts';
import type { ClusterSettings } from '../config/options.ts';
import type { PartitionName } from '../config/partition-name.ts';
import type { Controller } from '../replication/controller.ts';
import type { Partition } from '../replication/partition.ts';
import { type CoordinatorContext, type CoordinatorProcess, TransactionCoordinator } from './coordinator.ts';
import { writeMarker } from './write-marker.ts';

const noDelay: DelayRange = { minMs: 0, maxMs: 0 };

/** A cluster's transaction coordinators, one per broker, and the routing of requests to them. */
export class TransactionCoordinators {
  readonly #controller: Controller;
  readonly #settings: ClusterSettings;
  readonly #context: CoordinatorContext;
  readonly #coordinators = new Map<number, { process: CoordinatorProcess; coordinator: TransactionCoordinator }>();
  #markerDelay = noDelay;

  constructor(controller: Controller, settings: ClusterSettings, record: RecordEvent) {
    const { runtime } = settings;
    this.#controller = controller;
    this.#settings = settings;
    this.#context = {
      runtime,
      record,
      partitionOf: (transactionalId) => this.partitionOf(transactionalId),
      markerDelayMs: () => drawDelayMs(this.#markerDelay, runtime),
      writeMarker: ({ topic, partition }, marker, done) => {
        const found = controller.partition(topic, partition);
        if (found === undefined) done();
        else writeMarker(found, marker, done);
      },
      timeoutMaxMs: settings.transactionMaxTimeoutMs,
      timeoutCheckMs: settings.transactionTimeoutCheckMs,
      expirationMs: settings.transactionalIdExpirationMs,
      firstEpoch: settings.firstProducerEpoch,
    };
  }

  /** The part of a broker that coordinates. */
  join(process: CoordinatorProcess): TransactionCoordinator {
    const coordinator = new TransactionCoordinator(process, this.#context);
    this.#coordinators.set(process.brokerId, { process, coordinator });
    return coordinator;
  }

  /** Sets the delay before markers are written; null for none. */
  slowDown(markerDelay: DelayRange | null): void {
    this.#markerDelay = markerDelay ?? noDelay;
  }

  /** The ID's partition of `__transaction_state`, which is created on first use. */
  partitionOf(transactionalId: string): Partition {
    if (this.#controller.partitionsOf(stateTopic).length === 0) {
      const partitions = this.#settings.brokers;
      this.#controller.createTopic(stateTopic, { partitions, ...internalTopicOptions });
      for (const partition of this.#controller.partitionsOf(stateTopic))
        for (const { coordinator } of this.#coordinators.values()) coordinator.follow(partition);
    }
    const partitions = this.#controller.partitionsOf(stateTopic);
    return partitions[hashOf(transactionalId) % partitions.length]!;
  }

  /** The coordinator's broker ID; -1 if the ID's partition has no leader. */
  brokerOf(transactionalId: string): number {
    return this.partitionOf(transactionalId).leadership.leader;
  }

  /** Verifies that a partition is in a transaction, or adds it. Calls back with an error code. */
  verifyOrAdd(
    { transactionalId, version }: ProduceTransaction,
    identity: ProducerIdentity,
    partition: PartitionName,
    done: (errorCode: number) => void,
  ): void {
    const owner = this.#coordinators.get(this.brokerOf(transactionalId));
    if (transactionalId === '') done(protocolErrorCodes.INVALID_REQUEST);
    else if (!owner?.process.isRunning) done(protocolErrorCodes.COORDINATOR_NOT_AVAILABLE);
    else if (version === 1) done(owner.coordinator.verify(transactionalId, identity, partition));
    else owner.coordinator.add(transactionalId, identity, [partition], version, done);
  }
}
