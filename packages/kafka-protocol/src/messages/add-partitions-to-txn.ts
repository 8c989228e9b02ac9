import { Api } from '../wire/api.ts';
import { bool, int16, int32, int64, list, listOf, string } from '../wire/fields.ts';

const topic = {
  name: string('0+'),
  partitions: listOf('0+', 'int32'),
};

const topicResult = {
  name: string('0+'),
  resultsByPartition: list('0+', {
    partitionIndex: int32('0+'),
    partitionErrorCode: int16('0+'),
  }),
};

/** Clients use versions up to 3. Later versions are for brokers, which batch several transactions per request. */
export const addPartitionsToTxn = new Api('AddPartitionsToTxn', 24, '0-5', '3+', {
  request: {
    transactions: list('4+', {
      transactionalId: string('4+'),
      producerId: int64('4+'),
      producerEpoch: int16('4+'),
      verifyOnly: bool('4+'),
      topics: list('4+', topic),
    }),
    v3AndBelowTransactionalId: string('0-3'),
    v3AndBelowProducerId: int64('0-3'),
    v3AndBelowProducerEpoch: int16('0-3'),
    v3AndBelowTopics: list('0-3', topic),
  },
  response: {
    throttleTimeMs: int32('0+'),
    errorCode: int16('4+'),
    resultsByTransaction: list('4+', {
      transactionalId: string('4+'),
      topicResults: list('4+', topicResult),
    }),
    resultsByTopicV3AndBelow: list('0-3', topicResult),
  },
});
