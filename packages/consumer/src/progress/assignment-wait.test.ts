import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { ProtocolError } from '@sendonce/kafka-protocol/transport';
import { expect, test } from 'vitest';
import { AssignmentWait } from './assignment-wait.ts';

const ofCount = (count: number) => ({ topicPartitions: [{ partitions: Array.from({ length: count }, (_, n) => n) }] });

/** A member with the consumer protocol, in epoch 1. */
function member() {
  const current = { state: 'stable', groupProtocol: 'consumer', memberId: 'own', generation: 1 };
  let respond: () => unknown;
  const wait = new AssignmentWait({
    membership: { current, identity: { groupId: 'billing' } },
    coordinator: { silentBrokerId: null, admin: { describeConsumerGroup: async () => respond() } },
  } as never);
  const describe = (response: () => unknown) => {
    respond = response;
    return wait.describe();
  };
  /** The coordinator's view of this member. */
  const group = (assigned: number, target: number, epoch = current.generation) => ({
    errorCode: 0,
    groupEpoch: epoch,
    assignmentEpoch: epoch,
    members: [
      { memberId: 'own', memberEpoch: epoch, assignment: ofCount(assigned), targetAssignment: ofCount(target) },
    ],
  });
  return { current, wait, describe, group };
}

test('H1: a member is a spare only once a description shows that it has no target', async () => {
  const { wait, describe, group } = member();
  expect(wait.sample(0, 0)).toMatchObject({ cause: 'joining' });
  await describe(() => group(0, 0));
  expect(wait.sample(0, 1_000)).toMatchObject({ cause: 'unassigned', sinceMs: 0, causeSinceMs: 1_000 });
});

test('H1: a wait counts from the end of the settled epoch, however late a description shows it', async () => {
  const { current, wait, describe, group } = member();
  await describe(() => group(1, 1));
  expect(wait.sample(1, 0)).toBeNull();
  for (const nowMs of [5_000, 10_000]) {
    current.generation++;
    await describe(() => {
      throw new Error('no response');
    });
    expect(wait.sample(1, nowMs)).toBeNull();
  }
  await describe(() => group(1, 3));
  expect(wait.sample(1, 15_000)).toMatchObject({ cause: 'joining', causeSinceMs: 5_000 });
});

test('H1: a wait continues through a partial assignment, and ends with the full one', async () => {
  const { current, wait, describe, group } = member();
  await describe(() => group(0, 2));
  wait.sample(0, 0);
  current.state = 'joining';
  wait.sample(0, 4_000);
  Object.assign(current, { state: 'stable', generation: 2 });
  expect(wait.sample(1, 5_000)).toMatchObject({ cause: 'joining', causeSinceMs: 0 });
  await describe(() => group(2, 2));
  expect(wait.sample(2, 10_000)).toBeNull();
});

test('H1: a wait ends at once if the assignment overtakes a description', async () => {
  const { current, wait, describe, group } = member();
  wait.sample(0, 0);
  await describe(() => {
    const response = group(current.generation === 1 ? 0 : 2, 2);
    current.generation = 2;
    return response;
  });
  expect(wait.sample(2, 5_000)).toBeNull();
});

test('H1: a wait continues while the response with the last partitions is lost', async () => {
  const { wait, describe, group } = member();
  wait.sample(1, 0);
  await describe(() => group(2, 2, 2));
  expect(wait.sample(1, 5_000)).toMatchObject({ cause: 'joining', causeSinceMs: 0 });
});

test.each([
  ['denies', () => ({ errorCode: protocolErrorCodes.GROUP_AUTHORIZATION_FAILED })],
  [
    'does not support',
    () => {
      throw new ProtocolError('unsupported', protocolErrorCodes.UNSUPPORTED_VERSION);
    },
  ],
])('the assignment counts as complete if the broker %s the description', async (_, response) => {
  const { wait, describe } = member();
  await describe(response);
  expect(wait.sample(1, 0)).toBeNull();
});
