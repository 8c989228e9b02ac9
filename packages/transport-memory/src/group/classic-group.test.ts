import { createSimulatedRuntime, type SimulatedRuntime } from '@sendonce/producer-core/testing';
import { beforeEach, expect, it } from 'vitest';
import { ClassicGroup } from './classic-group.ts';
import type { JoinResponse, SyncResponse } from './classic-messages.ts';

let runtime: SimulatedRuntime;
let group: ClassicGroup;
let joined: JoinResponse[];

beforeEach(() => {
  runtime = createSimulatedRuntime({ seed: 1 });
  let named = 0;
  const nextMemberId = (name: string): string => `${name}-${++named}`;
  group = new ClassicGroup({ runtime, nextMemberId, nextLeader: ([oldest]) => oldest!, store: (_, done) => done(0) });
  joined = [];
});

const member = (memberId: string) => ({ memberId, instanceId: null });

function join(memberId = '', { needsId = false, rebalanceTimeoutMs = 60_000 } = {}): void {
  const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }];
  const times = { sessionTimeoutMs: 10_000, rebalanceTimeoutMs };
  const identity = { memberId, instanceId: null, clientId: 'c' };
  const request = { ...identity, needsId, canSkipAssignment: false, ...times, protocolType: 'consumer', protocols };
  group.join(request, (response) => joined.push(response));
}

it('a member without heartbeats is removed, and the members that wait for it continue', async () => {
  join();
  join(); // the first one never joins again
  expect(joined).toHaveLength(1);
  await runtime.advance(9_999);
  expect(joined).toHaveLength(1);
  await runtime.advance(1);
  expect(joined[1]).toMatchObject({ errorCode: 0, memberId: 'c-2', generation: 2, leader: 'c-2' });
  expect(group.heartbeat(member('c-1'), 1)).toBe(25);
});

it('a live member that does not rejoin is removed at the rebalance timeout', async () => {
  join('', { rebalanceTimeoutMs: 3_000 });
  join('', { rebalanceTimeoutMs: 3_000 });
  await runtime.advance(2_999);
  expect(group.heartbeat(member('c-1'), 1)).toBe(27);
  await runtime.advance(1);
  expect(joined[1]).toMatchObject({ generation: 2, leader: 'c-2' });
});

it('a rebalance waits for a pending member ID for one session timeout', async () => {
  join('', { needsId: true });
  expect(joined[0]).toMatchObject({ errorCode: 79, memberId: 'c-1' });
  join();
  expect(joined).toHaveLength(1);
  await runtime.advance(10_000);
  expect(joined[1]).toMatchObject({ memberId: 'c-2', members: [{ memberId: 'c-2' }] });
});

it('members that wait for a dead leader have to rejoin', async () => {
  join();
  join();
  join('c-1');
  const synced: SyncResponse[] = [];
  const sync = { ...member('c-2'), generation: 2, protocolType: null, protocol: null, assignments: [] };
  group.sync(sync, (response) => synced.push(response));
  await runtime.advance(10_000);
  expect(synced).toMatchObject([{ errorCode: 27 }]);
  join('c-2');
  expect(joined.at(-1)).toMatchObject({ generation: 3, leader: 'c-2' });
});

it('a member that joins but never sends SyncGroup is removed, despite its heartbeats', async () => {
  join('', { rebalanceTimeoutMs: 9_000 });
  join('', { rebalanceTimeoutMs: 9_000 });
  join('c-1', { rebalanceTimeoutMs: 9_000 });
  const syncRequest = { generation: 2, protocolType: null, protocol: null, assignments: [] };
  group.sync({ ...member('c-1'), ...syncRequest }, () => {});
  await runtime.advance(8_999);
  expect([group.heartbeat(member('c-1'), 2), group.heartbeat(member('c-2'), 2)]).toEqual([0, 0]);
  await runtime.advance(1);
  expect([group.heartbeat(member('c-2'), 2), group.heartbeat(member('c-1'), 2)]).toEqual([25, 27]);
});
