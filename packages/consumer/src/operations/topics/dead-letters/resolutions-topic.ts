import { SendonceError } from '@sendonce/foundation';
import { protocolErrorCodes, protocolErrorName } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { createTopic, readSettings } from '@sendonce/producer-core/internal';
import { Admin } from '../../../cluster/admin.ts';
import { resolutionsTopicOf } from './resolutions.ts';

const { NONE, TOPIC_ALREADY_EXISTS, NOT_CONTROLLER, REQUEST_TIMED_OUT, THROTTLING_QUOTA_EXCEEDED } = protocolErrorCodes;
const retriableCodes: readonly number[] = [NOT_CONTROLLER, REQUEST_TIMED_OUT, THROTTLING_QUOTA_EXCEEDED];

/** Thrown if the resolutions topic cannot be created, read or written. Without its records, a later run would replay the same dead letters again. */
export class NotRecordable extends SendonceError {
  constructor(reason: string) {
    const remedy = 'Have it created with one partition and cleanup.policy=compact, and grant READ and WRITE on it.';
    super(`${reason} It records which dead letters are replayed or discarded. ${remedy}`, { code: 'NOT_RETURNED' });
  }
}

/**
 * Creates the resolutions topic of a dead-letter topic, with at least as many replicas as that topic has.
 * @throws {NotRecordable}
 */
export async function createResolutionsTopic(transport: ProtocolTransport, deadLetterTopic: string): Promise<void> {
  const { controllerId, topics } = await Admin.at(transport).metadata([deadLetterTopic]);
  const minInSync = await settingOf(transport, deadLetterTopic, 'min.insync.replicas');
  const topic = {
    name: resolutionsTopicOf(deadLetterTopic),
    partitions: 1,
    isCopied: true,
    replicationFactor: topics[0]?.partitions[0]?.replicaNodes.length,
    config: { 'cleanup.policy': 'compact', ...(minInSync === null ? {} : { 'min.insync.replicas': minInSync }) },
  };
  const { errorCode } = await createTopic(Admin.at(transport, controllerId < 0 ? null : controllerId), topic);
  if (errorCode === NONE || errorCode === TOPIC_ALREADY_EXISTS) return;
  const what = `Cannot create topic "${topic.name}": ${protocolErrorName(errorCode)}.`;
  if (retriableCodes.includes(errorCode)) throw new SendonceError(what, { code: 'TOPIC_NOT_CREATED', retriable: true });
  throw new NotRecordable(what);
}

/** Returns one setting of a topic, or `null` if it cannot be read, as when this user lacks DESCRIBE_CONFIGS. */
export async function settingOf(transport: ProtocolTransport, topic: string, name: string): Promise<string | null> {
  return (await readSettings(transport, topic, [name])).get(name)?.value ?? null;
}
