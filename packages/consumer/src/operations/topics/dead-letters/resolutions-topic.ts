import {
  createTopics,
  describeConfigs,
  metadata,
  protocolErrorCodes,
  protocolErrorName,
} from '@sendonce/kafka-protocol';
import { defaultRequestTimeoutMs, SendonceError } from '@sendonce/kafka-protocol/common';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { resolutionsTopicOf } from './resolutions.ts';

const options = { timeoutMs: defaultRequestTimeoutMs, connection: 'admin' };
const topicResource = 2;
const { NONE, TOPIC_ALREADY_EXISTS, NOT_CONTROLLER, REQUEST_TIMED_OUT, THROTTLING_QUOTA_EXCEEDED } = protocolErrorCodes;
const retriableCodes: readonly number[] = [NOT_CONTROLLER, REQUEST_TIMED_OUT, THROTTLING_QUOTA_EXCEEDED];

/** Thrown if the resolutions topic cannot be created, read or written. The message says why. */
export class NotRecordable extends Error {}

/**
 * Creates the resolutions topic of a dead-letter topic, with as many replicas as that topic has.
 * @throws {NotRecordable}
 */
export async function createResolutionsTopic(transport: ProtocolTransport, deadLetterTopic: string): Promise<void> {
  const lookup = { topics: [{ name: deadLetterTopic }], allowAutoTopicCreation: false };
  const { controllerId, topics } = (await transport.request(null, metadata, lookup, options)).body;
  const minInSync = await settingOf(transport, deadLetterTopic, 'min.insync.replicas');
  const topic = {
    name: resolutionsTopicOf(deadLetterTopic),
    numPartitions: 1,
    replicationFactor: topics[0]?.partitions[0]?.replicaNodes.length ?? -1,
    assignments: [],
    configs: [
      { name: 'cleanup.policy', value: 'compact' },
      ...(minInSync === null ? [] : [{ name: 'min.insync.replicas', value: minInSync }]),
    ],
  };
  const request = { topics: [topic], timeoutMs: 10_000 };
  const { body } = await transport.request(controllerId < 0 ? null : controllerId, createTopics, request, options);
  const { errorCode } = body.topics[0]!;
  if (errorCode === NONE || errorCode === TOPIC_ALREADY_EXISTS) return;
  const what = `Cannot create topic "${topic.name}": ${protocolErrorName(errorCode)}.`;
  if (retriableCodes.includes(errorCode)) throw new SendonceError(what, { code: 'TOPIC_NOT_CREATED', retriable: true });
  throw new NotRecordable(what);
}

/** Returns one setting of a topic, or `null` if it cannot be read, as when this user lacks DESCRIBE_CONFIGS. */
export async function settingOf(transport: ProtocolTransport, topic: string, name: string): Promise<string | null> {
  const resources = [{ resourceType: topicResource, resourceName: topic, configurationKeys: [name] }];
  const response = await transport.request(null, describeConfigs, { resources }, options).catch(() => null);
  return response?.body.results[0]?.configs[0]?.value ?? null;
}
