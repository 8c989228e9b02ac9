import type { ProducerHooks } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { type ClusterEvent, createMemoryCluster } from '@sendonce/transport-memory';
import { checkEvidence } from './checker.ts';
import { Coverage } from './coverage.ts';
import type { Violation } from './evidence.ts';
import { FaultInjector, fatalErrorCodes, replyDelayMaxMs } from './fault-injector.ts';
import { Leases } from './leases.ts';
import { Ledger, type Session } from './ledger.ts';
import { type Focus, type Mode, type Plan, planOf } from './plan.ts';
import { finishSessions } from './recovery.ts';
import { TopicIncarnations } from './topic-incarnations.ts';
import { Trace } from './trace.ts';
import { traceCluster } from './trace-cluster.ts';
import { SimulatedNetwork } from './wire/simulated-network.ts';
import { Workload } from './workload.ts';
import { pause, type World } from './world.ts';

export interface RunSeedOptions {
  readonly seed: number;
  readonly mode?: Mode;
  readonly focus?: Focus;
  /** Keep the trace of the run. */
  readonly traced?: boolean;
  readonly watch?: SeedWatch;
}

/** Observes a run through producers' hooks, and reports violations. Does not affect the run. */
export interface SeedWatch {
  /** A producer is about to be created. */
  hooksFor(session: Session): ProducerHooks;
  /** The run has come to its end. */
  violations(): readonly Violation[];
}

export interface SeedResult {
  readonly seed: number;
  readonly plan: Plan;
  readonly violations: readonly Violation[];
  readonly coverage: Coverage;
  readonly trace: readonly string[];
  readonly steps: number;
  readonly records: number;
}

/** More than any run needs: reaching it means a livelock. */
const stepsMax = 150_000;

/** Runs one seed from its plan to the checker's result. */
export async function runSeed({
  seed,
  mode = 'clean',
  focus = {},
  traced = false,
  watch,
}: RunSeedOptions): Promise<SeedResult> {
  const plan = planOf(seed, mode, focus);
  const world = createWorld(plan, traced, watch);
  const { coverage, runtime, trace } = world;
  const unhandled = (reason: unknown): void =>
    world.report({ property: 'no rejection is left unhandled', message: describeError(reason) });
  process.on('unhandledRejection', unhandled);
  let violations: readonly Violation[];
  try {
    violations = await runPlan(world);
  } catch (error) {
    violations = [...world.violations, { property: 'the run comes to its end', message: describeError(error) }];
  } finally {
    // One more turn, for what Node reports only then.
    await new Promise((resolve) => setImmediate(resolve));
    process.off('unhandledRejection', unhandled);
  }
  violations = [...violations, ...(watch?.violations() ?? [])];
  for (const { property, message } of violations) trace.note('VIOLATION', () => `${property}: ${message}`);
  coverage.add('runs');
  coverage.add(`runs: profile ${plan.cluster.profile}`);
  const records = world.ledger.entries.length;
  return { seed, plan, violations, coverage, trace: trace.lines, steps: runtime.steps, records };
}

type SeedWorld = World & { readonly violations: Violation[] };

const checkedEventTypes: ReadonlySet<ClusterEvent['type']> = new Set([
  'error-injected',
  'producer-forgotten',
  'unclean-election',
]);

function createWorld(plan: Plan, traced: boolean, watch: SeedWatch | undefined): SeedWorld {
  const runtime = createSimulatedRuntime({ seed: plan.seed });
  const coverage = new Coverage();
  const trace = new Trace(traced, () => runtime.monotonicMs());
  const { topics, ...cluster } = plan.cluster;
  const violations: Violation[] = [];
  const clusterEvents: ClusterEvent[] = [];
  const memoryCluster = createMemoryCluster({
    ...cluster,
    runtime: runtime.fork('cluster'),
    topics: Object.fromEntries(topics.map(({ name, ...topic }) => [name, topic])),
  });
  memoryCluster.onEvent((event) => {
    if (checkedEventTypes.has(event.type)) clusterEvents.push(event);
  });
  const { wire } = plan;
  const parts: Omit<SeedWorld, 'topics' | 'leases'> = {
    plan,
    runtime,
    cluster: memoryCluster,
    network: wire && new SimulatedNetwork(memoryCluster, cluster.brokers, runtime.fork('network'), wire, coverage),
    clusterEvents,
    ledger: new Ledger(
      () => runtime.monotonicMs(),
      ({ id, session, outcome }) => {
        const what =
          outcome!.kind === 'acknowledged'
            ? `acknowledged${outcome!.offset < 0 ? ', offset unknown' : ''}`
            : `${outcome!.deliveryStatus} (${outcome!.code})`;
        coverage.add(`outcome: ${what}`);
        trace.note(`session ${session}`, () =>
          outcome!.kind === 'acknowledged'
            ? `record ${id} acknowledged at ${outcome!.partition}:${outcome!.offset}`
            : `record ${id} failed, ${what}`,
        );
      },
    ),
    coverage,
    trace,
    hooksFor: (session) => watch?.hooksFor(session) ?? {},
    violations,
    report: (violation) => violations.push(violation),
  };
  const leases = plan.workloads.some(({ leaseGapMs }) => leaseGapMs !== undefined) ? new Leases(parts) : null;
  const world: SeedWorld = { ...parts, leases, topics: new TopicIncarnations(parts) };
  if (traced) traceCluster(world);
  return world;
}

