import type { ConsumerHealth, PartitionHealth, StandstillCause } from '@sendonce/consumer';
import {
  type Api,
  consumerGroupDescribe,
  describeGroups,
  type Fields,
  type Given,
  type ValueOf,
} from '@sendonce/kafka-protocol';
import { lookUpCoordinator } from '@sendonce/producer-core/transport';
import type { PartitionLedger } from './partition-ledger.ts';
import type { RunningMember } from './running-member.ts';
import { type ConsumingWorld, groupId } from './world.ts';

const pollMs = 1_000;
const stillMaxMs = 30_000;
/** How old the end offsets behind a reported lag or cause may be. */
const freshMs = 25_000;
/** After so long, health lists a wait for the assignment as blocked. */
const listedMs = 15_000;
/** Timeouts and backoffs make an error outlast the fault by so long. */
const errorLingerMs = 45_000;
/** If its abort was lost, a transaction's offsets stay pending until the coordinator times it out. */
const transactionLingerMs = 75_000;

const explained = 'H1 health gives the reason why a partition with available records stands still';
const trueReasonRule = 'H1 the reason that health gives is true';

/** A partition's ends at a poll. */
interface Seen {
  readonly atMs: number;
  readonly highWatermark: number;
  readonly lastStableOffset: number;
}

interface Watched {
  outcomes: number;
  sinceMs: number;
  /** Consecutive polls with the cause `resuming`, and with no standstill. */
  resumingPolls: number;
  silentPolls: number;
  /** The last `freshMs` and the poll before them, oldest first. A leader may respond between two polls that find it dead. */
  seen: Seen[];
}

/** Checks that no partition with available records stands still for 30 s unless health gives the reason, and that the reason is the real one. */
export function watchStandstills(world: ConsumingWorld): { end(): void } {
  const { plan, runtime, cluster, ledger } = world;
  const watched = new Map<PartitionLedger, Watched>();
  const poll = (): void => {
    const nowMs = runtime.monotonicMs();
    for (const each of ledger.partitionsOf(plan.topics)) {
      if (each.isDeleted) continue;
      const state = watched.get(each) ?? { outcomes: 0, sinceMs: nowMs, resumingPolls: 0, silentPolls: 0, seen: [] };
      watched.set(each, state);
      const { leader, highWatermark, lastStableOffset } = cluster.partition(each.topic, each.partition);
      const isLed = leader >= 0 && cluster.broker(leader).state !== 'killed';
      state.seen = state.seen.filter((_, index, all) => nowMs - (all[index + 1]?.atMs ?? nowMs) < freshMs);
      if (isLed) state.seen.push({ atMs: nowMs, highWatermark, lastStableOffset });
      if (each.outcomes !== state.outcomes || !each.hasOpenRecord)
        Object.assign(state, { sinceMs: nowMs, resumingPolls: 0, silentPolls: 0 });
      state.outcomes = each.outcomes;
      if (nowMs - state.sinceMs >= stillMaxMs) check(world, each, state);
    }
    if (ledger.violations.length === 0) timer = runtime.schedule(pollMs, poll);
  };
  let timer = runtime.schedule(pollMs, poll);
  return { end: () => runtime.cancel(timer) };
}

