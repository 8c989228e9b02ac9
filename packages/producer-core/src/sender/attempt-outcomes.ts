import type { TransportError } from '@sendonce/foundation';
import { protocolErrorCodes, protocolErrorName } from '@sendonce/kafka-protocol';
import type { CompressionCodec } from '@sendonce/kafka-protocol/record-batch';
import type { PartitionResult } from '@sendonce/kafka-protocol/transport';
import type { AttemptOutcome } from '../hooks/hooks.ts';
import type { ProduceAttempt, ProducerBatch } from '../partition/batch.ts';
import type { Decision } from '../partition/decision.ts';
import type { Partition } from '../partition/partition.ts';
import { splitInTwo, splitOffInvalid, withTheirRuns } from '../partition/split.ts';
import { isAboutRecords, replyRow } from '../protocol/reply-table.ts';
import type { BatchDeadlines } from './batch-deadlines.ts';
import { doubtLeader } from './doubt-leader.ts';
import {
  authorizationError,
  fencedError,
  lostError,
  refusedError,
  responseError,
  tooLargeError,
  withdrawnError,
} from './failures.ts';
import { pauseBeforeRetry, pauseForMarkers } from './retry-pause.ts';
import type { SenderPorts } from './sender-ports.ts';
import type { Settlement } from './settlement.ts';

/**
 * Consecutive unknown-topic responses before a topic's batches fail. A new topic takes a moment to reach all brokers.
 */
export const unknownTopicLimit = 5;

/** The follow-up to an attempt: the partition's decisions, plus what else the response implies. */
export type NextStep =
  | Decision
  /** The response named the partition's new leader. */
  | { readonly do: 'follow-leader'; readonly brokerId: number; readonly leaderEpoch: number }
  /** A batch was split: this part must be recompressed. */
  | { readonly do: 'prepare'; readonly batch: ProducerBatch }
  /** The broker has rejected the epoch of a relay's batch. */
  | { readonly do: 'note-fenced'; readonly producerId: bigint };

// Rule C11: one table, `reply-table.ts`, maps each error code to an action. This class carries the actions out.
/** How an attempt ended, and what that means for its batch and its partition. */
export class AttemptOutcomes {
  readonly #ports: SenderPorts;
  readonly #settlement: Settlement;
  readonly #deadlines: BatchDeadlines;

  constructor(ports: SenderPorts, settlement: Settlement, deadlines: BatchDeadlines) {
    this.#ports = ports;
    this.#settlement = settlement;
    this.#deadlines = deadlines;
  }

  /** The request got no response. */
  lost(partition: Partition, attempt: ProduceAttempt, error: TransportError): readonly NextStep[] {
    const { batch } = attempt;
    const { observer, stats, deferred } = this.#ports;
    const nowMs = this.#now();
    const wasSent = error.sent !== 'no';
    stats.attemptsLost++;
    if (wasSent) this.#ports.outages.disruptedAtMs = nowMs;
    if (wasSent) this.#ports.transaction?.attemptLost(attempt);
    if (observer.watchesAttempts) {
      const outcome: AttemptOutcome = {
        endedAtMs: nowMs,
        action: 'lost',
        effect: wasSent ? 'maybe' : 'none',
        errorCode: null,
        errorName: error.code,
        isOldest: partition.isOldest(batch),
        baseOffset: -1n,
        error,
      };
      deferred.add(() => observer.attemptEnded(attempt, outcome));
    }
    if (!partition.attemptEnded(attempt, wasSent)) return nothing;
    if (wasSent) noteInDoubt(attempt, attempt.ofFormerTopic);
    batch.lastError = error;
    partition.connectionLost();
    if (batch.state !== 'settled' && !error.retriable) {
      this.#settlement.end(batch, () => lostError(batch, error));
      return partition.ended(batch, 'refused', nowMs);
    }
    this.#pause(partition, error, nowMs, attempt.startedAtMs);
    this.#ports.metadata.want(partition.topic.name);
    return partition.retriable(batch, nowMs);
  }

