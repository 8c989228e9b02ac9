import { Rng } from '../rng.ts';
import { type Deployment, Member } from './member.ts';
import { type ConsumingWorld, pauseFor } from './world.ts';

/** Runs one member after the other, as a supervisor does, until the plan's time is over. Returns the last one, unless it has ended. */
export async function runSlot(world: ConsumingWorld, slot: number): Promise<Member[]> {
  const { plan, runtime, coverage, trace } = world;
  const stream = runtime.fork(`seat ${slot}`);
  const rng = new Rng(() => stream.random());
  const subscription = (): readonly string[] =>
    plan.topics.length === 1 ? plan.topics : rng.pick([plan.topics, ...plan.topics.map((topic) => [topic])]);
  let deployment: Deployment = { topics: subscription(), instance: `seat-${slot}`, isStatic: slot < plan.staticSlots };
  for (let incarnation = 1; ; incarnation++) {
    await pauseFor(world, rng.gapMs(plan.slowness?.startGapMs ?? 500));
    const member = await startMember(world, `member ${slot}.${incarnation}`, {
      ...deployment,
      isSuccessor: incarnation > 1,
    });
    if (deployment.isStatic && incarnation > 1) coverage.add('operation: static member restarted');
    await pauseFor(world, Math.min(rng.gapMs(plan.lifetimeMs), plan.durationMs - runtime.monotonicMs()));
    if (runtime.monotonicMs() >= plan.durationMs) return [member];
    const action = plan.memberActions.length === 0 ? 'stay' : rng.pick(plan.memberActions);
    coverage.add(`action: ${action}`);
    trace.note('action', () => `${member.name}: ${action}`);
    if (action === 'close' || action === 'redeploy') await member.close();
    if (action === 'kill') member.kill();
    if (action === 'freeze') member.freeze(rng.scale(100, plan.sessionTimeoutMs * 3));
    if (action === 'stay' || action === 'freeze') {
      await pauseFor(world, plan.durationMs - runtime.monotonicMs());
      return [member];
    }
    if (runtime.monotonicMs() >= plan.durationMs) return [];
    if (action !== 'redeploy') continue;
    const topics = subscription();
    if (String(topics) !== String(deployment.topics))
      coverage.add(`operation: ${deployment.isStatic ? 'static' : 'dynamic'} member redeployed with other topics`);
    deployment = { ...deployment, topics };
  }
}

/** A member that finds no broker is started again. */
export async function startMember(world: ConsumingWorld, name: string, deployment: Deployment): Promise<Member> {
  for (let attempt = 1; ; attempt++) {
    const member = new Member(world, `${name}${'’'.repeat(attempt - 1)}`, deployment);
    try {
      await member.start();
      return member;
    } catch (error) {
      world.trace.note(member.name, () => `can't start: ${String(error)}`);
      if (world.plan.mode === 'slow') world.ledger.report('a member starts on a slow network', String(error));
      member.kill();
      await pauseFor(world, 1_000);
    }
  }
}

/** A JoinGroup that arrives after its process has ended fences the static successor. No client can prevent that; a supervisor restarts it. */
export async function restartFenced(world: ConsumingWorld, members: Member[]): Promise<void> {
  if (world.plan.faultGapsMs.delayRequest === undefined) return;
  for (const [index, member] of members.entries()) {
    if (!member.isFenced || !member.deployment.isSuccessor) continue;
    await member.close();
    members[index] = await startMember(world, `${member.name} again`, member.deployment);
  }
}
