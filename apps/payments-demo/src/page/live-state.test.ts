import { OutsideTrace } from '@sendonce/explainer/live';
import { expect, it } from 'vitest';
import { brokerViews } from '../lab/cluster-observer.ts';
import { KafkaObserver } from '../lab/kafka-observer.ts';
import { createSystemEvents } from '../system/events.ts';
import { liveState } from './live-state.ts';

it('a Kafka that somebody else runs is one thing on the stage, and has something to show before the first payment', () => {
  const events = createSystemEvents();
  const observer = new KafkaObserver({ events, partitions: 1 });
  const live = new OutsideTrace();
  const opened = () => {
    const audit = {
      accepted: 0,
      inOutbox: 0,
      stored: 0,
      caughtByBroker: null,
      caughtByKey: 0,
      readAgain: 0,
      applied: 0,
      charged: 0,
      emailed: 0,
    } as const;
    const snapshot = {
      brokers: brokerViews(null),
      partitions: observer.partitions(),
      consumers: [],
      audit: { ...audit, status: 'balanced', summary: '' } as const,
      entries: [],
      controls: [],
    };
    const { trace, details } = liveState(snapshot, live.trace());
    return trace.cluster.at(-1)!.now.brokers.map(({ brokerId }) => details[`broker ${brokerId}`]);
  };
  expect(opened()).toMatchObject([{ title: 'Your Kafka', text: expect.stringContaining('no payment yet') }]);

  const batch = { topic: 'payments', producerId: 7n, epoch: 0, baseSequence: 0, recordCount: 1, partition: 0 };
  events.emit('attempt-started', { ...batch, brokerId: 1_001, attempt: 1 });
  events.emit('batch-settled', { ...batch, deliveryStatus: 'stored', attempts: 1, baseOffset: 4n });
  expect(opened()).toMatchObject([
    {
      text: expect.stringContaining('Broker 1001 leads'),
      rows: [['offset 4', 'sequence 0', 'of producer 7, epoch 0']],
    },
  ]);
});