  responded(partition: Partition, attempt: ProduceAttempt, result: PartitionResult): readonly NextStep[] {
    const { batch } = attempt;
    const { observer, stats, deferred } = this.#ports;
    const nowMs = this.#now();
    const row = replyRow(result.errorCode);
    if (observer.watchesAttempts) {
      const error = result.errorCode === 0 ? null : responseError(batch, result);
      const outcome: AttemptOutcome = {
        endedAtMs: nowMs,
        action: row.action,
        effect: row.effect,
        errorCode: result.errorCode,
        errorName: error === null ? null : protocolErrorName(result.errorCode),
        isOldest: partition.isOldest(batch),
        baseOffset: result.baseOffset,
        error,
      };
      deferred.add(() => observer.attemptEnded(attempt, outcome));
    }
    stats.responses[row.action]++;
    if (row.effect === 'stored') this.#ports.transaction?.attemptStored(attempt);
    if (!partition.attemptEnded(attempt, true)) return nothing;
    // A broker that wrote the batch and then does not know the topic has lost that log with the topic.
    if (row.effect === 'maybe') noteInDoubt(attempt, attempt.ofFormerTopic || row.action === 'unknown-topic');
    if (row.effect !== 'stored') batch.lastError = responseError(batch, result);

    switch (row.action) {
      case 'stored':
        return this.#stored(partition, attempt, result.baseOffset, result, nowMs);
      case 'duplicate':
        return this.#stored(partition, attempt, -1n, result, nowMs);
      case 'unknown-topic':
        return this.#unknownTopic(partition, attempt, result, nowMs);
      case 'refresh-and-retry':
        return this.#retryElsewhere(partition, attempt, result, nowMs);
      case 'retry':
        if (result.errorCode === protocolErrorCodes.CONCURRENT_TRANSACTIONS)
          pauseForMarkers(partition, this.#ports, nowMs);
        return this.#retry(partition, batch, nowMs);
      case 'out-of-order':
      case 'unknown-producer':
        return partition.outOfOrder(batch, row.action, result.logStartOffset, nowMs);
      case 'split':
        return this.#splitOrRefuse(partition, batch, result, nowMs);
      case 'fenced':
        // The coordinator may have aborted the transaction after its timeout. It knows whether a newer producer is there (X5).
        if (this.#ports.transaction !== null) return this.#refuse(partition, batch, result, nowMs);
        if (partition.permit !== null) return this.#relayFenced(partition, batch, result, nowMs);
        this.#ports.fatal(fencedError(batch, result));
        return nothing;
      case 'unauthorized':
      case 'refused':
        if (isAboutRecords(result.errorCode)) return this.#refuseRecords(partition, batch, result, nowMs);
        return this.#refuse(partition, batch, result, nowMs);
    }
  }

  #stored(
    partition: Partition,
    attempt: ProduceAttempt,
    baseOffset: bigint,
    { logAppendTimeMs }: PartitionResult,
    nowMs: number,
  ): readonly NextStep[] {
    const { batch } = attempt;
    partition.failures = 0;
    partition.storedAtMs = nowMs;
    this.#ports.outages.ended(partition, nowMs);
    this.#ports.outages.storedAtMs = nowMs;
    // Only a metadata response ends a cluster outage, and none may have been requested since.
    if (this.#ports.outages.isClusterFailing) this.#ports.metadata.want(partition.topic.name);
    partition.topic.wasWritten = true;
    partition.unknownTopicResponses = 0;
    if (baseOffset >= 0n) batch.logAppendTimeMs = logAppendTimeMs;
    return partition.stored(attempt, baseOffset, nowMs, this.#rememberedUntilMs(batch, nowMs));
  }

  /**
   * Until when the broker certainly keeps the producer state after writing this batch. Expiry counts from the newest record's
   * timestamp (rule C19), by the broker's clock and at its own intervals, so only half the time is relied on.
   */
  #rememberedUntilMs(batch: ProducerBatch, nowMs: number): number {
    const { producerIdExpirationMs, runtime } = this.#ports.options;
    const ageMs = Math.max(0, runtime.wallClockMs() - batch.maxTimestampMs);
    return nowMs + producerIdExpirationMs / 2 - ageMs;
  }

  #unknownTopic(
    partition: Partition,
    attempt: ProduceAttempt,
    result: PartitionResult,
    nowMs: number,
  ): readonly NextStep[] {
    const { batch } = attempt;
    const mayBeDeleted = partition.topic.wasWritten && !this.#ports.outages.mayBeRestarting(nowMs);
    const isGivenUp = mayBeDeleted && ++partition.unknownTopicResponses >= unknownTopicLimit;
    if (!isGivenUp || batch.state === 'settled' || batch.knownStored) {
      return this.#retryElsewhere(partition, attempt, result, nowMs);
    }
    // The topic may have been recreated, which the next batch needs to know.
    partition.unknownTopicResponses = 0;
    this.#ports.metadata.want(partition.topic.name);
    return this.#refuse(partition, batch, result, nowMs);
  }

  #pause(partition: Partition, error: Error, nowMs: number, triedAtMs = nowMs): void {
    pauseBeforeRetry(partition, this.#ports, nowMs);
    this.#ports.outages.failed(partition, error, nowMs, triedAtMs);
  }

  #retry(partition: Partition, batch: ProducerBatch, nowMs: number): readonly NextStep[] {
    this.#pause(partition, batch.lastError!, nowMs);
    doubtLeader(partition, this.#ports, nowMs);
    return partition.retriable(batch, nowMs);
  }

  #retryElsewhere(
    partition: Partition,
    { batch, ofFormerTopic }: ProduceAttempt,
    { currentLeader: hint }: PartitionResult,
    nowMs: number,
  ): readonly NextStep[] {
    this.#pause(partition, batch.lastError!, nowMs);
    const steps: NextStep[] = [...partition.leaderChanged(nowMs), ...partition.retriable(batch, nowMs)];
    const isNewLeader =
      hint !== undefined && !ofFormerTopic && hint.brokerId >= 0 && hint.leaderEpoch > partition.leaderEpoch;
    // The hint names the leader, so no metadata refresh or backoff is needed.
    if (isNewLeader) steps.push({ do: 'follow-leader', ...hint });
    else this.#ports.metadata.want(partition.topic.name);
    return steps;
  }