async function runPlan(world: SeedWorld): Promise<readonly Violation[]> {
  const { plan, runtime, cluster, ledger, coverage } = world;
  const injector = new FaultInjector(world);
  injector.start();
  // A producer that is slow to come up would otherwise prolong the faults beyond any timeout.
  if (plan.isSurvivable) runtime.schedule(plan.durationMs, () => injector.stop());
  const workloads = plan.workloads.map((workload, index) => new Workload(world, workload, index));
  const working = Promise.all(workloads.map((workload) => workload.run(plan.durationMs)));
  await runtime.runUntilSettled(
    (async () => {
      await working;
      await heal(world, injector, workloads);
    })(),
    { maxSteps: stepsMax },
  );
  world.trace.note('heal', () => 'no more faults from here on');
  await runtime.runUntilSettled(finishSessions(world, workloads), { maxSteps: stepsMax });
  // Replicas that came back late catch up, and requests that outlived their connections arrive.
  await runtime.run({ untilMs: runtime.monotonicMs() + 5000 + plan.heldBackMaxMs, maxSteps: stepsMax });
  checkEvents(world);
  world.leases?.check();
  if (plan.isSurvivable) world.leases?.checkDirectSends();
  for (const [type, count] of Object.entries(cluster.eventCounts)) coverage.add(`cluster: ${type}`, count);
  return checkEvidence({
    // The wire is to change nothing of what is promised.
    mode: plan.mode === 'wire' ? 'clean' : plan.mode,
    entries: ledger.entries,
    sessions: ledger.sessions,
    ...world.topics.evidence(),
    topicIds: plan.cluster.topicIds,
    observed: world.violations,
  });
}

/** Ends the faults, and waits until those that were already triggered have taken their course. */
async function heal(world: World, injector: FaultInjector, workloads: readonly Workload[]): Promise<void> {
  injector.stop();
  world.network?.stopFaults();
  const frozenMs = Math.max(0, ...workloads.map(({ frozenUntilMs }) => frozenUntilMs)) - world.runtime.monotonicMs();
  const timeoutsMs = world.plan.workloads.map(({ producer }) => producer.requestTimeoutMs);
  // The Kafka transport's timeouts leave out the time that its process is frozen, so they run only after the freeze.
  const uncountedMs = world.network ? Math.max(0, frozenMs) : 0;
  await pause(world, Math.max(frozenMs, uncountedMs + Math.max(replyDelayMaxMs, ...timeoutsMs)));
  injector.mend();
}

/** What a producer says of itself must be true: nobody fenced it but a broker, and nothing is lost in a clean run. */
function checkEvents({ plan, clusterEvents, coverage, ledger, topics, report }: World): void {
  const fatal: readonly number[] = fatalErrorCodes;
  const wasFenced = clusterEvents.some((event) => event.type === 'error-injected' && fatal.includes(event.errorCode));
  if (coverage.counts.has('event: fatal') && !wasFenced) {
    report({ property: 'a producer stops only when it was fenced', message: 'the event "fatal" without a cause' });
  }
  for (const { id, recreations, suspected } of ledger.sessions) {
    for (const [topic, { length: times }] of recreations) {
      if (times < topics.incarnationsOf(topic)) continue;
      report({
        property: 'a topic is said to be recreated only when it was',
        message: `session ${id} said so of ${topic} ${times} times`,
      });
    }
    for (const topic of suspected) {
      // Without topic ids, the loss of an incarnation's records shows before its deletion does.
      const explained = plan.mode === 'unclean' || (!plan.cluster.topicIds && topics.incarnationsOf(topic) > 1);
      if (explained) continue;
      report({
        property: 'no loss is reported where nothing was lost',
        message: `session ${id} suspects one of ${topic}`,
      });
    }
  }
}

function describeError(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
