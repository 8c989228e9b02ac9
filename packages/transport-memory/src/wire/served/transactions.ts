import {
  addOffsetsToTxn,
  addPartitionsToTxn,
  describeTransactions,
  endTxn,
  listTransactions,
  protocolErrorCodes,
} from '@sendonce/kafka-protocol';
import type { PartitionName } from '../../broker/requests.ts';
import { stateNames } from '../../transaction/state-log.ts';
import { errorOf, serve } from './served-api.ts';

const { INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE, NONE, PRODUCER_FENCED, TRANSACTION_ABORTABLE } = protocolErrorCodes;

/** Maps PRODUCER_FENCED to its older equivalent for clients that do not support it. */
export const fencedAs = (errorCode: number, isKnown: boolean): number =>
  errorCode === PRODUCER_FENCED && !isKnown ? INVALID_PRODUCER_EPOCH : errorCode;

/** As {@link fencedAs}, for TRANSACTION_ABORTABLE. */
export const abortableAs = (errorCode: number, isKnown: boolean): number =>
  errorCode === TRANSACTION_ABORTABLE && !isKnown ? INVALID_TXN_STATE : errorCode;

/** The first version of each request about a transaction that knows PRODUCER_FENCED. */
const firstWithFenced = 2;
/** The last version that clients send; brokers send later ones, for several clients at once. */
const lastForClients = 3;

interface TopicPartitions {
  readonly name: string;
  readonly partitions: readonly number[];
}

const partitionsOf = (topics: readonly TopicPartitions[]): PartitionName[] =>
  topics.flatMap(({ name, partitions }) => partitions.map((partition) => ({ topic: name, partition })));

function resultsOf(topics: readonly TopicPartitions[], errorCodes: Iterator<number>, otherwise: number) {
  return topics.map(({ name, partitions }) => ({
    name,
    resultsByPartition: partitions.map((partitionIndex) => ({
      partitionIndex,
      partitionErrorCode: errorCodes.next().value ?? otherwise,
    })),
  }));
}

export const servedAddPartitionsToTxn = serve({
  api: addPartitionsToTxn,
  read: (body, _context, version) => ({
    api: 'addPartitionsToTxn',
    transaction: {
      kind: 'add',
      version: version <= lastForClients ? 1 : 2,
      additions:
        version <= lastForClients
          ? [
              {
                transactionalId: body.v3AndBelowTransactionalId,
                identity: { producerId: body.v3AndBelowProducerId, epoch: body.v3AndBelowProducerEpoch },
                partitions: partitionsOf(body.v3AndBelowTopics),
                isVerifyOnly: false,
              },
            ]
          : body.transactions.map(({ transactionalId, producerId, producerEpoch, verifyOnly, topics }) => ({
              transactionalId,
              identity: { producerId, epoch: producerEpoch },
              partitions: partitionsOf(topics),
              isVerifyOnly: verifyOnly,
            })),
    },
  }),
  respond: (reply, { v3AndBelowTopics, transactions }, _context, version) => {
    const found = 'transaction' in reply && reply.transaction.kind === 'add' ? reply.transaction.errorCodes : [];
    const codesOf = (index: number) =>
      (found[index] ?? []).map((errorCode) => fencedAs(errorCode, version >= firstWithFenced)).values();
    const otherwise = errorOf(reply);
    if (version <= lastForClients)
      return { resultsByTopicV3AndBelow: resultsOf(v3AndBelowTopics, codesOf(0), otherwise) };
    if (reply.api === 'error') return { errorCode: reply.errorCode };
    return {
      resultsByTransaction: transactions.map(({ transactionalId, topics }, index) => ({
        transactionalId,
        topicResults: resultsOf(topics, codesOf(index), otherwise),
      })),
    };
  },
});

