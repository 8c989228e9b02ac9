import { randomBytes } from 'node:crypto';
import { apiVersions, MalformedMessageError, type ValueOf, type VersionRange } from '@sendonce/kafka-protocol';
import { paddedApiVersions } from '@sendonce/kafka-protocol/transport';
import { packageVersion } from '../version.ts';
import { maxShortFrameBytes } from './frame-reader.ts';
import type { RequestSpec } from './request-spec.ts';

type Tables = typeof apiVersions;

/** By API key. */
export type BrokerVersions = ReadonlyMap<number, VersionRange>;

export interface OfferedVersions {
  readonly errorCode: number;
  readonly versions: BrokerVersions;
}

/** Both are shown in the broker's metrics (KIP-511). */
const client = { clientSoftwareName: 'sendonce', clientSoftwareVersion: packageVersion };

/** v3 requires Kafka 2.4. An older broker returns UNSUPPORTED_VERSION, and the request is repeated as v0. */
export const apiVersionsRequest = (
  version: 0 | 3,
): RequestSpec<Tables['request'], Tables['response'], OfferedVersions> => ({
  api: apiVersions,
  versions: { min: version, max: version },
  body: client,
  maxResponseBytes: maxShortFrameBytes,
  read: ({ errorCode, apiKeys }) => ({ errorCode, versions: offeredVersions(errorCode === 0 ? apiKeys : []) }),
});

/** A request without effect, of about `bytes`. */
export const paddedRequest = (
  bytes: number,
): RequestSpec<(typeof paddedApiVersions)['request'], Tables['response'], void> => ({
  api: paddedApiVersions,
  versions: paddedApiVersions.versions,
  // A link that compresses would pass repeated bytes faster than records.
  body: { ...client, padding: randomBytes(bytes) },
  maxResponseBytes: maxShortFrameBytes,
  read: () => {},
});

export function offeredVersions(apiKeys: ValueOf<Tables['response']>['apiKeys']): BrokerVersions {
  const versions = new Map<number, VersionRange>();
  for (const { apiKey, minVersion: min, maxVersion: max } of apiKeys) {
    if (min > max) throw new MalformedMessageError(`API key ${apiKey} has the invalid version range ${min} to ${max}`);
    versions.set(apiKey, { min, max });
  }
  return versions;
}
