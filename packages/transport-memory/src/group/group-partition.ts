import type { Runtime } from '@sendonce/foundation';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { decodeRecords } from '@sendonce/kafka-protocol/record-batch';
import type { ProducerIdentity } from '@sendonce/kafka-protocol/transport';
import { type CoordinatorRecord, encodeCoordinatorBatch } from '../log/coordinator-batch.ts';
import { decodeMarker } from '../log/marker.ts';
import type { Partition } from '../replication/partition.ts';
import type { PartitionMember } from '../replication/partition-member.ts';
import { CommittedOffsets } from './committed-offsets.ts';
import { groupRecords, offsetRecord, readGroupRecord, type StoredGroup } from './group-log.ts';

const { COORDINATOR_NOT_AVAILABLE, NONE, NOT_COORDINATOR, NOT_LEADER_OR_FOLLOWER } = protocolErrorCodes;

/** Kafka's `offsets.commit.timeout.ms`. */
const writeTimeoutMs = 5_000;
/** The log is compacted above this size. */
const compactAtBytesMin = 1024 * 1024;

/** A partition of `__consumer_offsets`, as its leader reads and writes it. */
export class GroupPartition {
  readonly offsets = new CommittedOffsets();
  /** The groups as persisted in the log. */
  readonly groups = new Map<string, StoredGroup>();
  readonly #partition: Partition;
  readonly #member: PartitionMember;
  readonly #runtime: Runtime;
  readonly #leaderEpoch: number;
  #readUpTo: number;
  #compactAtBytes = compactAtBytesMin;

  constructor(partition: Partition, member: PartitionMember, runtime: Runtime) {
    this.#partition = partition;
    this.#member = member;
    this.#runtime = runtime;
    this.#leaderEpoch = member.view.leaderEpoch;
    this.#readUpTo = member.replica.log.logStartOffset;
    this.readOn();
  }

  /** Whether the broker is still the leader in the epoch in which it loaded the log. */
  get isCurrent(): boolean {
    return this.#member.believesItLeads && this.#member.view.leaderEpoch === this.#leaderEpoch;
  }

  /** Replays new records: commits, and markers written by transaction coordinators. */
  readOn(): void {
    const { log } = this.#member.replica;
    for (const { header, bytes, baseOffset, nextOffset } of log.batchesFrom(this.#readUpTo)) {
      this.#readUpTo = nextOffset;
      if (header.isControl) {
        this.offsets.endTransaction(header.producerId, decodeMarker(bytes, header).isCommit);
        continue;
      }
      for (const { key, value } of decodeRecords(bytes, header)) {
        const commit = readGroupRecord(key!, value, this.groups);
        const producerId = header.isTransactional ? header.producerId : null;
        if (commit !== null) this.offsets.commit(commit.groupId, commit.name, commit.committed, baseOffset, producerId);
      }
    }
  }

  /** Records take effect immediately; `done` receives an error code once all in-sync replicas have them. */
  append(records: readonly CoordinatorRecord[], done: (errorCode: number) => void): boolean {
    if (records.length === 0) {
      done(this.isCurrent ? NONE : NOT_COORDINATOR);
      return this.isCurrent;
    }
    const batch = encodeCoordinatorBatch(records, this.#runtime.wallClockMs());
    const { brokerId, replica } = this.#member;
    let errorCode: number = NOT_LEADER_OR_FOLLOWER;
    if (this.isCurrent)
      this.#partition.produce(brokerId, batch, { acks: 'leader', timeoutMs: writeTimeoutMs }, (result) => {
        errorCode = result.errorCode;
      });
    if (errorCode !== NONE) {
      done(errorCode === NOT_LEADER_OR_FOLLOWER ? NOT_COORDINATOR : COORDINATOR_NOT_AVAILABLE);
      return false;
    }
    this.readOn();
    this.#compact();
    this.#member.awaitReplication(replica.log.logEndOffset, writeTimeoutMs, (end) => {
      if (end === 'replicated') done(NONE);
      else done(end === 'timed-out' ? COORDINATOR_NOT_AVAILABLE : NOT_COORDINATOR);
    });
    return true;
  }

  /** Encodes a transactional batch with the sequence number that the partition expects. */
  encodeInTransaction(records: readonly CoordinatorRecord[], { producerId, epoch }: ProducerIdentity): Buffer {
    const entry = this.#member.replica.findProducer(producerId);
    const baseSequence = entry?.epoch === epoch ? entry.lastSequence + 1 : 0;
    return encodeCoordinatorBatch(records, this.#runtime.wallClockMs(), { producerId, epoch, baseSequence });
  }

  /** Compacts the log, keeping the records of open transactions. */
  #compact(): void {
    const { log } = this.#member.replica;
    if (log.sizeBytes < this.#compactAtBytes || !this.offsets.isSettled) return;
    const from = log.logEndOffset;
    const records = [...this.groups].flatMap(([groupId, group]) => groupRecords(groupId, null, group));
    for (const groupId of this.offsets.groupIds)
      for (const [name, committed] of this.offsets.all(groupId)) records.push(offsetRecord(groupId, name, committed));
    const batch = encodeCoordinatorBatch(records, this.#runtime.wallClockMs());
    this.#compactAtBytes = Math.max(compactAtBytesMin, 4 * batch.length);
    const terms = { acks: 'all', timeoutMs: writeTimeoutMs } as const;
    this.#partition.produce(this.#member.brokerId, batch, terms, ({ errorCode }) => {
      if (errorCode === NONE) this.#partition.deleteRecordsBefore(from);
    });
  }
}
