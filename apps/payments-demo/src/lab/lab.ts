import type { LiveControl, PathCounts } from '@sendonce/explainer/live';
import type { ClusterEvent, MemoryCluster } from '@sendonce/transport-memory';
import type { SystemEvents } from '../system/events.ts';
import { paymentsTopic } from '../system/payment.ts';
import type { PaymentSystem } from '../system/payment-system.ts';
import { Auditor } from './auditor.ts';
import { type ClusterFaults, memoryFaults, noFaults } from './cluster-faults.ts';
import { brokerViews, type ClusterObserver } from './cluster-observer.ts';
import { type ControlAction, controls, lateMs, type Need, withoutNeed } from './controls.ts';
import { KafkaObserver } from './kafka-observer.ts';
import { type LabTimes, labBrokers, labFirstOffset, labPartitions, watchableTimes } from './lab-cluster.ts';
import { LabRecorder } from './lab-recorder.ts';
import { MemoryObserver } from './memory-observer.ts';
import { Outages } from './outages.ts';
import { OutboxGauge } from './outbox-gauge.ts';
import { PaymentSender } from './payment-sender.ts';
import type { Snapshot } from './snapshot.ts';

export interface LabOptions {
  readonly system: PaymentSystem;
  /** The memory cluster the system runs on, made by `createLabCluster`; `null` on a real Kafka. */
  readonly cluster: MemoryCluster | null;
  /** What can be done to a real Kafka. Default: nothing. */
  readonly faults?: ClusterFaults;
  /** What the system was started with. */
  readonly times?: LabTimes;
  /** Tells the visitor what no event of the system shows. */
  readonly announce?: (say: string) => void;
}

/** A button can't be pressed; the message says why. */
export class ControlError extends Error {
  override readonly name = 'ControlError';
}

const eventNames = [
  'guards-switched',
  'payment-accepted',
  'payment-stored',
  'payment-failed',
  'producer-started',
  'producer-closed',
  'attempt-started',
  'attempt-ended',
  'batch-settled',
  'producer-event',
  'message-outcome',
  'payment-applied',
  'payment-refused',
  'notification-sent',
  'card-charged',
  'email-sent',
  'consumer-started',
  'consumer-crashed',
  'consumer-paused',
  'consumer-resumed',
] as const satisfies readonly (keyof SystemEvents)[];

/** One more than may be in flight. */
const delayedPayments = 6;
/** The one that gets lost, and some that would overtake it. */
const overtakenPayments = 3;
/** Some things change without an event, such as a follower that catches up: one more update after the last event shows them. */
const trailingUpdateMs = 400;

/** A running payment system, to look into and to break. */
export class Lab {
  readonly #system: PaymentSystem;
  readonly #times: LabTimes;
  readonly #announce: (say: string) => void;
  readonly #recorder: LabRecorder;
  readonly #observer: ClusterObserver;
  readonly #faults: ClusterFaults;
  readonly #payments: PaymentSender;
  readonly #outages: Outages;
  readonly #auditor: Auditor;
  readonly #outbox: OutboxGauge;
  readonly #listeners = new Set<() => void>();
  readonly #stops: (() => void)[] = [];
  #trailingUpdate: NodeJS.Timeout | null = null;
  #isClosed = false;

