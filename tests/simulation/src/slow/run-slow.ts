import { createProducer, type ProducerHooks } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import type { Runtime } from '@sendonce/producer-core/transport';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import { Coverage } from '../coverage.ts';
import type { Violation } from '../evidence.ts';
import { Rng } from '../rng.ts';
import type { SeedResult } from '../run-seed.ts';
import { SimulatedProcess } from '../simulated-process.ts';
import { Trace } from '../trace.ts';
import { SlowNetwork } from '../wire/slow-network.ts';
import { type Phase, type SlowPlan, slowPlanOf } from './slow-plan.ts';

// Nothing fails in this mode, and every response arrives within the request timeout. The producer and the Kafka transport
// run with their default timeouts, and so with the check for silent connections.

const topic = 'payments';
const partitions = 3;
const trickleEveryMs = 2_000;
const stepsMax = 500_000;

interface SlowWorld {
  readonly plan: SlowPlan;
  readonly rng: Rng;
  readonly cluster: MemoryCluster;
  readonly network: SlowNetwork;
  readonly process: SimulatedProcess;
  readonly coverage: Coverage;
  readonly trace: Trace;
  /** The values of each partition, in the order in which they were sent. */
  readonly sent: readonly string[][];
  readonly report: (property: string, message: string) => void;
}

export async function runSlowSeed({
  seed,
  traced = false,
}: {
  readonly seed: number;
  readonly traced?: boolean;
}): Promise<Omit<SeedResult, 'plan'>> {
  const runtime = createSimulatedRuntime({ seed });
  const rng = new Rng(runtime.fork('plan').random);
  const plan = slowPlanOf(seed, rng);
  const { brokers } = plan;
  const topics = { [topic]: { partitions, replicationFactor: brokers } };
  const cluster = createMemoryCluster({ brokers, topics, runtime: runtime.fork('cluster') });
  const violations: Violation[] = [];
  const world: SlowWorld = {
    plan,
    rng,
    cluster,
    network: new SlowNetwork(cluster, brokers, runtime.fork('network')),
    process: new SimulatedProcess(runtime.fork('process')),
    coverage: new Coverage(),
    trace: new Trace(traced, () => runtime.monotonicMs()),
    sent: Array.from({ length: partitions }, () => []),
    report: (property, message) => {
      if (!violations.some((known) => known.property === property)) violations.push({ property, message });
    },
  };
  try {
    await runtime.runUntilSettled(runApplication(world), { maxSteps: stepsMax });
    checkLog(world);
  } catch (error) {
    world.report('the run comes to its end', String(error));
  }
  const { coverage, trace, sent } = world;
  coverage.add('runs');
  coverage.add(`slow: ${plan.kind}`);
  return { seed, violations, coverage, trace: trace.lines, steps: runtime.steps, records: sent.flat().length };
}

const sleep = (runtime: Runtime, ms: number): Promise<void> => new Promise((resolve) => runtime.schedule(ms, resolve));

async function runApplication(world: SlowWorld): Promise<void> {
  const { plan, rng, network, process, sent, report } = world;
  const { runtime } = process;
  begin(world, plan.phases[0]!);
  const producer = await createProducer({
    transport: network.transport(process),
    runtime,
    deliveryTimeoutMs: plan.deliveryTimeoutMs,
    // The first record waits for metadata, perhaps through a pause.
    maxBlockMs: plan.deliveryTimeoutMs,
    hooks: checkingHooks(world),
    logger: () => {},
  });
  const sends: Promise<unknown>[] = [];
  const send = (bytes: number): void => {
    const partition = rng.int(0, partitions - 1);
    const id = String(sends.length);
    sent[partition]!.push(id);
    const sending = producer.send({ topic, partition, value: id.padEnd(bytes) });
    sends.push(sending.catch((error: Error) => report('every record is delivered', error.message)));
  };
  for (const phase of plan.phases) {
    begin(world, phase);
    for (let count = 0; count < phase.burstRecords; count++) send(10_000);
    for (let elapsedMs = 0; elapsedMs < phase.durationMs; elapsedMs += trickleEveryMs) {
      await sleep(runtime, trickleEveryMs);
      send(100);
      const { canSend, reason } = producer.health();
      if (!canSend && plan.kind === 'quota') report('a quota leaves the producer ready', reason!);
    }
  }
  await Promise.all(sends);
  await producer.close();
}

function begin({ network, process, rng, trace }: SlowWorld, { slowness, pauseMs }: Phase): void {
  trace.note('network', () => JSON.stringify({ slowness, pauseMs }));
  for (const [index, each] of slowness.entries()) network.set(each, index + 1);
  // The pause falls into the round trips that follow.
  if (pauseMs > 0) process.runtime.schedule(rng.int(0, 100), () => process.freeze(pauseMs));
}

function checkingHooks({ plan: { kind }, coverage, trace, report }: SlowWorld): ProducerHooks {
  /** When each broker's false alarms since its last response were raised. One alarm ends all attempts in flight. */
  const alarmsAtMs = new Map<number, Set<number>>();
  return {
    onAttemptEnded: ({ brokerId, startedAtMs }, { errorName, error, endedAtMs }) => {
      trace.note(`broker ${brokerId}`, () => `attempt of ${startedAtMs} ms: ${error?.message ?? 'stored'}`);
      if (error === null) {
        alarmsAtMs.delete(brokerId);
        return;
      }
      coverage.add('slow: a false alarm');
      if (errorName !== 'REQUEST_TIMEOUT') report('nothing is reported as a crash', error.message);
      const alarms = (alarmsAtMs.get(brokerId) ?? new Set<number>()).add(endedAtMs);
      alarmsAtMs.set(brokerId, alarms);
      if (alarms.size > 1) report('a slow response costs at most one retry', error.message);
      if (kind === 'narrow link' || kind === 'quota' || kind === 'pauses')
        report(`${kind}: nothing is retried`, error.message);
    },
    onEvent: (event) => {
      coverage.add(`event: ${event.type}`);
      if (event.type === 'metadata-failed' && Reflect.get(event.error, 'code') !== 'REQUEST_TIMEOUT')
        report('nothing is reported as a crash', event.error.message);
      if (event.type === 'outage-began' && (kind === 'quota' || kind === 'pauses'))
        report(`${kind}: no outage is reported`, event.reason);
    },
  };
}

function checkLog({ cluster, sent, report }: SlowWorld): void {
  const records = cluster.records(topic);
  for (const [partition, values] of sent.entries()) {
    const stored = records.filter((each) => each.partition === partition).map(({ value }) => String(value).trimEnd());
    if (stored.join() === values.join()) continue;
    report(
      'every record is stored once and in order',
      `partition ${partition} has ${stored.length} of ${values.length}`,
    );
  }
}
