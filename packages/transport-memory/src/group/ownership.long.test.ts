import { findCoordinator } from '@sendonce/kafka-protocol';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { expect, it } from 'vitest';
import { createMemoryCluster, type MemoryConsumer } from '../index.ts';
import { type Assignment, GroupScriptPlayer, type GroupStep, type SendRequest } from './group-scripts.testkit.ts';

const partitions = 7;
const steps = 120;

interface Reported {
  epoch: number;
  owned: readonly number[];
}

/** Well-behaved members of all kinds join and leave while coordinators die. After each step no partition has two owners. */
async function play(seed: number): Promise<{ readonly history: string; readonly isWhole: boolean }> {
  const runtime = createSimulatedRuntime({ seed });
  const pick = <T>(from: readonly T[]): T => from[Math.floor(runtime.random() * from.length)]!;
  const cluster = createMemoryCluster({ brokers: 3, topics: { t: { partitions } }, runtime });
  const transport = cluster.transport();
  const request: SendRequest = async (connection, api, version, body) => {
    const options = { timeoutMs: 60_000, connection };
    const { body: found } = await transport.request(null, findCoordinator, { coordinatorKeys: ['g'] }, options);
    const versions = { min: version, max: version };
    return (await transport.request(found.coordinators[0]!.nodeId, api, body, { ...options, versions })).body;
  };
  const settle = () => new Promise<void>((resolve) => void runtime.schedule(1, resolve));
  const player = new GroupScriptPlayer('g', request, settle);
  const run = <T>(step: GroupStep) => runtime.runUntilSettled(player.play(step)) as Promise<T>;

  const reported = new Map<string, Reported>();
  const inProcess: MemoryConsumer[] = [];
  const heartbeat = async (member: string): Promise<void> => {
    const { epoch, owned } = reported.get(member) ?? { epoch: 0, owned: [] };
    const whole = epoch === 0 ? { topics: ['t'], timeoutMs: 60_000 } : {};
    const fields = { epoch, owned: owned.length > 0 ? { t: owned } : {}, ...whole };
    type Response = { error: number; epoch: number; assignment?: Assignment };
    const response = await run<Response>(['heartbeat', [member, fields]]);
    if (response.error !== 0) reported.delete(member);
    else
      reported.set(member, {
        epoch: response.epoch,
        owned: response.assignment ? Object.values(response.assignment).flat() : owned,
      });
  };
  const owners = (): number[] => [
    ...[...reported.values()].flatMap(({ owned }) => owned),
    ...inProcess.flatMap(({ assignment }) => assignment.map(({ partition }) => partition)),
  ];
  const acts: readonly (() => Promise<void> | void)[] = [
    ...Array.from({ length: 8 }, () => () => heartbeat(pick(['M', 'N', 'O']))),
    async () => {
      const member = pick(['M', 'N', 'O']);
      if (!reported.delete(member)) return;
      await run(['heartbeat', [member, { epoch: -1 }]]);
    },
    () => void (inProcess.length < 3 && inProcess.push(cluster.consumer({ groupId: 'g', topics: ['t'] }))),
    () => inProcess.splice(Math.floor(runtime.random() * inProcess.length), 1)[0]?.crash(),
    () => {
      const broker = cluster.broker(pick([1, 2, 3]));
      broker.kill();
      broker.restart();
    },
  ];
  for (let step = 0; step < steps; step++) {
    await pick(acts)();
    const all = owners();
    expect(new Set(all).size, `seed ${seed}, step ${step}: ${all}`).toBe(all.length);
  }
  for (let round = 0; round < 4; round++) for (const member of ['M', 'N', 'O']) await heartbeat(member);
  return { history: JSON.stringify([cluster.events, [...reported]]), isWhole: owners().length === partitions };
}

it.each(Array.from({ length: 30 }, (_, index) => index + 1))(
  'M9: no partition has two owners, and in the end each has one: seed %i',
  async (seed) => expect((await play(seed)).isWhole).toBe(true),
);

it('M7: the same seed gives the same groups', async () => {
  expect((await play(5)).history).toBe((await play(5)).history);
});