  constructor({ system, cluster, faults = noFaults, times = watchableTimes, announce = () => {} }: LabOptions) {
    const { events } = system;
    const changed = (): void => this.#changed();
    const failed =
      (what: string) =>
      (error: Error): void => {
        this.#recorder.timeline.record(`that did not work: ${error.message}`);
        announce(`${what} Open the service to see why.`);
      };
    this.#system = system;
    this.#announce = announce;
    this.#times = times;
    this.#recorder = new LabRecorder(events, cluster);
    const of = { topic: paymentsTopic, partitions: labPartitions };
    this.#faults = cluster === null ? faults : memoryFaults(cluster, paymentsTopic, labBrokers);
    this.#observer =
      cluster === null
        ? new KafkaObserver({ events, ...of })
        : new MemoryObserver({ cluster, firstOffset: labFirstOffset, ...of });
    this.#payments = new PaymentSender(system, changed, failed('The payment failed.'));
    this.#outages = new Outages({
      system,
      faults: this.#faults.brokers,
      times,
      onChange: changed,
      onFailure: failed('That did not work.'),
    });
    this.#auditor = new Auditor({
      reconcile: () => system.reconcile(),
      isBusy: () => this.#isBusy,
      onChange: () => this.#notify(),
    });
    this.#outbox = new OutboxGauge(system.outboxBacklog, () => this.#notify());
    for (const name of eventNames) {
      const listener = (event: object): void => {
        if (name === 'payment-accepted' && 'isInOutbox' in event && event.isInOutbox) this.#outbox.add(1);
        if (name === 'payment-stored') this.#outbox.add(-1);
        changed();
      };
      events.on(name, listener);
      this.#stops.push(() => events.off(name, listener));
    }
    // Consumers fetch all the time, also when nothing happens.
    const onClusterEvent = ({ type }: ClusterEvent): void => (type === 'request-sent' ? undefined : changed());
    if (cluster !== null) this.#stops.push(cluster.onEvent(onClusterEvent));
    // The system was running before anybody listened.
    const producerId = system.producer.stats().producerId;
    this.#recorder.begin(producerId ? BigInt(producerId) : null, system.consumerStates());
    this.#changed();
  }

  snapshot(): Snapshot {
    const partitions = this.#observer.partitions();
    const { audit, consumers, timeline } = this.#recorder;
    const { sentAgain, readAgain } = consumers.of('ledger');
    return {
      brokers: brokerViews(this.#faults.brokers),
      partitions,
      consumers: consumers.views((partition) => partitions[partition]?.nextOffset ?? null),
      audit: {
        accepted: audit.accepted,
        inOutbox: this.#outbox.rows,
        stored: this.#records,
        caughtByBroker: audit.caughtByBroker,
        caughtByKey: sentAgain,
        readAgain,
        applied: audit.applied,
        charged: audit.charged,
        emailed: audit.emailed,
        ...this.#auditor.result,
      },
      entries: timeline.entries,
      controls: this.#controlViews(),
    };
  }

  /** Cheap, unlike a snapshot. */
  counts(): PathCounts {
    const { audit, consumers } = this.#recorder;
    const { done, sentAgain, readAgain, handledAgain } = consumers.of('ledger');
    return {
      accepted: audit.accepted,
      inOutbox: this.#outbox.rows,
      inKafka: this.#records,
      recognised: audit.caughtByBroker ?? 0,
      delivered: done + readAgain + handledAgain,
      skipped: sentAgain + readAgain,
      charged: audit.charged,
      emailed: audit.emailed,
      ...this.#auditor.harm,
      hasGuards: this.#system.hasGuards,
      isLedgerUp: this.#system.consumerStates().ledger !== 'crashed',
    };
  }

  /** Calls back whenever the snapshot may have changed. Returns how to stop. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /**
   * Does what a control stands for. Resolves when it has begun, not when all of it has happened.
   * @throws {ControlError} when it can't be pressed now, or is unknown.
   */
  async press(action: string): Promise<void> {
    const control = controls.find((each) => each.action === action);
    if (control === undefined) throw new ControlError('There is no such button.');
    const blocked = this.#blocked(control.action, control.needs);
    if (blocked !== null) throw new ControlError(blocked);
    await this.#do(control.action);
    this.#changed();
  }

  close(): void {
    this.#isClosed = true;
    this.#payments.stopStream();
    this.#outages.close();
    this.#auditor.close();
    this.#outbox.close();
    for (const stop of this.#stops) stop();
    this.#recorder.close();
    if (this.#trailingUpdate !== null) clearTimeout(this.#trailingUpdate);
  }

  async #do(action: ControlAction): Promise<void> {
    const payments = this.#payments;
    const { requestTimeoutMs } = this.#times;
    switch (action) {
      case 'pay-one':
        return payments.send(1);
      case 'guards':
        await this.#outages.switchGuards();
        if (this.#system.hasGuards) payments.forgetLast();
        return;
      case 'pay-hundred':
        return payments.send(100);
      case 'stream':
        return payments.toggleStream();
      case 'lose-reply':
        this.#faults.network?.loseNextReply();
        return this.#sendOne();
      case 'lose-request':
        void payments.sendApart(overtakenPayments + 1, () => this.#faults.network?.loseNextRequest());
        return;
      case 'delay':
        void this.#delay(lateMs(requestTimeoutMs));
        return;
      case 'kill-leader':
        this.#outages.killLeader();
        return this.#sendOne();
      case 'freeze-leader':
        return this.#outages.freezeLeader(this.#sendTwo());
      case 'outlast-timeout':
        return this.#outages.freezeAll(this.#sendTwo());
      case 'restart-producer':
        return this.#outages.restartProducer();
      case 'crash-producer':
        this.#faults.network?.loseNextRequest();
        this.#outages.crashProducer();
        return this.#sendOne();
      case 'resend':
        return payments.sendAgain();
      case 'crash-consumer':
        this.#outages.crashConsumer();
        return this.#sendOne();
    }
  }

  /** The first payment opens the connection on which the second one leaves. Resolves in between. */
  #sendTwo(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    void this.#payments.sendApart(2, resolve);
    return promise;
  }

  async #delay(byMs: number): Promise<void> {
    let stop = (): void => {};
    await this.#payments.sendApart(delayedPayments + 1, () => {
      stop = this.#faults.network?.delayReplies(delayedPayments, byMs) ?? stop;
      this.#announce('The next acknowledgements come late. Late is not lost, so the service waits.');
    });
    // Some may have shared a batch: what is left over must not hit somebody else.
    stop();
  }

  /** So that something happens at once. A stream does that by itself. */
  #sendOne(): void {
    if (!this.#payments.isStreaming) this.#payments.send(1);
  }

  #controlViews(): LiveControl[] {
    const { hasGuards } = this.#system;
    return controls.map(({ action, label, needs, expect }) => ({
      action,
      label: action === 'stream' && this.#payments.isStreaming ? 'Stop paying' : label,
      expect: expect(this.#times, hasGuards),
      blocked: this.#blocked(action, needs),
      ...(action === 'guards' && { isOn: hasGuards }),
    }));
  }

  #blocked(action: ControlAction, needs: Need | null): string | null {
    if ((needs === 'network' || needs === 'brokers') && this.#faults[needs] === null) return withoutNeed[needs];
    if (needs === 'consumers' && this.#system.consumerStates().ledger === 'stopped') return withoutNeed.consumers;
    const { ofBrokers, ofConsumer, ofProducer, ofGuards } = this.#outages;
    // A switch during an outage would leave records that were handled without guards to be read again with them.
    if (action === 'guards') return ofGuards ?? ofBrokers ?? ofConsumer ?? ofProducer;
    if (needs === 'brokers') return ofGuards ?? ofBrokers;
    if (action === 'crash-consumer') return ofGuards ?? ofConsumer;
    if (action === 'restart-producer' || action === 'crash-producer') return ofGuards ?? ofProducer;
    return action === 'resend' ? ofGuards : null;
  }

  get #isBusy(): boolean {
    const { isStreaming, waiting } = this.#payments;
    const isElsewhere = this.#system.consumerStates().ledger === 'stopped';
    const isBehind = !isElsewhere && this.#recorder.consumers.of('ledger').done < this.#records;
    return isStreaming || waiting > 0 || isBehind;
  }

  /** From outside, records that were stored without a response are known only when they are read. */
  get #records(): number {
    return Math.max(this.#observer.records, this.#recorder.consumers.of('ledger').done);
  }

  #changed(): void {
    this.#auditor.changed();
    this.#outbox.changed();
    this.#notify();
  }

  #notify(): void {
    if (this.#isClosed) return;
    for (const listener of this.#listeners) listener();
    this.#trailingUpdate ??= setTimeout(() => {
      this.#trailingUpdate = null;
      for (const listener of this.#listeners) listener();
    }, trailingUpdateMs);
  }
}
