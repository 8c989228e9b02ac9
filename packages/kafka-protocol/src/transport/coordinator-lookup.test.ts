import { expect, test } from 'vitest';
import { protocolErrorCodes } from '../wire/error-codes.ts';
import { lookUpCoordinator } from './coordinator-lookup.ts';
import type { ProtocolTransport } from './transport.ts';

const { COORDINATOR_NOT_AVAILABLE } = protocolErrorCodes;

test.each([
  ['the top-level fields up to version 3', 3, [], { errorCode: 0, nodeId: 1 }],
  ['the entry for the key from version 4 on', 4, [{ errorCode: 0, nodeId: 2 }], { errorCode: 0, nodeId: 2 }],
  ['a missing entry as an unavailable coordinator', 4, [], { errorCode: COORDINATOR_NOT_AVAILABLE }],
])('reads %s', async (_, version, coordinators, expected) => {
  const request = async () => ({ version, body: { errorCode: 0, nodeId: 1, coordinators } });
  const transport = { request } as unknown as ProtocolTransport;
  const found = await lookUpCoordinator(transport, { key: 'g', keyType: 0 }, { timeoutMs: 1, connection: 'find' });
  expect(found).toMatchObject(expected);
});
