import { withRelays, withRelaysAndNoFailure } from './lease-focus.ts';
import type { Patch } from './patched-sources.ts';
import type { Focus, TopicPlan } from './plan.ts';

/** A producer (or transport) that breaks a rule on purpose. */
export interface BrokenProducer {
  readonly name: string;
  /** The rule or property it breaks. */
  readonly rule: string;
  readonly patches: readonly Patch[];
  /** What is no fault, and makes the one in question likely: a state that a run would take too long to reach. */
  readonly given?: readonly Patch[];
  /** Where it takes a rare coincidence of events: what to make likely. */
  readonly focus?: Focus;
  /** Where it shows only when logs are cut. Default: clean. */
  readonly mode?: 'unclean';
  /** The first seed, where it takes many to find one that notices. Default 0. */
  readonly from?: number;
  /** Within how many seeds the simulation must notice. */
  readonly seedsMax: number;
  /** The same where `transport-kafka` speaks with the brokers. Left out where that is not tried; a comment there says why. */
  readonly seedsOnWireMax?: number;
}

const partition = 'producer-core/src/partition/partition.ts';
const queue = 'producer-core/src/partition/batch-queue.ts';
const gate = 'producer-core/src/partition/in-flight-gate.ts';
const outcomes = 'producer-core/src/sender/attempt-outcomes.ts';
const resolution = 'producer-core/src/partition/resolution.ts';
const batch = 'producer-core/src/partition/batch.ts';
const sender = 'producer-core/src/sender/sender.ts';
const relayPartitions = 'producer-core/src/sender/relay-partitions.ts';
const withdrawals = 'producer-core/src/sender/withdrawals.ts';
const accumulator = 'producer-core/src/accumulator/accumulator.ts';
const directory = 'producer-core/src/accumulator/topic-directory.ts';
const connection = 'transport-memory/src/broker/client-connection.ts';

const oneTopic: TopicPlan = {
  name: 'topic-0',
  partitions: 1,
  replicationFactor: 1,
  minInsyncReplicas: 1,
  segmentBytes: 10_000,
  maxMessageBytes: 1_048_588,
  timestampType: 'CreateTime',
};

/** Several batches of a partition in flight as often as possible. */
const pipelined: Focus['producer'] = { lingerMs: 0, batchSize: 512, maxInFlight: 5, idempotence: true };
const busy: Focus['workload'] = { gapMs: 10, burstMax: 20, valueBytesMax: 400 };

const nearLastSequence: Patch = {
  file: partition,
  find: '  nextSequence = 0;\n',
  replace: '  nextSequence = 2_147_483_600;\n',
};

/** A broker that comes back knows only producers whose records are still in the log, and these are idle for longer than that. */
const replacedBroker: Focus = {
  profile: 'kafka-4',
  durationMs: 25_000,
  faultGapsMs: { deleteRecords: 300, loseSnapshots: 300, kill: 1500, loseRequest: 300 },
  cluster: { brokers: 1, topics: [{ ...oneTopic, segmentBytes: 300 }], latencyMs: { minMs: 1, maxMs: 5 } },
  producer: { requestTimeoutMs: 250, deliveryTimeoutMs: 900, lingerMs: 0, batchSize: 512, maxInFlight: 5 },
  workload: { idle: 0.3, burstMax: 20, valueBytesMax: 400, gapMs: 20 },
};

/**
 * Ways to break the promise, most of them seen in real clients. The patches go on the sources as they are loaded, so that what
 * ships needs no switches; one that no longer fits its file is an error.
 */
