import { apiVersions, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { servedAdminApis } from './served/admin.ts';
import { servedFetch, servedListOffsets, servedOffsetForLeaderEpoch } from './served/fetch.ts';
import { servedFindCoordinator } from './served/find-coordinator.ts';
import {
  servedConsumerGroupDescribe,
  servedConsumerGroupHeartbeat,
  servedDeleteGroups,
  servedDescribeGroups,
  servedListGroups,
} from './served/groups.ts';
import { servedInitProducerId } from './served/init-producer-id.ts';
import { servedHeartbeat, servedJoinGroup, servedLeaveGroup, servedSyncGroup } from './served/members.ts';
import { servedMetadata } from './served/metadata.ts';
import { servedOffsetCommit, servedOffsetDelete, servedOffsetFetch, servedTxnOffsetCommit } from './served/offsets.ts';
import { servedProduce } from './served/produce.ts';
import { servedDescribeProducers, servedWriteTxnMarkers } from './served/producers.ts';
import { servedSaslAuthenticate, servedSaslHandshake } from './served/sasl.ts';
import { errorOf, type ServedApi, serve } from './served/served-api.ts';
import {
  servedAddOffsetsToTxn,
  servedAddPartitionsToTxn,
  servedDescribeTransactions,
  servedEndTxn,
  servedListTransactions,
} from './served/transactions.ts';

const firstWithSoftware = 3;
const firstWithOptionalFeatures = 4;
/** Kafka's rule for a client's software name and version. */
const softwarePattern = /^[a-zA-Z0-9]([a-zA-Z0-9.-]*[a-zA-Z0-9])?$/;

const servedApiVersions = serve({
  api: apiVersions,
  read: () => ({ api: 'apiVersions' }),
  respond: (reply, { clientSoftwareName, clientSoftwareVersion }, { controller }, version) => {
    if (
      version >= firstWithSoftware &&
      ![clientSoftwareName, clientSoftwareVersion].every((text) => softwarePattern.test(text))
    )
      return { errorCode: protocolErrorCodes.INVALID_REQUEST };
    const { epoch, transactionVersion } = controller.features;
    const name = 'transaction.version';
    return {
      errorCode: reply.api === 'apiVersions' ? protocolErrorCodes.NONE : errorOf(reply),
      apiKeys: announcement(),
      // Older clients cannot read a feature whose minimum version is 0.
      supportedFeatures: version >= firstWithOptionalFeatures ? [{ name, minVersion: 0, maxVersion: 2 }] : [],
      finalizedFeaturesEpoch: BigInt(epoch),
      finalizedFeatures: [{ name, minVersionLevel: transactionVersion, maxVersionLevel: transactionVersion }],
    };
  },
});

/** All supported APIs; only these are advertised. */
export const servedApis: ReadonlyMap<number, ServedApi> = new Map(
  [
    servedProduce,
    servedFetch,
    servedListOffsets,
    servedOffsetForLeaderEpoch,
    servedMetadata,
    servedApiVersions,
    servedSaslHandshake,
    servedSaslAuthenticate,
    ...servedAdminApis,
    servedInitProducerId,
    servedFindCoordinator,
    servedJoinGroup,
    servedSyncGroup,
    servedHeartbeat,
    servedLeaveGroup,
    servedOffsetCommit,
    servedOffsetFetch,
    servedOffsetDelete,
    servedConsumerGroupHeartbeat,
    servedConsumerGroupDescribe,
    servedDescribeGroups,
    servedListGroups,
    servedDeleteGroups,
    servedAddPartitionsToTxn,
    servedAddOffsetsToTxn,
    servedTxnOffsetCommit,
    servedEndTxn,
    servedDescribeTransactions,
    servedListTransactions,
    servedDescribeProducers,
    servedWriteTxnMarkers,
  ].map((served) => [served.api.key, served]),
);

export function announcement() {
  return [...servedApis.values()].map(({ api, announced }) => ({
    apiKey: api.key,
    minVersion: announced.min,
    maxVersion: announced.max,
  }));
}
