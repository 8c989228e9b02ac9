import { findCoordinator, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { standardMessages } from '../../broker/standard-messages.ts';
import { errorOf, serve } from './served-api.ts';

const { COORDINATOR_NOT_AVAILABLE, INVALID_REQUEST, NONE } = protocolErrorCodes;

const groupKeyType = 0;
const transactionKeyType = 1;
const shareKeyType = 2;
/** The first version that asks for several keys. */
const firstForSeveral = 4;

export const servedFindCoordinator = serve({
  api: findCoordinator,
  read: ({ key, keyType, coordinatorKeys }, _context, version) => ({
    api: 'findCoordinator',
    of: keyType === transactionKeyType ? 'transaction' : 'group',
    ids: version < firstForSeveral ? [key] : coordinatorKeys,
  }),
  respond: (reply, { key, keyType, coordinatorKeys }, { addressOf }, version) => {
    const keys = version < firstForSeveral ? [key] : coordinatorKeys;
    const coordinators = keys.map((each, index) => {
      const nodeId = reply.api === 'findCoordinator' ? reply.brokerIds[index]! : -1;
      const noCoordinator = { key: each, nodeId: -1, host: '', port: -1, errorMessage: null };
      if (keyType !== groupKeyType && keyType !== transactionKeyType) {
        const isPerKey = keyType === shareKeyType && version >= firstForSeveral;
        return {
          ...noCoordinator,
          errorCode: INVALID_REQUEST,
          errorMessage: isPerKey ? '' : standardMessages.INVALID_REQUEST,
        };
      }
      if (reply.api !== 'findCoordinator') return { ...noCoordinator, errorCode: errorOf(reply) };
      if (nodeId < 0) return { ...noCoordinator, errorCode: COORDINATOR_NOT_AVAILABLE };
      return {
        key: each,
        nodeId,
        ...addressOf(nodeId),
        errorCode: NONE,
        errorMessage: version < firstForSeveral ? 'NONE' : '',
      };
    });
    return version < firstForSeveral ? { ...coordinators[0] } : { coordinators };
  },
});
