import { reasonOf } from '@sendonce/foundation';
import { protocolErrorCodes, protocolErrorName } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { TopicAdmin } from './topic-admin.ts';

export interface TopicSetting {
  readonly value: string | null;
  /** Whether the value is set on the topic itself, rather than inherited from the broker. */
  readonly isOwn: boolean;
}

const topicSource = 1;

export const forbiddenSettings = (topic: string): string =>
  `This user needs DESCRIBE_CONFIGS on topic "${topic}" to read its settings.`;

/** Returns a topic's settings by name. If they cannot be read, the map is empty, and `onUnknown` gets a sentence that says why. */
export async function readSettings(
  transport: ProtocolTransport,
  topic: string,
  names: readonly string[],
  onUnknown: (reason: string) => void = () => {},
): Promise<ReadonlyMap<string, TopicSetting>> {
  if (names.length === 0) return new Map();
  const results = await TopicAdmin.at(transport)
    .describeConfigs('topic', [topic], names)
    .catch((error: unknown) => onUnknown(`The settings of topic "${topic}" cannot be read: ${reasonOf(error)}`));
  const { errorCode = protocolErrorCodes.NONE, configs = [] } = results?.[0] ?? {};
  if (errorCode === protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED) onUnknown(forbiddenSettings(topic));
  else if (errorCode !== protocolErrorCodes.NONE)
    onUnknown(`The settings of topic "${topic}" cannot be read: the broker returned ${protocolErrorName(errorCode)}.`);
  return new Map(
    configs.map(({ name, value, configSource }) => [name, { value, isOwn: configSource === topicSource }]),
  );
}
