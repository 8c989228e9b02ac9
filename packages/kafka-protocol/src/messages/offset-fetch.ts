import { Api } from '../wire/api.ts';
import { bool, int16, int32, int64, list, listOf, string, uuid } from '../wire/fields.ts';

export const offsetFetch = new Api('OffsetFetch', 9, '1-10', '6+', {
  request: {
    groupId: string('0-7'),
    topics: list(
      '0-7',
      {
        name: string('0-7'),
        partitionIndexes: listOf('0-7', 'int32'),
      },
      { nullable: '2-7' },
    ),
    groups: list('8+', {
      groupId: string('8+'),
      memberId: string('9+', { nullable: '9+', default: null }),
      memberEpoch: int32('9+', { default: -1 }),
      topics: list(
        '8+',
        {
          name: string('8-9'),
          topicId: uuid('10+'),
          partitionIndexes: listOf('8+', 'int32'),
        },
        { nullable: '8+' },
      ),
    }),
    requireStable: bool('7+'),
  },
  response: {
    throttleTimeMs: int32('3+'),
    topics: list('0-7', {
      name: string('0-7'),
      partitions: list('0-7', {
        partitionIndex: int32('0-7'),
        committedOffset: int64('0-7'),
        committedLeaderEpoch: int32('5-7', { default: -1 }),
        metadata: string('0-7', { nullable: '0-7' }),
        errorCode: int16('0-7'),
      }),
    }),
    errorCode: int16('2-7'),
    groups: list('8+', {
      groupId: string('8+'),
      topics: list('8+', {
        name: string('8-9'),
        topicId: uuid('10+'),
        partitions: list('8+', {
          partitionIndex: int32('8+'),
          committedOffset: int64('8+'),
          committedLeaderEpoch: int32('8+', { default: -1 }),
          metadata: string('8+', { nullable: '8+' }),
          errorCode: int16('8+'),
        }),
      }),
      errorCode: int16('8+'),
    }),
  },
});
