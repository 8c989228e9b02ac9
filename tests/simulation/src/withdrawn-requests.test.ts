import { createProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { attachPermit, type SendPermit } from '@sendonce/producer-core/transport';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, test } from 'vitest';
import { kafkaTransport } from './testkit/kafka-transport.testkit.ts';

describe.each(['in memory', 'on the wire'])('a request that the transport has already written, %s', (kind) => {
  async function setUp() {
    const runtime = createSimulatedRuntime({ seed: 1 });
    const cluster = createMemoryCluster({ runtime, brokers: 1, topics: { users: { partitions: 1 } } });
    const transport = kind === 'in memory' ? cluster.transport() : kafkaTransport(cluster, runtime);
    const producer = await runtime.runUntilSettled(createProducer({ transport, runtime, logger() {} }));
    await runtime.runUntilSettled(producer.send({ topic: 'users', value: 'first' }));
    function send(value: string) {
      const sent = { verdict: 'send' as ReturnType<SendPermit['verdict']>, outcome: 'pending' };
      const { signal } = new AbortController();
      attachPermit(signal, { verdict: () => sent.verdict });
      producer.send({ topic: 'users', value }, { signal }).then(
        () => Object.assign(sent, { outcome: 'stored' }),
        ({ code }) => Object.assign(sent, { outcome: code }),
      );
      return sent;
    }
    /** Sends a record whose request takes two seconds to arrive, and ends its permit meanwhile. */
    async function withdrawOnItsWay(value: string) {
      cluster.faults.delay({ api: 'produce' }, { requestMs: 2_000 });
      const sent = send(value);
      await runtime.advance(500);
      sent.verdict = 'withdraw';
      await runtime.advance(2_500);
      return sent.outcome;
    }
    const log = () => cluster.records('users').map(({ value }) => String(value));
    return { runtime, cluster, producer, send, withdrawOnItsWay, log };
  }

  test('C21: has its connection reset when it is withdrawn, and the partition goes on', async () => {
    const { runtime, producer, withdrawOnItsWay, log } = await setUp();
    expect(await withdrawOnItsWay('old copy')).toBe('WITHDRAWN');
    await runtime.runUntilSettled(producer.send({ topic: 'users', value: 'direct' }));
    // This broker had already received the request. The next record must not be taken for its retry.
    expect(log()).toEqual(['first', 'old copy', 'direct']);
    expect(producer.stats()).toMatchObject({ attemptsLost: 1, epochBumps: 1 });
  });

  test('is left to finish if its broker has not responded in time since the last reset', async () => {
    const { runtime, send, withdrawOnItsWay } = await setUp();
    const outcomes = [await withdrawOnItsWay('a'), await withdrawOnItsWay('b'), await withdrawOnItsWay('c')];
    send('in time');
    await runtime.advance(500);
    expect([...outcomes, await withdrawOnItsWay('d')]).toEqual(['WITHDRAWN', 'stored', 'stored', 'WITHDRAWN']);
  });

  test('gets a slow broker’s response although its copies must wait', async () => {
    const { runtime, cluster, send, log } = await setUp();
    cluster.faults.delay({ api: 'produce', times: Number.POSITIVE_INFINITY }, { replyMs: 25_000 });
    const sent = send('slow');
    // By now, the first attempt has been dropped for its silence, and the retry is written.
    await runtime.advance(6_000);
    sent.verdict = 'wait';
    await runtime.advance(25_000);
    expect([sent.outcome, log()]).toEqual(['stored', ['first', 'slow']]);
  });
});
