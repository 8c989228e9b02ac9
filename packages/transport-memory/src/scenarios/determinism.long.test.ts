import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { expect, it } from 'vitest';
import { createMemoryCluster } from '../cluster.ts';
import { produceOne } from '../testkit/batches.testkit.ts';

/** Three clients and everything that can go wrong, for a while; returns all that could be seen of it. */
async function runChaos(seed: number): Promise<string[]> {
  const runtime = createSimulatedRuntime({ seed });
  const cluster = createMemoryCluster({
    runtime,
    brokers: 3,
    topics: { payments: { partitions: 2, replicationFactor: 3, minInsyncReplicas: 2, segmentBytes: 500 } },
    latencyMs: { minMs: 0, maxMs: 20 },
    replicationDelayMs: { minMs: 0, maxMs: 30 },
    metadataDelayMs: { minMs: 0, maxMs: 50 },
    producerIdBlockSize: 2,
    producerIdBlockDelayMs: { minMs: 0, maxMs: 100 },
    electionDelayMs: 40,
    sessionTimeoutMs: 200,
    producerIdExpirationMs: 3_000,
    producerIdExpirationCheckMs: 500,
  });
  const seen: string[] = [];
  const show = (value: unknown) => JSON.stringify(value, (_, each) => (typeof each === 'bigint' ? `${each}n` : each));
  cluster.onEvent((event) => void seen.push(show(event)));
  cluster.faults.rates({
    loseRequest: 0.05,
    loseReply: 0.05,
    delayRequest: 0.05,
    delayReply: 0.05,
    duplicate: 0.05,
    resetBefore: 0.02,
    resetAfter: 0.02,
  });
  const transports = [0, 1, 2].map(() => cluster.transport({ requestTimeoutMs: 300, connectTimeoutMs: 300 }));
  const next = [0, 0, 0];
  for (let step = 0; step < 400; step++) {
    const client = Math.floor(runtime.random() * 3);
    const transport = transports[client]!;
    const partition = Math.floor(runtime.random() * 2);
    const broker = Math.max(1, cluster.partition('payments', partition).leader);
    const sent = produceOne(transport, {
      producerId: client,
      baseSequence: next[client]!,
      partition,
      broker,
      timeoutMs: 300,
    });
    next[client]! += runtime.random() < 0.8 ? 1 : 0;
    sent.then(
      (result) => void seen.push(show(result)),
      (error: Error) => void seen.push(error.message),
    );
    if (step % 40 === 7)
      transport.metadata(['payments']).then(
        (metadata) => void seen.push(show(metadata)),
        () => {},
      );
    if (step % 40 === 9)
      transport.initProducerId().then(
        (identity) => void seen.push(show(identity)),
        () => {},
      );
    const victim = cluster.broker(1 + Math.floor(runtime.random() * 3));
    const draw = runtime.random();
    if (draw < 0.02) victim.kill();
    else if (draw < 0.04) victim.pause();
    else if (draw < 0.05) cluster.partition('payments', partition).damageSnapshots();
    else if (draw < 0.06) cluster.restartController();
    else if (draw < 0.12) {
      if (victim.state === 'paused') victim.resume();
      else victim.restart();
    }
    await runtime.advance(runtime.random() * 50);
  }
  cluster.faults.clear();
  for (const brokerId of [1, 2, 3]) {
    const broker = cluster.broker(brokerId);
    if (broker.state === 'paused') broker.resume();
    else if (broker.state === 'killed') broker.restart();
  }
  await runtime.run();
  for (const partition of [0, 1]) {
    const handle = cluster.partition('payments', partition);
    expect(handle.isr).toEqual(handle.replicas);
    for (const broker of [1, 2, 3]) expect(handle.batches(broker)).toEqual(handle.batches());
    seen.push(show(cluster.dump('payments', partition)), show(handle.producerState()));
  }
  return seen;
}

it('M7: the same seed gives the same run, to the last event', async () => {
  for (const seed of [1, 2, 3]) expect(await runChaos(seed)).toEqual(await runChaos(seed));
});

it('M7: another seed gives another run', async () => {
  expect(await runChaos(1)).not.toEqual(await runChaos(2));
});

// Ten seeds a test: the time limit of one would be too short for all of them on a busy machine.
it.each([10, 20, 30, 40, 50])(
  'M6: after any random faults all replicas are in sync again and hold the same: seeds from %i',
  async (first) => {
    for (let seed = first; seed < first + 10; seed++) await runChaos(seed);
  },
);

it('M7: with a seed of its own the cluster’s randomness is repeatable on any runtime', () => {
  const draw = (seed: number) => {
    const cluster = createMemoryCluster({ seed, topics: { payments: {} } });
    return cluster.transport().metadata(['payments']);
  };
  return Promise.all([draw(5), draw(5), draw(6)]).then(([one, same, other]) => {
    expect(one).toEqual(same);
    expect(one).not.toEqual(other);
  });
});
