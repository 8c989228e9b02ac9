/**
 * The `handovers` mode. No process or broker fails here. It varies the application instead: slow handlers, a busy record key, eager
 * members, the delivery options, and seeks and pauses in the middle of rebalances. It has its own ledger, because that of the other
 * modes assumes that no consumer seeks. A run has three phases:
 *
 * 1. `deploying`: members start and close, while each partition has a backlog.
 * 2. `quiet`: the members stay and the backlog goes on. The group must stop rebalancing.
 * 3. `catching up`: handlers become fast, and the same members must finish and commit everything. A restart would hide a stalled partition.
 *
 * The oldest member then gets all partitions, including those that it once gave up. At last a new member takes over, to show that
 * the commits and stored offsets neither repeat nor lose anything.
 *
 * Throughout, a record key must run in one handler at a time. The mode excuses three documented limits: `concurrency` redelivers finished
 * events, an unusually slow handler can outlast a drain, and an event whose transaction has begun still runs after a pause or seek.
 */
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Coverage } from '../../coverage.ts';
import type { Violation } from '../../evidence.ts';
import { Trace } from '../../trace.ts';
import { SimulatedDatabase } from '../database.ts';
import { type ConsumingResult, type ConsumingRun, runToEnd } from '../run.ts';
import { groupId, pauseFor } from '../world.ts';
import { HandoverLedger } from './ledger.ts';
import { HandoverMember } from './member.ts';
import { planHandovers } from './plan.ts';
import { keepBacklog } from './workload.ts';
import { type HandoverWorld, rngOf, topic } from './world.ts';

const membersMax = 4;
/** Half of this backlog is more than a busy key can finish in the longest drain. */
const backlogRecords = 40;
/** A change of members can need a rebalance that changes the assignor, one that revokes and one that assigns, after one in progress. */
const settlingRoundsMax = 4;
const catchUpMaxMs = 300_000;

export async function runHandoverSeed(
  seed: number,
  { isTraced = false, isOnWire = false, variant = 0 }: ConsumingRun,
): Promise<ConsumingResult> {
  if (isOnWire) throw new Error('The handovers mode runs only on the memory transport. Leave out --wire.');
  const plan = planHandovers(seed);
  const runtime = createSimulatedRuntime({ seed });
  const nowMs = (): number => runtime.monotonicMs();
  const trace = new Trace(isTraced, nowMs);
  const coverage = new Coverage();
  const violations: Violation[] = [];
  const report = (property: string, message: string): void => {
    trace.note('VIOLATION', () => `${property}: ${message}`);
    if (!violations.some((each) => each.property === property)) violations.push({ property, message });
  };
  const world: HandoverWorld = {
    plan,
    runtime,
    cluster: createMemoryCluster({
      runtime: runtime.fork(`cluster ${variant}`),
      topics: { [topic]: { partitions: plan.partitions } },
      latencyMs: { minMs: 0, maxMs: 5 },
    }),
    database: new SimulatedDatabase(runtime.fork('database')),
    ledgers: Array.from({ length: plan.partitions }, (_, index) => new HandoverLedger(index, plan, nowMs, report)),
    coverage,
    trace,
    report,
    phase: 'deploying',
    rebalancedAtMs: 0,
    quietGenerations: new Set(),
  };
  trace.note('plan', () => JSON.stringify(plan));
  await runToEnd(runtime, () => live(world), report);
  coverage.add(`runs: ${plan.delivery}${plan.storesOffsets ? ', stored offsets' : ''}`);
  if (plan.busyKeyShare > 0) coverage.add('runs: a busy key');
  if (plan.handlerMinMs > 2 * plan.heartbeatIntervalMs) coverage.add('runs: handlers outlast two heartbeats');
  return { seed, violations, coverage, trace: trace.lines, steps: runtime.steps };
}

async function live(world: HandoverWorld): Promise<void> {
  const sending = keepBacklog(world, backlogRecords);
  const members = await deploy(world);
  world.phase = 'quiet';
  await settle(world);
  world.phase = 'catching up';
  await sending;
  await catchUp(world);
  await Promise.all(members.slice(1).map((member) => member.close()));
  await finishAlone(world, members[0]!);
  await finishAlone(world, await new HandoverMember(world, 'last').start());
  if (world.plan.storesOffsets) for (const ledger of world.ledgers) ledger.checkEffects(world.database.effects);
}

/** Starts and closes members, some of them during the rebalance of the change before. Returns those that remain. */
async function deploy(world: HandoverWorld): Promise<HandoverMember[]> {
  const { changes, drainTimeoutMs, isScalingUp } = world.plan;
  const rng = rngOf(world, 'deploys');
  const members: HandoverMember[] = [];
  const closing: Promise<void>[] = [];
  for (let change = 0; change < changes || members.length === 0; change++) {
    await pauseFor(world, change === 0 || rng.chance(0.3) ? rng.scale(100, 3_000) : rng.int(1_000, 2 * drainTimeoutMs));
    if (!isScalingUp && rng.chance(members.length / membersMax))
      closing.push(members.splice(rng.int(0, members.length - 1), 1)[0]!.close());
    else members.push(await new HandoverMember(world, `member-${change}`).start());
  }
  await Promise.all(closing);
  return members;
}

/** Waits until the group has shown no sign of a rebalance for longer than one can take. */
async function settle(world: HandoverWorld): Promise<void> {
  const { plan, runtime, report } = world;
  const roundMs = plan.drainTimeoutMs + 5 * plan.heartbeatIntervalMs;
  const sinceMs = runtime.monotonicMs();
  while (runtime.monotonicMs() - Math.max(sinceMs, world.rebalancedAtMs) < roundMs) {
    const afterMs = Math.round(world.rebalancedAtMs - sinceMs);
    if (afterMs > settlingRoundsMax * roundMs || world.quietGenerations.size > settlingRoundsMax)
      return report('a quiet group stops rebalancing', `it rebalances ${afterMs} ms after the last change of members`);
    await pauseFor(world, plan.heartbeatIntervalMs);
  }
}

async function finishAlone(world: HandoverWorld, member: HandoverMember): Promise<void> {
  await keepBacklog(world, 3);
  await catchUp(world);
  await member.close();
}

async function catchUp(world: HandoverWorld): Promise<void> {
  const { cluster, ledgers, runtime, report } = world;
  const committed = ({ partition }: HandoverLedger) => cluster.committedOffset(groupId, topic, partition);
  const isBehind = (ledger: HandoverLedger): boolean => ledger.due.length > 0 || committed(ledger) !== ledger.endOffset;
  const deadlineMs = runtime.monotonicMs() + catchUpMaxMs;
  while (ledgers.some(isBehind) && runtime.monotonicMs() < deadlineMs) await pauseFor(world, 500);
  for (const ledger of ledgers.filter(isBehind))
    report(
      'the group catches up',
      `partition ${ledger.partition} has ${ledger.due.length} events left, and is committed to ${committed(ledger)} of ${ledger.endOffset}`,
    );
}
