import { EmbeddedMessage } from '../wire/embedded-message.ts';
import { bytes, int32, list, listOf, string } from '../wire/fields.ts';

/** A classic group member's JoinGroup metadata: its subscribed topics and owned partitions. */
export const consumerSubscription = new EmbeddedMessage('ConsumerProtocolSubscription', '0-3', {
  topics: listOf('0+', 'string'),
  userData: bytes('0+', { nullable: '0+', default: null }),
  ownedPartitions: list('1+', { topic: string('1+'), partitions: listOf('1+', 'int32') }),
  generationId: int32('2+', { default: -1 }),
  rackId: string('3+', { nullable: '3+', default: null }),
});

/** The assignment that a classic group's leader sends to each member through SyncGroup. */
export const consumerAssignment = new EmbeddedMessage('ConsumerProtocolAssignment', '0-3', {
  assignedPartitions: list('0+', { topic: string('0+'), partitions: listOf('0+', 'int32') }),
  userData: bytes('0+', { nullable: '0+', default: null }),
});
