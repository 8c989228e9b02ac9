import { EmbeddedMessage } from '../wire/embedded-message.ts';
import { int8, int16, int32, int64, list, listOf, string } from '../wire/fields.ts';

/** Key of a record in `__transaction_state`. */
export const transactionLogKey = new EmbeddedMessage('TransactionLogKey', '0', {
  transactionalId: string('0+'),
});

/** Value of a record in `__transaction_state`. The latest record for a transactional ID is its state. */
export const transactionLogValue = new EmbeddedMessage(
  'TransactionLogValue',
  '0-1',
  {
    producerId: int64('0+'),
    previousProducerId: int64('1+', { tag: 0, default: -1n }),
    nextProducerId: int64('1+', { tag: 1, default: -1n }),
    producerEpoch: int16('0+'),
    nextProducerEpoch: int16('1+', { tag: 3, default: -1 }),
    transactionTimeoutMs: int32('0+'),
    transactionStatus: int8('0+'),
    transactionPartitions: list(
      '0+',
      {
        topic: string('0+'),
        partitionIds: listOf('0+', 'int32'),
      },
      { nullable: '0+' },
    ),
    transactionLastUpdateTimestampMs: int64('0+'),
    transactionStartTimestampMs: int64('0+'),
    clientTransactionVersion: int16('1+', { tag: 2 }),
  },
  '1+',
);
