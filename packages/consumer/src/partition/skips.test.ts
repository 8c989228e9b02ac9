import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { expect, test } from 'vitest';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';
import { Skips } from './skips.ts';

test.each([
  ['findCoordinator', 'GROUP_AUTHORIZATION_FAILED', 1],
  ['offsetFetch', 'GROUP_AUTHORIZATION_FAILED', 1],
  ['offsetFetch', 'TOPIC_AUTHORIZATION_FAILED', 1],
  ['findCoordinator', 'COORDINATOR_NOT_AVAILABLE', 0],
  ['offsetFetch', 'COORDINATOR_LOAD_IN_PROGRESS', 0],
] as const)('if %s keeps returning %s for the skip group, %i lines report a missing ACL', async (api, name, count) => {
  const group = new SimulatedGroup(1);
  const lines: string[] = [];
  await group.play(async () => {
    const transport = group.cluster.transport();
    await transport.connect();
    group.cluster.faults.injectError(protocolErrorCodes[name], { api, times: 1_000 });
    const observer = { info: (line: string) => lines.push(line) } as never;
    // An error's text quotes the group's name, which must not be taken for the broker's error.
    const skips = new Skips({
      groupId: 'AUTHORIZATIONS',
      transport,
      runtime: group.runtime,
      observer,
      requestTimeoutMs: undefined,
    });
    const partitions = [{ topic: 'payments', partition: 0 }] as never;
    await skips.refresh(partitions);
    await skips.refresh(partitions);
    await transport.close();
  });
  expect(lines).toEqual(Array(count).fill(expect.stringContaining('sendonce skip cannot reach this consumer')));
});