export const servedAddOffsetsToTxn = serve({
  api: addOffsetsToTxn,
  read: ({ transactionalId, producerId, producerEpoch, groupId }) => ({
    api: 'addOffsetsToTxn',
    transaction: {
      kind: 'add-offsets',
      transactionalId,
      identity: { producerId, epoch: producerEpoch },
      groupId,
    },
  }),
  respond: (reply, _body, _context, version) => {
    const isExpected = 'transaction' in reply && reply.transaction.kind === 'add-offsets';
    const errorCode = isExpected ? reply.transaction.errorCode : errorOf(reply);
    return { errorCode: fencedAs(errorCode, version >= firstWithFenced) };
  },
});

/** The first version whose response has the epoch for the next transaction. */
const firstThatRaisesEpoch = 5;

export const servedEndTxn = serve({
  api: endTxn,
  read: ({ transactionalId, producerId, producerEpoch, committed }, _context, version) => ({
    api: 'endTxn',
    transaction: {
      kind: 'end',
      transactionalId,
      identity: { producerId, epoch: producerEpoch },
      isCommit: committed,
      version: version < firstThatRaisesEpoch ? 1 : 2,
    },
  }),
  respond: (reply, _body, _context, version) => {
    if (!('transaction' in reply) || reply.transaction.kind !== 'end') return { errorCode: errorOf(reply) };
    const { errorCode, next } = reply.transaction;
    return {
      errorCode: fencedAs(errorCode, version >= firstWithFenced),
      ...(next !== null && { producerId: next.producerId, producerEpoch: next.epoch }),
    };
  },
});

export const servedDescribeTransactions = serve({
  api: describeTransactions,
  read: ({ transactionalIds }) => ({
    api: 'describeTransactions',
    transaction: { kind: 'describe', transactionalIds },
  }),
  respond: (reply, { transactionalIds }) => {
    if (!('transaction' in reply) || reply.transaction.kind !== 'describe') {
      const errorCode = errorOf(reply);
      return { transactionStates: transactionalIds.map((transactionalId) => ({ transactionalId, errorCode })) };
    }
    return {
      transactionStates: reply.transaction.transactions.map(({ transactionalId, errorCode, transaction }) => ({
        transactionalId,
        errorCode,
        ...(transaction !== null && {
          transactionState: transaction.state,
          transactionTimeoutMs: transaction.timeoutMs,
          transactionStartTimeMs: BigInt(transaction.startedMs),
          producerId: transaction.producerId,
          producerEpoch: transaction.epoch,
          topics: [...Map.groupBy(transaction.partitions, ({ topic }) => topic)].map(([topic, partitions]) => ({
            topic,
            partitions: partitions.map(({ partition }) => partition),
          })),
        }),
      })),
    };
  },
});

/** Kafka also accepts two states that no transaction has here. */
const stateFilterNames = [...stateNames, 'Dead', 'PrepareEpochFence'];

export const servedListTransactions = serve({
  api: listTransactions,
  // The last version filters by a regular expression of Java's.
  announced: { min: 0, max: 1 },
  read: () => ({ api: 'listTransactions', transaction: { kind: 'list' } }),
  respond: (reply, { stateFilters, producerIdFilters, durationFilter }, { nowMs }) => {
    if (!('transaction' in reply) || reply.transaction.kind !== 'list') return { errorCode: errorOf(reply) };
    const found = reply.transaction.transactions
      .map(({ transactionalId, transaction }) => ({ transactionalId, ...transaction! }))
      .filter(
        ({ state, producerId, startedMs }) =>
          (stateFilters.length === 0 || stateFilters.includes(state)) &&
          (producerIdFilters.length === 0 || producerIdFilters.includes(producerId)) &&
          (durationFilter < 0n || (startedMs >= 0 && BigInt(nowMs() - startedMs) > durationFilter)),
      );
    return {
      errorCode: NONE,
      unknownStateFilters: stateFilters.filter((state) => !stateFilterNames.includes(state)),
      transactionStates: found.map(({ transactionalId, producerId, state }) => ({
        transactionalId,
        producerId,
        transactionState: state,
      })),
    };
  },
});
