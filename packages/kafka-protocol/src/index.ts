export { addOffsetsToTxn } from './messages/add-offsets-to-txn.ts';
export { addPartitionsToTxn } from './messages/add-partitions-to-txn.ts';
export { alterConfigs } from './messages/alter-configs.ts';
export { alterPartitionReassignments } from './messages/alter-partition-reassignments.ts';
export { apiVersions } from './messages/api-versions.ts';
export { consumerGroupDescribe } from './messages/consumer-group-describe.ts';
export { consumerGroupHeartbeat } from './messages/consumer-group-heartbeat.ts';
export { consumerAssignment, consumerSubscription } from './messages/consumer-protocol.ts';
export { createPartitions } from './messages/create-partitions.ts';
export { createTopics } from './messages/create-topics.ts';
export { deleteGroups } from './messages/delete-groups.ts';
export { deleteRecords } from './messages/delete-records.ts';
export { deleteTopics } from './messages/delete-topics.ts';
export { describeConfigs } from './messages/describe-configs.ts';
export { describeGroups } from './messages/describe-groups.ts';
export { describeProducers } from './messages/describe-producers.ts';
export { describeTransactions } from './messages/describe-transactions.ts';
export { electLeaders } from './messages/elect-leaders.ts';
export { endTxn } from './messages/end-txn.ts';
export { fetch } from './messages/fetch.ts';
export { findCoordinator } from './messages/find-coordinator.ts';
export {
  consumerGroupCurrentMemberAssignmentKey,
  consumerGroupCurrentMemberAssignmentValue,
  consumerGroupMemberMetadataKey,
  consumerGroupMemberMetadataValue,
  consumerGroupMetadataKey,
  consumerGroupMetadataValue,
  consumerGroupRegularExpressionKey,
  consumerGroupRegularExpressionValue,
  consumerGroupTargetAssignmentMemberKey,
  consumerGroupTargetAssignmentMemberValue,
  consumerGroupTargetAssignmentMetadataKey,
  consumerGroupTargetAssignmentMetadataValue,
  groupMetadataKey,
  groupMetadataValue,
  offsetCommitKey,
  offsetCommitValue,
} from './messages/group-log.ts';
export { heartbeat } from './messages/heartbeat.ts';
export { incrementalAlterConfigs } from './messages/incremental-alter-configs.ts';
export { initProducerId } from './messages/init-producer-id.ts';
export { joinGroup } from './messages/join-group.ts';
export { leaveGroup } from './messages/leave-group.ts';
export { listGroups } from './messages/list-groups.ts';
export { listOffsets } from './messages/list-offsets.ts';
export { listPartitionReassignments } from './messages/list-partition-reassignments.ts';
export { listTransactions } from './messages/list-transactions.ts';
export { metadata } from './messages/metadata.ts';
export { offsetCommit } from './messages/offset-commit.ts';
export { offsetDelete } from './messages/offset-delete.ts';
export { offsetFetch } from './messages/offset-fetch.ts';
export { offsetForLeaderEpoch } from './messages/offset-for-leader-epoch.ts';
export { produce } from './messages/produce.ts';
export { saslAuthenticate } from './messages/sasl-authenticate.ts';
export { saslHandshake } from './messages/sasl-handshake.ts';
export { syncGroup } from './messages/sync-group.ts';
export { transactionLogKey, transactionLogValue } from './messages/transaction-log.ts';
export { txnOffsetCommit } from './messages/txn-offset-commit.ts';
export { writeTxnMarkers } from './messages/write-txn-markers.ts';
export { Api, peekRequest, type RequestHeader } from './wire/api.ts';
export { EmbeddedMessage } from './wire/embedded-message.ts';
export { type ProtocolErrorName, protocolErrorCodes, protocolErrorName } from './wire/error-codes.ts';
export type { Field, FieldOptions, Fields, Given, PrimitiveName, PrimitiveTypes, ValueOf } from './wire/fields.ts';
export { FrameSplitter } from './wire/frames.ts';
export { MalformedMessageError, zeroUuid } from './wire/reader.ts';
export type { VersionRange, Versions } from './wire/versions.ts';