function check(world: ConsumingWorld, partition: PartitionLedger, state: Watched): void {
  const { members, ledger, runtime, coverage } = world;
  const longAgoMs = runtime.monotonicMs() - stillMaxMs;
  const subscribers = [...members].filter(({ deployment }) => deployment.topics.includes(partition.topic));
  const owners = subscribers.filter(({ assignedAtMs }) => assignedAtMs.has(partition));
  for (const member of owners) {
    if (Math.max(member.assignedAtMs.get(partition)!, member.awakeSinceMs) > longAgoMs) continue;
    const health = member.health();
    const own = health.partitions.find((each) => ledger.partition(each) === partition)!;
    const fail = (property: string): void => ledger.report(property, `${member.name}: ${JSON.stringify(own)}`);
    const cause = own.standstill?.cause;
    coverage.add(`standstill: ${cause}`);
    state.resumingPolls = cause === 'resuming' ? state.resumingPolls + 1 : 0;
    state.silentPolls = cause === undefined ? state.silentPolls + 1 : 0;
    // The end of a slow transaction is progress that no handler sees, and a standstill shows only five seconds later.
    const silentPollsMax = world.plan.effects === 'none' ? 0 : 7;
    if (cause === 'unknown' || state.silentPolls > silentPollsMax) fail(explained);
    else if (cause !== undefined && !isTrue(cause, { world, member, partition, own, health, state }))
      fail(trueReasonRule);
    if (!isLagTrue(world, own, state)) fail('H1 the lag that health gives is true');
  }
  // Without an owner, it is for those that wait for the assignment to say so.
  const isOrphan = owners.length === 0 && partition.releasedAtMs <= longAgoMs;
  if (!isOrphan || subscribers.length === 0 || subscribers.some(({ awakeSinceMs }) => awakeSinceMs > longAgoMs)) return;
  // With the consumer protocol, nothing shows the others that a member is gone until its session expires or a newcomer starts a rebalance.
  if (world.plan.groupProtocol !== 'classic' && !world.turnover.hasNewcomer) return;
  const healths = subscribers.map((member) => member.health());
  coverage.add('standstill: no owner');
  const isWaiting = ({ state, standstill, blocked }: ConsumerHealth): boolean =>
    state === 'closing' ||
    standstill?.cause === 'joining' ||
    // A classic rebalance waits for the revocation, which the owner's own check verifies.
    (standstill?.cause === 'revoking' && world.plan.groupProtocol === 'classic') ||
    blocked.some(({ name }) => name === 'the assignment' || name === 'the group') ||
    // Without metadata, no member learns of an added partition.
    (partition.releasedAtMs === 0 && isDisturbed(world) && blocked.some(({ name }) => name === 'the cluster'));
  // A rebalance can begin only after an outage, and takes a while to be listed.
  const hasJustEnded = (source: string): boolean =>
    subscribers.some(
      ({ recoveredAtMs }) => runtime.monotonicMs() < (recoveredAtMs.get(source) ?? -Infinity) + listedMs,
    );
  if (hasJustEnded('the group') || (partition.releasedAtMs === 0 && hasJustEnded('the cluster'))) return;
  if (healths.some(isWaiting)) return;
  const report = (): void => ledger.report(explained, `${partition.name} has no owner: ${JSON.stringify(healths)}`);
  if (world.plan.groupProtocol !== 'classic')
    void hidesDeadMember(world, partition).then((isHidden) => {
      if (isHidden) world.turnover.hasNewcomer = false;
      else report();
    });
  // The reason for `unassigned` says that dead members count until their sessions expire.
  else if (healths.every(({ standstill }) => standstill?.cause === 'unassigned'))
    void keepsDeadMember(world).then((isKept) => isKept || report());
  else report();
}

/** Sends a request to the group's coordinator. Returns `undefined` if faults hit all three attempts. */
async function requestGroup<Q extends Fields, R extends Fields>(
  { cluster }: ConsumingWorld,
  api: Api<Q, R>,
  body: Given<ValueOf<Q>>,
): Promise<ValueOf<R> | undefined> {
  const transport = cluster.transport();
  const options = { timeoutMs: pollMs, connection: 'checker' };
  const request = async (): Promise<ValueOf<R>> => {
    const { nodeId } = await lookUpCoordinator(transport, { key: groupId, keyType: 0 }, options);
    return (await transport.request(nodeId, api, body, options)).body;
  };
  const response = await request()
    .catch(request)
    .catch(request)
    .catch(() => undefined);
  await transport.close();
  return response;
}

/** A dead member's delayed commit renews its session. A classic group stays stable meanwhile, and has nothing for its idle members. */
async function keepsDeadMember(world: ConsumingWorld): Promise<boolean> {
  const alive = world.members.size;
  const group = (await requestGroup(world, describeGroups, { groups: [groupId] }))?.groups[0];
  return group?.groupState === 'Stable' && group.members.length > alive;
}

