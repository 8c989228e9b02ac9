import { Rng } from '../rng.ts';
import type { SlowNetwork } from '../wire/slow-network.ts';
import type { PartitionLedger } from './partition-ledger.ts';
import type { SlownessPlan } from './plan.ts';
import { type ConsumingWorld, groupId, pauseFor } from './world.ts';

const pollMs = 1_000;

/** Changes the network's speed and pauses members until the plan's time is over. The network is quick again afterwards. */
export async function runSlowness(world: ConsumingWorld, network: SlowNetwork, slowness: SlownessPlan): Promise<void> {
  const { plan, runtime, coverage, trace, members } = world;
  const { latencyMaxMs, pauseMaxMs, isSerial } = slowness;
  const stream = runtime.fork('slowness');
  const rng = new Rng(() => stream.random());
  while (runtime.monotonicMs() < plan.durationMs) {
    const latencyMs = rng.pick([0, rng.int(0, latencyMaxMs), latencyMaxMs, latencyMaxMs]);
    const bytesPerSecond = rng.chance(0.3) ? rng.scale(30_000, 300_000) : Number.POSITIVE_INFINITY;
    const brokerId = rng.chance(0.5) ? rng.int(1, plan.brokers) : undefined;
    network.set({ latencyMs, bytesPerSecond, isSerial }, brokerId);
    trace.note('slowness', () => `broker ${brokerId ?? 'all'}: ${latencyMs} ms, ${bytesPerSecond} bytes/s`);
    if (latencyMs >= 20_000) coverage.add('slowness: responses took 20 s or more');
    if (Number.isFinite(bytesPerSecond)) coverage.add('slowness: a link was narrow');
    await pauseFor(world, Math.min(rng.scale(3_000, 200_000), plan.durationMs - runtime.monotonicMs()));
    // Two pauses in a row could together outlast the session.
    const rested = [...members].filter(
      ({ awakeSinceMs }) => runtime.monotonicMs() - awakeSinceMs > plan.sessionTimeoutMs,
    );
    if (pauseMaxMs === 0 || rested.length === 0 || !rng.chance(0.5)) continue;
    rng.pick(rested).freeze(rng.int(1, pauseMaxMs));
    coverage.add('slowness: a process paused');
  }
  network.set({});
}

/**
 * Checks that the group keeps committing while it is slow. A partition's committed offset may stand still for a few round trips while its
 * owner is handling it, and for those of a rebalance otherwise. Each member that could not leave may prolong that rebalance by a session.
 */
export function watchCommitProgress(
  world: ConsumingWorld,
  { latencyMaxMs, pauseMaxMs, consumerByteRate }: SlownessPlan,
): { end(): void } {
  const { plan, runtime, cluster, ledger, members, leaveFailedAtMs } = world;
  // Members share the quota, and one may take all of it until it has caught up.
  const throttledMs = (1_000 * plan.messagesMax * plan.valueBytes) / (consumerByteRate ?? Number.POSITIVE_INFINITY);
  const slackMs = 30_000 + 2 * pauseMaxMs + throttledMs;
  const seen = new Map<PartitionLedger, { committed: number | null; movedAtMs: number; steadyAtMs: number }>();
  const poll = (): void => {
    const nowMs = runtime.monotonicMs();
    for (const each of ledger.partitionsOf(plan.topics)) {
      const committed = cluster.committedOffset(groupId, each.topic, each.partition);
      const isCaughtUp = (committed ?? 0) === cluster.partition(each.topic, each.partition).highWatermark;
      if (isCaughtUp || members.size === 0 || seen.get(each)?.committed !== committed)
        seen.set(each, { committed, movedAtMs: nowMs, steadyAtMs: nowMs });
      const state = seen.get(each)!;
      if (![...members].some((member) => member.started.has(each) && member.isAssigned(each))) state.steadyAtMs = nowMs;
      const sessions = leaveFailedAtMs.filter((atMs) => atMs + plan.sessionTimeoutMs > state.movedAtMs).length;
      if (
        nowMs - state.steadyAtMs > slackMs + 8 * latencyMaxMs ||
        nowMs - state.movedAtMs > slackMs + 30 * latencyMaxMs + sessions * plan.sessionTimeoutMs
      )
        ledger.report(
          'H2 a slow group keeps committing',
          `${each.name} is at ${committed} since ${state.movedAtMs} ms`,
        );
    }
    if (ledger.violations.length === 0) timer = runtime.schedule(pollMs, poll);
  };
  let timer = runtime.schedule(pollMs, poll);
  return { end: () => runtime.cancel(timer) };
}
