import { TransportError } from '@sendonce/foundation';
import {
  type Api,
  type Fields,
  initProducerId,
  metadata,
  produce,
  protocolErrorCodes,
  protocolErrorName,
  type VersionRange,
} from '@sendonce/kafka-protocol';
import { ProtocolError } from '@sendonce/kafka-protocol/transport';
import { apiVersionsRequest, type BrokerVersions } from '../protocol/api-versions.ts';
import { producerIdVersions } from '../protocol/init-producer-id.ts';
import { metadataRequest, metadataVersions } from '../protocol/metadata.ts';
import { produceVersions } from '../protocol/produce.ts';
import { agreedVersion, type RequestSpec } from '../protocol/request-spec.ts';
import { ApiCall } from './api-call.ts';
import type { Connection } from './connection.ts';

/** The APIs that every producer requires. */
const needed: readonly (readonly [Api, VersionRange])[] = [
  [produce, produceVersions],
  [metadata, metadataVersions],
  [initProducerId, producerIdVersions],
];

/** Sends a request on a connection that no link uses yet. The caller limits the wait. */
export function request<Q extends Fields, R extends Fields, T>(
  connection: Connection,
  spec: RequestSpec<Q, R, T>,
): Promise<T> {
  return new Promise((resolve, reject) => connection.send(new ApiCall(spec, resolve, reject)));
}

/** The ID of the cluster at the other end of this very connection, if the broker reports one. */
export async function requestClusterId(connection: Connection): Promise<string | undefined> {
  return (await request(connection, metadataRequest([], false))).clusterId;
}

/** Fetches the broker's API versions and checks that the required APIs are supported. */
export async function negotiateVersions(
  connection: Connection,
  address: string,
  beforeRequest: () => void,
): Promise<BrokerVersions> {
  beforeRequest();
  let { errorCode, versions } = await request(connection, apiVersionsRequest(3));
  if (errorCode === protocolErrorCodes.UNSUPPORTED_VERSION) {
    beforeRequest();
    ({ errorCode, versions } = await request(connection, apiVersionsRequest(0)));
  }
  if (errorCode !== 0) {
    throw new TransportError(
      `${address} rejected the ApiVersions request: ${protocolErrorName(errorCode)} (${errorCode}).`,
      { sent: 'no', code: 'UNSUPPORTED_BROKER' },
    );
  }
  try {
    for (const [api, ours] of needed) agreedVersion(api, ours, versions.get(api.key));
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    throw new TransportError(`${address} is not a supported broker. ${error.message}`, {
      sent: 'no',
      code: 'UNSUPPORTED_BROKER',
      retriable: false,
    });
  }
  return versions;
}
