import { describeProducers, protocolErrorCodes, writeTxnMarkers } from '@sendonce/kafka-protocol';
import { standardMessages } from '../../broker/standard-messages.ts';
import { findTopicNameError } from '../../config/topic-name.ts';
import { errorOf, partitionsByIndex, serve } from './served-api.ts';

const { INVALID_TOPIC_EXCEPTION, UNKNOWN_TOPIC_OR_PARTITION } = protocolErrorCodes;

export const servedDescribeProducers = serve({
  api: describeProducers,
  read: ({ topics }) => ({ api: 'describeProducers', partitions: partitionsByIndex(topics) }),
  respond: (reply, { topics }, { controller }) => {
    const found = reply.api === 'describeProducers' ? reply.partitions.values() : null;
    return {
      topics: topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map((partitionIndex) => {
          const described = found?.next().value;
          const nameError = findTopicNameError(name);
          if (nameError !== null)
            return { partitionIndex, errorCode: INVALID_TOPIC_EXCEPTION, errorMessage: nameError };
          if (described !== undefined && controller.topic(name) === undefined)
            return {
              partitionIndex,
              errorCode: UNKNOWN_TOPIC_OR_PARTITION,
              errorMessage: standardMessages.UNKNOWN_TOPIC_OR_PARTITION,
            };
          return {
            partitionIndex,
            errorCode: described?.errorCode ?? errorOf(reply),
            activeProducers: described?.producers.map(({ epoch, lastTimestampMs, transactionOffset, ...each }) => ({
              ...each,
              producerEpoch: epoch,
              lastTimestamp: BigInt(lastTimestampMs),
              currentTxnStartOffset: BigInt(transactionOffset ?? -1),
            })),
          };
        }),
      })),
    };
  },
});

export const servedWriteTxnMarkers = serve({
  api: writeTxnMarkers,
  read: ({ markers }) => ({
    api: 'writeTxnMarkers',
    markers: markers.map(({ producerId, producerEpoch, transactionResult, coordinatorEpoch, topics }) => ({
      marker: { producerId, epoch: producerEpoch, isCommit: transactionResult, coordinatorEpoch },
      partitions: partitionsByIndex(topics),
    })),
  }),
  respond: (reply, { markers }) => ({
    markers: markers.map(({ producerId, topics }, index) => {
      const errorCodes = reply.api === 'writeTxnMarkers' ? reply.errorCodes[index]!.values() : null;
      return {
        producerId,
        topics: topics.map(({ name, partitionIndexes }) => ({
          name,
          partitions: partitionIndexes.map((partitionIndex) => ({
            partitionIndex,
            errorCode: errorCodes?.next().value ?? errorOf(reply),
          })),
        })),
      };
    }),
  }),
});