/** A dead member's delayed heartbeat may confirm the newcomer's epoch. It then holds the partition like a live one, and no member can know better. */
async function hidesDeadMember(world: ConsumingWorld, orphan: PartitionLedger): Promise<boolean> {
  const alive = world.members.size;
  const group = (await requestGroup(world, consumerGroupDescribe, { groupIds: [groupId] }))?.groups[0];
  if (group === undefined || group.members.length <= alive) return false;
  const current = group.members.filter(({ memberEpoch }) => memberEpoch === group.groupEpoch);
  const held = current.flatMap(({ assignment }) => assignment.topicPartitions);
  return (
    group.groupState === 'Stable' ||
    held.some(({ topicName, partitions }) => topicName === orphan.topic && partitions.includes(orphan.partition))
  );
}

interface Claim {
  readonly world: ConsumingWorld;
  readonly member: RunningMember;
  readonly partition: PartitionLedger;
  readonly own: PartitionHealth;
  readonly health: ConsumerHealth;
  readonly state: Watched;
}

function isTrue(cause: StandstillCause, { world, member, partition, own, health, state }: Claim): boolean {
  const { plan, ledger } = world;
  const running = member.running.filter((each) => each === partition).length;
  const isRevoking = !member.isAssigned(partition);
  const others = health.partitions.filter((each) => each !== own).map((each) => ledger.partition(each));
  switch (cause) {
    case 'paused':
      return member.paused.has(partition);
    case 'revoking':
      return isRevoking;
    case 'handler':
      return running > 0;
    case 'dedup-store':
      return plan.effects === 'database' && running === 0 && isDisturbed(world);
    case 'transaction':
      return plan.effects === 'transactions' && isDisturbed(world);
    case 'transaction-queue':
      return plan.effects === 'transactions' && running === 0;
    case 'handler-limit':
      return own.standstill!.reason.startsWith('After repeated crashes')
        ? member.running.length > 0 || isDisturbed(world) || member.paused.size > 0
        : running === 0 && member.running.length >= plan.maxConcurrentHandlers;
    case 'error':
      return own.standstill!.reason.startsWith('The message at offset')
        ? member.isFailing(partition) || (plan.effects !== 'none' && isDisturbed(world))
        : running === 0 && isDisturbed(world);
    case 'open-transaction':
      return state.seen.some(
        (each) => each.lastStableOffset <= Number(own.offset) && each.highWatermark > Number(own.offset),
      );
    case 'memory-budget':
      return plan.valueBytes > 0 && (member.running.length > 0 || others.some((each) => each.hasOpenRecord));
    case 'membership':
      return isDisturbed(world) || [...world.members].some((each) => each.running.length > 0);
    case 'starting':
    case 'no-response':
      return running === 0 && isDisturbed(world);
    case 'commit':
      // Before its first message, the consumer cannot know whether the handler uses transactions.
      return (plan.effects === 'transactions' || !member.started.has(partition)) && isDisturbed(world);
    case 'slow-link':
      return world.network !== null;
    case 'resuming':
      return state.resumingPolls <= 12;
    default:
      // No run has a quota or a retry topic.
      return false;
  }
}

function isLagTrue(
  world: ConsumingWorld,
  { topic, partition, offset, lag }: PartitionHealth,
  { seen }: Watched,
): boolean {
  if (lag === null) return isDisturbed(world);
  if (seen.length === 0) return true;
  const lags = seen.map(({ lastStableOffset }) => Math.max(0, lastStableOffset - Number(offset)));
  // The leader may have reported a later end than the last poll saw, and been killed before the next.
  const latest = world.cluster.partition(topic, partition).lastStableOffset - Number(offset);
  return lag >= Math.min(...lags) && lag <= Math.max(...lags, latest);
}

function isDisturbed({ plan, runtime, disturbances }: ConsumingWorld): boolean {
  const lingerMs = plan.effects === 'transactions' ? transactionLingerMs : errorLingerMs;
  return disturbances.ongoing > 0 || runtime.monotonicMs() - disturbances.endedAtMs < lingerMs;
}
