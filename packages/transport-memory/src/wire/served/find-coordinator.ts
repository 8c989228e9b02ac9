import { findCoordinator } from '@sendonce/kafka-protocol';
import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import { errorOf, serve } from './served-api.ts';

const { COORDINATOR_NOT_AVAILABLE, INVALID_REQUEST, NONE } = protocolErrorCodes;

const groupKeyType = 0;
const transactionKeyType = 1;

export const servedFindCoordinator = serve({
  api: findCoordinator,
  name: 'findCoordinator',
  announced: findCoordinator.versions,
  read: ({ key, keyType, coordinatorKeys }, _context, version) => ({
    api: 'findCoordinator',
    of: keyType === transactionKeyType ? 'transaction' : 'group',
    ids: version < 4 ? [key] : coordinatorKeys,
  }),
  respond: (reply, { key, keyType, coordinatorKeys }, { addressOf }, version) => {
    const keys = version < 4 ? [key] : coordinatorKeys;
    const coordinators = keys.map((each, index) => {
      const nodeId = reply.api === 'findCoordinator' ? reply.brokerIds[index]! : -1;
      const nobody = { key: each, nodeId: -1, host: '', port: -1, errorMessage: null };
      if (keyType !== groupKeyType && keyType !== transactionKeyType) return { ...nobody, errorCode: INVALID_REQUEST };
      if (reply.api !== 'findCoordinator') return { ...nobody, errorCode: errorOf(reply) };
      if (nodeId < 0) return { ...nobody, errorCode: COORDINATOR_NOT_AVAILABLE };
      return { key: each, nodeId, ...addressOf(nodeId), errorCode: NONE, errorMessage: null };
    });
    return version < 4 ? { ...coordinators[0] } : { coordinators };
  },
});