  #refuse(partition: Partition, batch: ProducerBatch, result: PartitionResult, nowMs: number): readonly NextStep[] {
    const { action, effect } = replyRow(result.errorCode);
    if (batch.state === 'settled') {
      // Its callers were already notified, and only its delivery status is still needed (C9). A broker that rejects it before
      // checking its sequence number will never reveal that.
      if (effect === 'none' && partition.state === 'resolving') return partition.refusedWhileResolving(batch, nowMs);
      return this.#retry(partition, batch, nowMs);
    }
    const isDenied = action === 'unauthorized';
    this.#settlement.end(batch, () => (isDenied ? authorizationError(batch, result) : refusedError(batch, result)));
    return partition.ended(batch, 'refused', nowMs);
  }

  // See rule C22 (a relay's identity).
  /** A successor has fenced the relay, which is no failure of the producer. */
  #relayFenced(
    partition: Partition,
    batch: ProducerBatch,
    result: PartitionResult,
    nowMs: number,
  ): readonly NextStep[] {
    const noted: NextStep = { do: 'note-fenced', producerId: batch.producerId };
    if (batch.state === 'settled') return [noted, ...this.#refuse(partition, batch, result, nowMs)];
    this.#settlement.end(batch, withdrawnError);
    return [noted, ...partition.ended(batch, 'withdrawn', nowMs)];
  }

  #splitOrRefuse(
    partition: Partition,
    batch: ProducerBatch,
    result: PartitionResult,
    nowMs: number,
  ): readonly NextStep[] {
    if (batch.state === 'settled' || batch.knownStored) return this.#refuse(partition, batch, result, nowMs);
    if (!batch.isDivisible || batch.inDoubtAttempts > 0) {
      // After an attempt without a response the whole batch may be written, and its halves would count as new records.
      this.#settlement.end(batch, () => tooLargeError(batch, result));
      return partition.ended(batch, 'refused', nowMs);
    }
    if (partition.state === 'resolving') return partition.refusedWhileResolving(batch, nowMs);
    return this.#split(partition, batch);
  }

  /** Fails the records that the broker names. If it names none, they are found by bisection. */
  #refuseRecords(
    partition: Partition,
    batch: ProducerBatch,
    result: PartitionResult,
    nowMs: number,
  ): readonly NextStep[] {
    const { flushes, transaction } = this.#ports;
    const named = (result.recordErrors ?? []).filter(
      ({ batchIndex }) => batchIndex >= 0 && batchIndex < batch.recordCount,
    );
    const invalid = withTheirRuns(
      batch,
      named.map(({ batchIndex }) => batchIndex),
    );
    const isUnwritten = batch.state !== 'settled' && !batch.knownStored && batch.inDoubtAttempts === 0;
    const hasValid = batch.isDivisible && batch.recordCount > invalid.size;
    // A transaction fails whichever record it is.
    if (!isUnwritten || !hasValid || (invalid.size === 0 && transaction !== null))
      return this.#refuse(partition, batch, result, nowMs);
    if (partition.state === 'resolving') return partition.refusedWhileResolving(batch, nowMs);
    if (invalid.size === 0) return this.#split(partition, batch);
    const [valid, failed] = splitOffInvalid(batch, invalid, flushes, this.#codecs);
    this.#replace(partition, batch, [valid, failed]);
    const errorMessage = (named.length === 1 ? named[0]!.message : undefined) ?? result.errorMessage;
    const steps = this.#refuse(partition, failed, { ...result, errorMessage }, nowMs);
    return valid.state === 'settled' ? steps : [{ do: 'prepare', batch: valid }, ...steps];
  }

  #split(partition: Partition, batch: ProducerBatch): readonly NextStep[] {
    const halves = splitInTwo(batch, this.#ports.flushes, this.#codecs);
    this.#replace(partition, batch, halves);
    return halves.map((half) => ({ do: 'prepare', batch: half }));
  }

  #replace(partition: Partition, batch: ProducerBatch, parts: readonly ProducerBatch[]): void {
    const { flushes, memory, observer, stats, deferred } = this.#ports;
    const { recordCount } = batch;
    for (const part of parts) {
      this.#deadlines.add(part, batch.atMs);
      memory.charge(part.chargedBytes);
    }
    this.#deadlines.remove(batch);
    batch.callers.forget();
    partition.replace(batch, parts);
    flushes.leave(batch.flushGroup);
    stats.splits++;
    deferred.add(() => {
      observer.batchSplit(batch, parts);
      const { topic, index } = partition;
      observer.event({ type: 'batch-split', topic: topic.name, partition: index, recordCount });
    });
  }

  get #codecs(): readonly CompressionCodec[] {
    const { codec } = this.#ports;
    return codec === null ? [] : [codec];
  }

  #now(): number {
    return this.#ports.options.runtime.monotonicMs();
  }
}

function noteInDoubt({ batch }: ProduceAttempt, inFormerTopic: boolean): void {
  batch.inDoubtAttempts++;
  if (inFormerTopic) batch.inDoubtInFormerTopic++;
}

const nothing: readonly NextStep[] = [];
