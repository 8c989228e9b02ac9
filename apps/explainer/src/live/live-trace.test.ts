import { createProducer, type Runtime } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, it } from 'vitest';
import { narrate } from '../film/narrate.ts';
import type { Trace } from '../story/trace.ts';
import { type LiveSource, LiveTrace, liveLatencyMs, OutsideTrace } from './index.ts';

const requestTimeoutMs = 500;

type Source = (cluster: MemoryCluster, runtime: Runtime) => LiveSource;

/** A running system that loses one reply. */
async function loseReply(source: Source, ...sentLater: readonly string[]): Promise<Trace> {
  const runtime = createSimulatedRuntime({ seed: 1, ties: 'fifo' });
  const cluster = createMemoryCluster({ runtime, brokers: 3, topics: { payments: {} }, latencyMs: liveLatencyMs });
  const live = source(cluster, runtime);
  const run = async (): Promise<Trace> => {
    const options = { transport: cluster.transport(), runtime, requestTimeoutMs, hooks: live.hooks };
    const producer = await createProducer(options);
    await producer.send({ topic: 'payments', value: 'first' });
    cluster.faults.loseReply({ topic: 'payments' });
    await producer.send({ topic: 'payments', value: 'second' });
    for (const value of sentLater) await producer.send({ topic: 'payments', value });
    live.paymentApplied(20.1);
    live.paymentApplied(0.2);
    live.close();
    return live.trace();
  };
  return runtime.runUntilSettled(run());
}

const fromInside: Source = (cluster, runtime) => new LiveTrace({ cluster, brokers: 3, requestTimeoutMs, runtime });

describe('a running system', () => {
  it('is shown as a story is: what was lost, sent again and recognised', async () => {
    const trace = await loseReply(fromInside);
    expect(narrate(trace, 0).map(({ say }) => say)).toEqual([
      'The acknowledgement is lost. Was the payment stored? The service can’t know.',
      'No acknowledgement. So the service sends the same payment again.',
      'The broker knows sequence number 1, and does not store it again: paid once.',
    ]);
    expect(trace.cluster.at(-1)?.now.brokers.map(({ log }) => log.length)).toEqual([2, 2, 2]);
    expect(trace.ledger.at(-1)?.now.taken).toBe(20.3);
  });

  it('whose ledger knows each payment is not said to take one twice when it is stored twice', async () => {
    const trace = await loseReply(fromInside, 'second');
    expect(trace.cluster.at(-1)?.now.brokers[0]?.log.at(-1)?.isRepeat).toBe(true);
    expect(narrate(trace, 0).at(-1)?.say).toBe(
      'The broker knows sequence number 1, and does not store it again: paid once.',
    );
  });

  it('that nobody can look into is described by what its client knows: not whether a repeat was recognised', async () => {
    const trace = await loseReply((_, runtime) => new OutsideTrace(null, runtime));
    expect(trace.flights.map(({ kind, attempt }) => [kind, attempt])).toEqual([
      ['request', 1],
      ['reply', 1],
      ['request', 1],
      ['request', 2],
      ['reply', 2],
    ]);
    expect(trace.cluster.at(-1)?.now.brokers.map(({ log }) => log.map(({ offset }) => offset))).toEqual([[0, 1]]);
    expect(narrate(trace, 0).map(({ say }) => say)).toEqual([
      'No acknowledgement. So the service sends the same payment again.',
      'Now it is acknowledged: stored, and paid once.',
    ]);
  });

  it('whose brokers somebody started shows the one that dies, and the new leader', async () => {
    const runtime = createSimulatedRuntime({ seed: 1, ties: 'fifo' });
    const cluster = createMemoryCluster({ runtime, brokers: 3, topics: { payments: {} }, latencyMs: liveLatencyMs });
    const state = (brokerId: number) => (cluster.broker(brokerId).state === 'running' ? 'running' : 'stopped');
    const live = new OutsideTrace({ brokerIds: [1, 2, 3], state }, runtime);
    const views = () => live.trace().cluster.at(-1)!.now;
    const leaders = [views().leader];
    const run = async (): Promise<void> => {
      const transport = cluster.transport();
      const producer = await createProducer({ transport, runtime, requestTimeoutMs, hooks: live.hooks });
      await producer.send({ topic: 'payments', value: 'first' });
      leaders.push(views().leader);
      cluster.faults.kill({ topic: 'payments' }, 'after');
      await producer.send({ topic: 'payments', value: 'second' });
      leaders.push(views().leader);
    };
    await runtime.runUntilSettled(run());
    expect(leaders).toEqual([-1, 1, 2]);
    expect(views().brokers.map(({ isUp, log }) => [isUp, log.length])).toEqual([
      [false, 1],
      [true, 2],
      [true, 2],
    ]);
    cluster.broker(1).restart();
    expect(views().brokers[0]).toMatchObject({ isUp: true, log: [{ offset: 0 }, { offset: 1 }] });
    const brokerEvents = live.trace().news.filter(({ type }) => type.startsWith('broker') || type === 'leader-elected');
    expect(brokerEvents.map(({ type }) => type)).toEqual(['broker-died', 'leader-elected', 'broker-back']);
  });
});
