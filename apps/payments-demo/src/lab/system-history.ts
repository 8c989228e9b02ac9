import type { ProducerEvent } from '@sendonce/producer-core';
import type { BatchAttempt, SystemEventEmitter, SystemEvents } from '../system/events.ts';
import type { BatchHistory } from './batch-history.ts';
import { brokerLetter } from './cluster-observer.ts';
import type { ConsumerTracker } from './consumer-tracker.ts';
import type { Timeline, TimelineEntry } from './timeline.ts';
import { count, offsetsText } from './words.ts';

interface History {
  readonly timeline: Timeline;
  readonly batches: BatchHistory;
  readonly consumers: ConsumerTracker;
}

type Outcome = SystemEvents['message-outcome'][0];

/** Records what producers, consumers and callers see. */
export class SystemHistory {
  readonly #timeline: Timeline;
  readonly #batches: BatchHistory;
  #progress: { entry: TimelineEntry; stored: number; applied: number } | null = null;
  #repeats: { entry: TimelineEntry; records: number } | null = null;
  #failures: { entry: TimelineEntry; payments: number } | null = null;
  #hasGuards = true;
  /** Consumers that are down, or came back and read again what they had. Two at most. */
  readonly #crashes = new Map<string, TimelineEntry>();

  constructor(events: SystemEventEmitter, { timeline, batches, consumers }: History) {
    this.#timeline = timeline;
    this.#batches = batches;
    events.on('guards-switched', ({ areOn }) => {
      this.#hasGuards = areOn;
      timeline.record(areOn ? 'the guards are on again' : 'the guards are off: no outbox, and no keys');
    });
    events.on('payment-stored', () => this.#countProgress('stored'));
    events.on('payment-applied', () => this.#countProgress('applied'));
    events.on('payment-accepted', ({ replayed }) => {
      if (replayed) timeline.record('asked again with the same key: the same response, and nothing is sent');
    });
    events.on('payment-failed', (failed) => this.#failed(failed));
    events.on('producer-started', ({ producerId }) => {
      timeline.record(`a producer starts: id ${producerId}, epoch 0`);
    });
    events.on('producer-closed', ({ producerId }) => {
      timeline.record(`producer ${producerId} stops`);
    });
    events.on('attempt-started', (attempt) => this.#sentAgain(attempt));
    events.on('attempt-ended', (attempt) => this.#attemptEnded(attempt));
    events.on('batch-settled', (batch) => this.#settled(batch));
    events.on('producer-event', (event) => this.#producerEvent(event));
    consumers.onOutcome((outcome, isReadAgain) => this.#outcome(outcome, isReadAgain));
    events.on('consumer-crashed', (position) => this.#crashed(position));
    events.on('consumer-started', ({ consumer }) => {
      this.#crashes.get(consumer)?.add('it starts again where it had last committed');
    });
    events.on('consumer-paused', ({ consumer, reason }) => {
      timeline.record(`the ${consumer} consumer waits: ${reason}`);
    });
    events.on('payment-refused', ({ reason }) => {
      timeline.record(`the ledger puts a payment aside: ${reason}`);
    });
  }

  #countProgress(what: 'stored' | 'applied'): void {
    if (this.#progress === null || !this.#timeline.isRecent(this.#progress.entry))
      this.#progress = { entry: this.#timeline.record(''), stored: 0, applied: 0 };
    const progress = this.#progress;
    progress[what] += 1;
    const parts = [];
    if (progress.stored > 0) parts.push(`${count(progress.stored, 'payment')} stored and acknowledged`);
    if (progress.applied > 0) parts.push(`${count(progress.applied, 'payment')} applied in the ledger`);
    progress.entry.replaceLast(parts.join(', '));
  }

  #failed({ deliveryStatus }: SystemEvents['payment-failed'][0]): void {
    if (this.#failures === null || !this.#timeline.isRecent(this.#failures.entry))
      this.#failures = { entry: this.#timeline.record(''), payments: 0 };
    this.#failures.payments += 1;
    const known = deliveryStatus === 'unknown' ? 'perhaps stored' : 'not stored';
    this.#failures.entry.replaceLast(
      `${count(this.#failures.payments, 'send')} failed, ${known}: ${this.#hasGuards ? 'the outbox' : 'nothing'} sends again`,
    );
  }

  #sentAgain(attempt: BatchAttempt): void {
    if (attempt.attempt === 1) {
      // Nothing of it had left, so it was withdrawn with its number: this is another attempt, or another batch.
      this.#batches.end(attempt, 'it had not left: certainly not stored, and its sequence number is free again');
      return;
    }
    this.#batches.extend(attempt, `same sequence numbers sent again, to broker ${brokerLetter(attempt.brokerId)}`);
  }

  #attemptEnded(attempt: SystemEvents['attempt-ended'][0]): void {
    const { action, errorName } = attempt;
    if (action === 'lost') {
      const why = errorName === 'REQUEST_TIMEOUT' ? 'no response in time' : 'the connection broke before a response';
      this.#batches.record(attempt, why);
    } else if (action === 'retry' || action === 'refresh-and-retry') {
      this.#batches.record(attempt, `the broker returned ${errorName ?? action}`);
    }
  }

  #settled(batch: SystemEvents['batch-settled'][0]): void {
    if (batch.deliveryStatus === 'stored') {
      const where = batch.baseOffset < 0n ? '' : ` at ${offsetsText(batch.baseOffset, batch.recordCount)}`;
      this.#batches.end(batch, `acknowledged: stored once${where}`);
    } else if (batch.deliveryStatus === 'unknown') {
      this.#batches.record(batch, 'its time is up: nobody knows whether it is stored');
      this.#batches.end(batch, 'its sequence number is used up');
    } else this.#batches.end(batch, 'its time is up: certainly not stored');
  }

  #producerEvent(event: ProducerEvent): void {
    if (event.type === 'epoch-bumped')
      this.#timeline.record(`partition ${event.partition} takes epoch ${event.epoch}, and counts from 0 again`);
    else if (event.type === 'resolving')
      this.#timeline.record(`before it continues, the producer finds out what partition ${event.partition} holds`);
    else if (event.type === 'data-loss-suspected')
      this.#timeline.record(`partition ${event.partition}: the broker lacks what it had acknowledged`);
    else if (event.type === 'fatal') this.#timeline.record(`the producer stops: ${event.error.message}`);
  }

  #crashed({ consumer, partition, offset }: SystemEvents['consumer-crashed'][0]): void {
    const entry = this.#timeline.record(`the ${consumer} consumer dies`);
    entry.add(`record ${offset} of partition ${partition} is applied, and not noted as read`);
    this.#crashes.set(consumer, entry);
  }

  #outcome(outcome: Outcome, isReadAgain: boolean): void {
    const { consumer, partition, offset, status, firstOffset } = outcome;
    if (status === 'conflict')
      this.#timeline.record(`record ${offset} of partition ${partition} has a key of another payment: refused`);
    if (status === 'unchecked' && isReadAgain) {
      this.#crashes.get(consumer)?.add(`record ${offset} of partition ${partition} read again, and applied again`);
      this.#crashes.delete(consumer);
    }
    if (status !== 'duplicate') return;
    if (isReadAgain) {
      const part = `record ${offset} of partition ${partition} read again: its key is known, nothing is done`;
      this.#crashes.get(consumer)?.add(part);
      this.#crashes.delete(consumer);
    } else if (consumer === 'ledger') this.#repeat(partition, offset, firstOffset);
  }

  #repeat(partition: number, offset: bigint, firstOffset: bigint | null): void {
    if (this.#repeats === null || !this.#timeline.isRecent(this.#repeats.entry))
      this.#repeats = { entry: this.#timeline.record(''), records: 0 };
    const repeats = this.#repeats;
    repeats.records += 1;
    const first = firstOffset === null ? '' : `, applied already at ${firstOffset}`;
    repeats.entry.replaceLast(
      repeats.records === 1
        ? `record ${offset} of partition ${partition} holds a known payment${first}: the ledger passes over it`
        : `${repeats.records} records hold known payments: the ledger passes over them`,
    );
  }
}
