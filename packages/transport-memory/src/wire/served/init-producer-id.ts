import { initProducerId, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { errorOf, serve } from './served-api.ts';
import { fencedAs } from './transactions.ts';

const noProducerId = -1n;
const noEpoch = -1;

/** The first version that knows PRODUCER_FENCED here. */
const firstWithFenced = 4;

const isPartial = (producerId: bigint, epoch: number): boolean => (producerId === noProducerId) !== (epoch === noEpoch);

export const servedInitProducerId = serve({
  api: initProducerId,
  // The last version belongs to two-phase commit, which Kafka 4.1 does not announce either.
  announced: { min: 0, max: 5 },
  read: ({ transactionalId, transactionTimeoutMs, producerId, producerEpoch }) => {
    if (transactionalId === null || isPartial(producerId, producerEpoch)) return { api: 'initProducerId' };
    const isNew = producerId === noProducerId && producerEpoch === noEpoch;
    const identity = isNew ? null : { producerId, epoch: producerEpoch };
    return { api: 'initProducerId', transactional: { transactionalId, timeoutMs: transactionTimeoutMs, identity } };
  },
  respond: (reply, { producerId, producerEpoch }, _context, version) => {
    if (isPartial(producerId, producerEpoch))
      return { errorCode: protocolErrorCodes.INVALID_REQUEST, producerEpoch: noEpoch };
    if (reply.api !== 'initProducerId')
      return { errorCode: fencedAs(errorOf(reply), version >= firstWithFenced), producerEpoch: noEpoch };
    return {
      errorCode: protocolErrorCodes.NONE,
      producerId: reply.identity.producerId,
      producerEpoch: reply.identity.epoch,
    };
  },
});
