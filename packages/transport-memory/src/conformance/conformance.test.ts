import type { Runtime } from '@sendonce/foundation';
import type { ProtocolTransport, Transport } from '@sendonce/producer-core';
import { selectConformanceCases } from '@sendonce/producer-core/testing';
import { describe, expect, it } from 'vitest';
import { capabilities } from './environment.ts';
import { conformanceTestsInProcess } from './index.ts';

const producerOnly = (transport: ProtocolTransport): Transport => ({
  connect: (signal) => transport.connect(signal),
  close: () => transport.close(),
  metadata: (topics) => transport.metadata(topics),
  initProducerId: () => transport.initProducerId(),
  produce: (brokerId, request) => transport.produce(brokerId, request),
});

it('T5: every case of the suite applies to the memory broker but those about what a real system holds back', () => {
  const { notApplicable } = selectConformanceCases(capabilities);
  expect(new Set(notApplicable.flatMap(({ lacks }) => lacks))).toEqual(new Set(['stall-connections']));
});

it('a transport without `request` passes the suite', async () => {
  for (const { run } of conformanceTestsInProcess(producerOnly)) await expect(run()).resolves.toBeUndefined();
});

it('a wrapper that retries fails the suite', async () => {
  const retrying = (inner: ProtocolTransport): Transport => ({
    ...producerOnly(inner),
    produce: (brokerId, request) => inner.produce(brokerId, request).catch(() => inner.produce(brokerId, request)),
  });
  const tests = conformanceTestsInProcess(retrying).filter(({ name }) => name.startsWith('T1'));
  const outcomes = await Promise.allSettled(tests.map(({ run }) => run()));
  expect(outcomes).toContainEqual({ status: 'rejected', reason: expect.objectContaining({ name: 'AssertionError' }) });
});

async function failedCases(wrap: Parameters<typeof conformanceTestsInProcess>[0], only = ''): Promise<string[]> {
  const failed: string[] = [];
  for (const { name, run } of conformanceTestsInProcess(wrap))
    if (name.includes(only)) await run().catch(() => failed.push(name));
  return failed;
}

const delaying =
  (delayMsOf: (runtime: Runtime) => number) =>
  (inner: ProtocolTransport, runtime: Runtime): Transport => ({
    ...producerOnly(inner),
    async produce(brokerId, request) {
      await new Promise<void>((resolve) => runtime.schedule(delayMsOf(runtime), resolve));
      return inner.produce(brokerId, request);
    },
  });

it('T1: a wrapper that lowers acks from all to leader fails the suite', async () => {
  const lowering = (inner: ProtocolTransport): Transport => ({
    ...producerOnly(inner),
    produce: (brokerId, request) =>
      inner.produce(brokerId, request.acks === 'all' ? { ...request, acks: 'leader' } : request),
  });
  expect(await failedCases(lowering, 'acks')).toEqual([expect.stringContaining('acks all reaches the broker')]);
});

it('T3: a wrapper with a fixed delay passes the suite', async () => {
  expect(await failedCases(delaying(() => 5))).toEqual([]);
});

it('T4: a wrapper with a long delay passes only if it subtracts the delay from the timeout', async () => {
  const late = delaying(() => 200);
  const punctual = (inner: ProtocolTransport, runtime: Runtime): Transport => ({
    ...producerOnly(inner),
    produce: (brokerId, request) =>
      late(inner, runtime).produce(brokerId, { ...request, timeoutMs: Math.max(1, request.timeoutMs - 200) }),
  });
  expect(await failedCases(late, 'T4')).toEqual([expect.stringContaining('rejects when its timeout passes')]);
  expect(await failedCases(punctual, 'T4')).toEqual([]);
});

it('T3: a wrapper whose random delay reorders requests fails the suite', async () => {
  expect(
    await failedCases(
      delaying((runtime) => 5 * runtime.random()),
      'T3',
    ),
  ).toContainEqual(expect.stringContaining('order'));
});

describe.each([
  { profile: 'tutorial', transactionVersion: 1 },
  { profile: 'kafka-4', transactionVersion: 2 },
] as const)('profile $profile, transaction version $transactionVersion', (behaviour) => {
  it.each(conformanceTestsInProcess((transport) => transport, behaviour))('$name', ({ run }) => run());
});
