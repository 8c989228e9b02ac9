import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Coverage } from '../coverage.ts';
import type { Violation } from '../evidence.ts';
import { type ProfileName, planWire } from '../plan.ts';
import { Trace } from '../trace.ts';
import { SimulatedNetwork } from '../wire/simulated-network.ts';
import { Application } from './application.ts';
import { committedView } from './committed-view.ts';
import { checkTransactions } from './transaction-checker.ts';
import { TransactionFaults } from './transaction-faults.ts';
import { heldBackMaxMs, transactionPlanOf } from './transaction-plan.ts';
import type { TransactionWorld } from './transaction-world.ts';

export interface RunTransactionSeedOptions {
  readonly seed: number;
  /** Default: drawn from the seed. */
  readonly profile?: ProfileName | undefined;
  /** Keep the trace of the run. */
  readonly traced?: boolean;
}

export interface TransactionSeedResult {
  readonly seed: number;
  readonly violations: readonly Violation[];
  readonly coverage: Coverage;
  readonly trace: readonly string[];
  readonly steps: number;
  readonly records: number;
}

/** Then the faults end early: without a limit a tenth of the seeds took half of the time. */
const transactionsMax = 40;
/** More than any run needs: reaching it means a livelock. */
const stepsMax = 600_000;
/** How often a coordinator looks for transactions that are too old, and a little more. */
const timeoutCheckMs = 11_000;

/** Runs one seed from its plan to the checker's result. Every fourth one has the transport that ships, over connections in the process. */
export async function runTransactionSeed({
  seed,
  profile,
  traced = false,
}: RunTransactionSeedOptions): Promise<TransactionSeedResult> {
  const plan = transactionPlanOf(seed, profile);
  const runtime = createSimulatedRuntime({ seed });
  const replicationFactor = plan.brokers;
  const cluster = createMemoryCluster({
    runtime: runtime.fork('cluster'),
    brokers: plan.brokers,
    profile: plan.profile,
    transactionVersion: plan.transactionVersion,
    firstProducerEpoch: plan.firstProducerEpoch,
    latencyMs: { minMs: 0, maxMs: plan.latencyMaxMs },
    topics: { out: { partitions: plan.partitions, replicationFactor }, in: { replicationFactor } },
  });
  // The seeds that find the planted bugs need their schedules. Seeds on the wire cover silent connections.
  cluster.dropsSilentConnections = false;
  const violations: Violation[] = [];
  const coverage = new Coverage();
  const isOnWire = seed % 4 === 1;
  const world: TransactionWorld = {
    plan,
    runtime,
    cluster,
    network: isOnWire
      ? new SimulatedNetwork(cluster, plan.brokers, runtime.fork('network'), planWire(seed), coverage)
      : null,
    entries: [],
    coverage,
    trace: new Trace(traced, () => runtime.monotonicMs()),
    isOver: false,
    report: (violation) => violations.push(violation),
  };
  if (traced) cluster.onEvent(({ type, ...event }) => world.trace.note('cluster', () => `${type} ${show(event)}`));
  const unhandled = (reason: unknown): void =>
    world.report({ property: 'no rejection is left unhandled', message: describeError(reason) });
  process.on('unhandledRejection', unhandled);
  try {
    await runPlan(world);
  } catch (error) {
    world.report({ property: 'the run comes to its end', message: describeError(error) });
  } finally {
    await new Promise((resolve) => setImmediate(resolve));
    process.off('unhandledRejection', unhandled);
  }
  for (const { property, message } of violations) world.trace.note('VIOLATION', () => `${property}: ${message}`);
  world.coverage.add('runs');
  const records = world.entries.reduce((sum, entry) => sum + entry.records.length, 0);
  return { seed, violations, coverage: world.coverage, trace: world.trace.lines, steps: runtime.steps, records };
}

async function runPlan(world: TransactionWorld): Promise<void> {
  const { cluster, entries, plan, runtime, trace } = world;
  const faults = new TransactionFaults(world);
  const applications = Array.from({ length: plan.applications }, (_, index) => new Application(world, index));
  const running = applications.map((application) => application.run());
  faults.start();
  const until = (): boolean => entries.length >= transactionsMax;
  await runtime.run({ untilMs: plan.durationMs, until, maxSteps: stepsMax });
  world.isOver = true;
  world.network?.stopFaults();
  faults.mend();
  trace.note('heal', () => 'no more faults from here on');
  // A fault that was already triggered may still take a broker down.
  await runtime.run({ untilMs: runtime.monotonicMs() + 6_000, maxSteps: stepsMax });
  faults.mend();
  const finished = Promise.all([...running, ...applications.map((application) => application.finish())]);
  await runtime.runUntilSettled(finished, { maxSteps: stepsMax });
  // Transactions that are left open time out, and requests that outlived their connections arrive.
  const restMs = plan.producer.transactionTimeoutMs + timeoutCheckMs + heldBackMaxMs;
  await runtime.run({ untilMs: runtime.monotonicMs() + restMs, maxSteps: stepsMax });
  const views = Array.from({ length: plan.partitions }, (_, partition) =>
    committedView(cluster.partition('out', partition).batches()),
  );
  const positions = new Map(
    applications.map((_, index) => [`app-${index}`, cluster.committedOffset(`app-${index}`, 'in', 0) ?? 0]),
  );
  for (const violation of checkTransactions({ entries, views, positions })) world.report(violation);
}

function show(event: object): string {
  return Object.entries(event)
    .map(([name, value]) => `${name} ${typeof value === 'object' ? JSON.stringify(value, plain) : value}`)
    .join(', ');
}

const plain = (_: string, value: unknown): unknown => (typeof value === 'bigint' ? String(value) : value);

function describeError(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
