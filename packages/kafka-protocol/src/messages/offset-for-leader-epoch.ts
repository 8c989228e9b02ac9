import { Api } from '../wire/api.ts';
import { int16, int32, int64, list, string } from '../wire/fields.ts';

export const offsetForLeaderEpoch = new Api('OffsetForLeaderEpoch', 23, '2-4', '4+', {
  request: {
    replicaId: int32('3+', { default: -2 }),
    topics: list('0+', {
      topic: string('0+'),
      partitions: list('0+', {
        partition: int32('0+'),
        currentLeaderEpoch: int32('2+', { default: -1 }),
        leaderEpoch: int32('0+'),
      }),
    }),
  },
  response: {
    throttleTimeMs: int32('2+'),
    topics: list('0+', {
      topic: string('0+'),
      partitions: list('0+', {
        errorCode: int16('0+'),
        partition: int32('0+'),
        leaderEpoch: int32('1+', { default: -1 }),
        endOffset: int64('0+', { default: -1n }),
      }),
    }),
  },
});
