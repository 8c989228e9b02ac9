import { defaultRequestTimeoutMs, SendonceError } from '@sendonce/foundation';
import { metadata, protocolErrorCodes, protocolErrorName } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { matchesAny } from '../model/patterns.ts';

/**
 * Returns the sorted names of the topics that match any pattern. Internal topics never match, nor do those that the user may not
 * describe. The client matches patterns even under KIP-848, because a broker's regular expressions have another syntax and cannot exclude
 * topics.
 */
export async function matchingTopics(transport: ProtocolTransport, patterns: readonly RegExp[]): Promise<string[]> {
  if (patterns.length === 0) return [];
  const { body } = await transport.request(
    null,
    metadata,
    { topics: null },
    { timeoutMs: defaultRequestTimeoutMs, connection: 'topics', versions: { min: 1, max: metadata.versions.max } },
  );
  if (body.errorCode !== protocolErrorCodes.NONE) {
    const what = `Cannot list the cluster's topics: the broker returned ${protocolErrorName(body.errorCode)}.`;
    throw new SendonceError(what, { code: 'TOPIC_UNKNOWN', retriable: true });
  }
  // A restarted ZooKeeper-mode broker serves clients before the controller has sent it the topics. Its empty list must not be taken to mean
  // that all topics were deleted.
  if (body.topics.length === 0 && (body.controllerId < 0 || body.brokers.length === 0)) {
    const what = "Cannot list the cluster's topics: the broker knows no controller yet, as just after its start.";
    throw new SendonceError(what, { code: 'TOPIC_UNKNOWN', retriable: true });
  }
  const isMatch = (name: string): boolean => !name.startsWith('__') && matchesAny(patterns, name);
  return body.topics.flatMap(({ name, isInternal }) => (name && !isInternal && isMatch(name) ? [name] : [])).sort();
}
