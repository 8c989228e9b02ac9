import { expect, it } from 'vitest';
import { consumerAssignment, consumerSubscription, MalformedMessageError } from '../index.ts';

const subscription = {
  topics: ['payments'],
  userData: Buffer.from('x'),
  ownedPartitions: [{ topic: 'payments', partitions: [0, 2] }],
  generationId: 7,
  rackId: null,
};

it('what one member encodes, another decodes', () => {
  for (const version of [0, 1, 2, 3]) {
    const read = consumerSubscription.decode(consumerSubscription.encode(version, subscription));
    expect(read).toEqual({
      ...subscription,
      ...(version < 1 && { ownedPartitions: [] }),
      ...(version < 2 && { generationId: -1 }),
    });
  }
});

it('a message of a later version is read as far as its fields are known', () => {
  const later = Buffer.concat([consumerSubscription.encode(3, subscription), Buffer.from('more')]);
  later.writeInt16BE(9);
  expect(consumerSubscription.decode(later)).toEqual(subscription);
});

it('malformed bytes are refused', () => {
  expect(() => consumerAssignment.decode(Buffer.from([0, 0, 0x7f, 0xff, 0xff, 0xff]))).toThrow(MalformedMessageError);
  expect(() => consumerAssignment.decode(Buffer.alloc(0))).toThrow(MalformedMessageError);
});