export const brokenProducers: readonly BrokenProducer[] = [
  {
    name: 'numbers are given when a batch is filled, not when it is sent',
    rule: 'C2',
    seedsMax: 300,
    seedsOnWireMax: 100,
    patches: [
      {
        file: partition,
        find: '    this.capacityHintBytes = batch.bytes.length;',
        replace: `    batch.producerId = this.producerId;
    batch.epoch = this.epoch;
    batch.baseSequence = this.nextSequence;
    this.nextSequence += batch.recordCount;
    this.capacityHintBytes = batch.bytes.length;`,
      },
      {
        file: partition,
        find: '    batch.producerId = this.producerId;\n    batch.epoch = this.epoch;\n    if (this.#settings.idempotence) {',
        replace: '    if (this.#settings.idempotence && batch.baseSequence < 0) {',
      },
    ],
  },
  {
    name: 'a batch that comes back is sent after newer ones',
    rule: 'C4',
    seedsMax: 300,
    seedsOnWireMax: 600,
    patches: [
      {
        file: partition,
        find: 'for (let index = 0; index < sequencedCount; index++) {',
        replace: 'for (let index = sequencedCount - 1; index >= 0; index--) {',
      },
      { file: partition, find: 'return batch.waitsForHead && index > 0 ? null : batch;', replace: 'return batch;' },
    ],
  },
  {
    name: 'a batch of unknown delivery status is numbered anew without asking',
    rule: 'C9',
    seedsMax: 300,
    seedsOnWireMax: 300,
    patches: [
      {
        file: resolution,
        find: '  const newestWaiting = sequenced',
        replace: "  if (sequenced.length > 0) return { do: 'bump' };\n  const newestWaiting = sequenced",
      },
    ],
  },
  {
    name: 'several batches go to a leader that has not acknowledged one',
    rule: 'C7',
    seedsMax: 3000,
    seedsOnWireMax: 100,
    patches: [
      {
        file: partition,
        find: 'return !this.#settings.idempotence || this.#gate.isOpenTo(brokerId, nowMs);',
        replace: 'return true;',
      },
    ],
  },
  {
    name: 'the gate stays open while the broker forgets an idle producer',
    rule: 'C7',
    focus: {
      profile: 'kafka-4',
      faultGapsMs: { refuseBefore: 300 },
      cluster: { producerIdExpirationMs: 1500, producerIdExpirationCheckMs: 100 },
      producer: { requestTimeoutMs: 250, deliveryTimeoutMs: 400, retryBackoffMs: 5, retryBackoffMaxMs: 20 },
      workload: { idle: 0.3, burstMax: 20 },
    },
    seedsMax: 2000,
    seedsOnWireMax: 300,
    patches: [
      {
        file: gate,
        find: 'return this.#brokerId === brokerId && nowMs < this.#closesAtMs;',
        replace: 'return this.#brokerId === brokerId;',
      },
    ],
  },
  {
    name: 'the gate stays open to a broker that was replaced while nothing was on its way to it',
    rule: 'C7',
    focus: replacedBroker,
    seedsMax: 300,
    seedsOnWireMax: 100,
    patches: [
      {
        file: gate,
        find: 'Math.min(rememberedUntilMs, nowMs + staysOpenMs)',
        replace: 'rememberedUntilMs',
      },
    ],
  },
  {
    name: 'the gate stays open until the moment at which a broker forgets, by a clock of its own',
    rule: 'C7',
    focus: {
      profile: 'kafka-4',
      durationMs: 15_000,
      faultGapsMs: { refuseBefore: 200, loseRequest: 200, wallClock: 20_000 },
      cluster: { topics: [oneTopic], brokers: 1, producerIdExpirationMs: 900, producerIdExpirationCheckMs: 20 },
      producer: {
        ...pipelined,
        requestTimeoutMs: 250,
        deliveryTimeoutMs: 400,
        retryBackoffMs: 5,
        retryBackoffMaxMs: 20,
      },
      workload: { gapMs: 300, burstMax: 20, valueBytesMax: 400 },
    },
    seedsMax: 300,
    seedsOnWireMax: 300,
    patches: [
      { file: outcomes, find: 'producerIdExpirationMs / 2 - ageMs', replace: 'producerIdExpirationMs - ageMs' },
    ],
  },
  {
    name: 'numbers are taken back from a batch whose response is still out',
    rule: 'C8',
    focus: {
      faultGapsMs: { loseRequest: 100, resetBefore: 40, kill: 500 },
      cluster: { topics: [oneTopic], brokers: 1 },
      producer: pipelined,
      workload: busy,
    },
    seedsMax: 100,
    seedsOnWireMax: 300,
    patches: [
      {
        file: queue,
        find: "if (batch.wasSent || batch.attempt !== null || batch.state === 'settled') break;",
        replace: "if (batch.wasSent || batch.state === 'settled') break;",
      },
    ],
  },
  {
    name: 'sequence numbers do not go round at their end',
    rule: 'C10',
    focus: { profile: 'kafka-4', cluster: { topics: [oneTopic] }, producer: pipelined, workload: busy },
    seedsMax: 100,
    seedsOnWireMax: 100,
    given: [nearLastSequence],
    patches: [
      {
        file: partition,
        find: 'this.nextSequence = sequenceAfter(this.nextSequence, batch.recordCount);',
        replace: 'this.nextSequence += batch.recordCount;',
      },
    ],
  },
  {
    name: 'offsets are compared as if sequence numbers did not go round',
    rule: 'C11',
    // Not on the wire, where every election is clean.
    mode: 'unclean',
    focus: {
      profile: 'kafka-4',
      durationMs: 3_000,
      faultGapsMs: { kill: 300, uncleanElection: 300 },
      cluster: { topics: [{ ...oneTopic, replicationFactor: 2 }] },
      producer: pipelined,
      workload: busy,
    },
    seedsMax: 40,
    given: [nearLastSequence],
    patches: [
      {
        file: 'producer-core/src/partition/leader-log.ts',
        find: 'isSequenceAfter(batch.baseSequence, this.#lastAcknowledgedSequence)',
        replace: 'batch.baseSequence > this.#lastAcknowledgedSequence',
      },
    ],
  },
  {
    name: 'six requests are in flight',
    rule: 'C5',
    seedsMax: 100,
    seedsOnWireMax: 100,
    patches: [{ file: sender, find: 'queue.inFlight < maxInFlight &&', replace: 'queue.inFlight <= maxInFlight &&' }],
  },
  {
    name: 'the first response "out of order" is taken for "not stored"',
    rule: 'C9',
    focus: { profile: 'kafka-4', faultGapsMs: { refuseAfter: 60, restart: 150 } },
    seedsMax: 2000,
    seedsOnWireMax: 100,
    patches: [
      {
        file: resolution,
        find: 'return next === undefined ?',
        replace: 'return next === undefined || sequenced.some(({ isRefused }) => isRefused) ?',
      },
    ],
  },
  {
    name: 'the newest batch is not asked about when its callers have their outcomes already',
    rule: 'C9',
    focus: { profile: 'kafka-4', faultGapsMs: { refuseAfter: 60, restart: 150 } },
    seedsMax: 2000,
    seedsOnWireMax: 100,
    patches: [{ file: resolution, find: 'index > newestWaiting && batch.inDoubtAttempts > 0', replace: 'false' }],
  },
  {
    name: 'what may still arrive under its old numbers gets new ones',
    rule: 'C9',
    focus: {
      faultGapsMs: { delayRequest: 40 },
      requestDelayMaxMs: 900,
      cluster: { brokers: 1, topics: [oneTopic], latencyMs: { minMs: 1, maxMs: 5 } },
      producer: {
        requestTimeoutMs: 250,
        deliveryTimeoutMs: 350,
        lingerMs: 0,
        retryBackoffMs: 60,
        retryBackoffMaxMs: 60,
        maxInFlight: 5,
        idempotence: true,
      },
      workload: { gapMs: 20, crash: 0, restart: 0 },
    },
    seedsMax: 2000,
    seedsOnWireMax: 300,
    patches: [
      {
        file: resolution,
        find: '(batch.mayBeStored || index < newestStored)',
        replace: 'index < newestStored',
      },
    ],
  },
  {
    name: 'one partition takes its next epoch, and all others with it',
    rule: 'C9',
    // On the wire no seed met it within forty seconds.
    seedsMax: 1000,
    patches: [
      {
        file: partition,
        find: '  #bump(nowMs: number): void {',
        replace: `  bumpToo(nowMs: number): void {
    if (this.state !== 'flowing' || this.outstanding > 0 || this.#queue.sequencedCount === 0) return;
    this.#moveTo('resolving');
    this.#bump(nowMs);
  }

  #bump(nowMs: number): void {`,
      },
      {
        file: sender,
        find: '          reportBump(partition, this.#ports, step.report);',
        replace: `          reportBump(partition, this.#ports, step.report);
          for (const other of partition.topic.partitions) if (other !== partition) other.bumpToo(this.#now());`,
      },
    ],
  },
  {
    name: 'a partition takes its next epoch and keeps its counter',
    rule: 'C9',
    seedsMax: 300,
    seedsOnWireMax: 100,
    patches: [
      {
        file: partition,
        find: '    const renumbered = this.#queue.releaseAllSequences();\n    this.nextSequence = 0;\n',
        replace: '    const renumbered = this.#queue.releaseAllSequences();\n',
      },
    ],
  },
  {
    name: 'a connection is kept after a timeout, and its late reply taken for the next one',
    rule: 'T4',
    // A fault of the transport in the process. `broken-transports.ts` has the same for the one that ships.
    seedsMax: 300,
    patches: [
      {
        file: connection,
        find: "respond in time`, 'REQUEST_TIMEOUT');\n      return;",
        replace: "respond in time`, 'REQUEST_TIMEOUT', 'end', late);",
      },
      {
        file: connection,
        find: "  close(why: string, code: ErrorCode, ending: Ending = 'end'): void {\n",
        replace: `  close(why: string, code: ErrorCode, ending: Ending = 'end', late?: Pending): void {
    if (late !== undefined) {
      this.#pending.delete(late.correlationId);
      late.reject(lost(why, code, late));
      return;
    }
`,
      },
      {
        file: connection,
        find: '    const pending = this.#pending.get(correlationId);\n    if (pending === undefined) return;\n    this.#pending.delete(correlationId);',
        replace: `    const pending = [...this.#pending.values()].find((each) => each.request.api === reply.api);
    if (pending === undefined) return;
    this.#pending.delete(pending.correlationId);`,
      },
    ],
  },
  {
    name: 'a batch is built again for its retry',
    rule: 'C1',
    seedsMax: 100,
    seedsOnWireMax: 100,
    patches: [
      {
        file: sender,
        find: '    if (isFirst) {',
        replace: `    if (batch.isStamped) {
      batch.bytes.writeBigInt64BE(BigInt(Math.floor(nowMs)), 35);
      stampBatch(batch.bytes, batch.bytes.length, batch);
    }
    if (isFirst) {`,
      },
    ],
  },
  {
    name: 'a batch that may be stored is reported as not stored',
    rule: 'C8',
    seedsMax: 100,
    seedsOnWireMax: 100,
    patches: [
      {
        file: batch,
        find: "? 'unknown' : 'not-stored'",
        replace: "? 'not-stored' : 'not-stored'",
      },
    ],
  },
  {
    name: 'every record of a batch gets the offset of the first',
    rule: 'P2',
    seedsMax: 100,
    seedsOnWireMax: 100,
    patches: [
      {
        file: 'producer-core/src/partition/callers.ts',
        find: 'step === 1 ? 1n : BigInt(step)',
        replace: '0n',
      },
    ],
  },
  {
    name: 'a settled batch keeps its memory',
    rule: 'C14',
    seedsMax: 100,
    seedsOnWireMax: 100,
    patches: [
      {
        file: batch,
        find: '    this.chargedBytes = 0;\n    if (buffer !== null) memory.release(buffer);',
        replace: '    this.chargedBytes = 0;',
      },
    ],
  },
  {
    name: 'a topic that was recreated is taken for the one that was deleted',
    rule: 'C11',
    seedsMax: 300,
    seedsOnWireMax: 100,
    patches: [{ file: directory, find: 'if (!isAnother) return;', replace: 'return;' }],
  },
  {
    name: 'a response of a topic that was deleted opens the gate to the one in its place',
    rule: 'C7',
    focus: {
      profile: 'kafka-4',
      faultGapsMs: { recreateTopic: 300, delayReply: 100, loseRequest: 100 },
      cluster: { topics: [oneTopic] },
      producer: { batchSize: 512, lingerMs: 0, maxInFlight: 5 },
      workload: { gapMs: 10, burstMax: 20, valueBytesMax: 400 },
    },
    // On the wire none of the first 200 seeds meets it.
    seedsMax: 2000,
    patches: [
      {
        file: partition,
        find: 'if (!attempt.ofFormerTopic) this.#leaderHas',
        replace: 'this.#leaderHas',
      },
    ],
  },
  {
    name: 'a record for a partition that was added overtakes those that wait to learn of it',
    rule: 'C14',
    focus: {
      faultGapsMs: { addPartitions: 500, loseRequest: 100 },
      producer: { bufferMemory: 8192, maxRequestSize: 4096, batchSize: 1024, maxBlockMs: 5000 },
      workload: { burstMax: 20, valueBytesMax: 400 },
    },
    seedsMax: 2000,
    seedsOnWireMax: 300,
    patches: [
      {
        file: accumulator,
        find: 'topic.partitions.length === 0 ? null : this.#partitionOf(topic, record);',
        replace:
          'topic.partitions.length === 0 ? null : this.#memoryWaiters.length > 0 ? { index: -1 } : this.#partitionOf(topic, record);',
      },
    ],
  },
  {
    name: 'a request that has waited for a connection is written without its permit',
    rule: 'C21',
    focus: withRelaysAndNoFailure,
    seedsMax: 100,
    patches: [{ file: withdrawals, find: "attempt.batch) !== 'send')", replace: 'attempt.batch) === null)' }],
  },
  {
    name: 'a relay’s partition takes an epoch that it has used',
    rule: 'C22',
    focus: withRelays,
    seedsMax: 100,
    patches: [
      { file: relayPartitions, find: 'current.epoch === epoch ? null : current', replace: 'false ? null : current' },
    ],
  },
  {
    name: 'the application’s records share a batch with the relay’s',
    rule: 'C21',
    focus: withRelaysAndNoFailure,
    seedsMax: 100,
    patches: [
      {
        file: accumulator,
        find: 'permit === null ? partition :',
        replace: 'permit === null ? partition.siblings.at(-1) :',
      },
    ],
  },
];
