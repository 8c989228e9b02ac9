import type { RetryTopic } from '@sendonce/consumer';
import { Admin } from '@sendonce/consumer/internal';
import { ConfigError } from '@sendonce/foundation';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { readSettings } from '@sendonce/producer-core/internal';
import { listed } from '../kafka/retention.ts';
import type { Log } from '../model/log.ts';
import type { ConsumeOptions } from './options.ts';
import { correctionsFor, leastRetentionMs } from './retry-topic-options.ts';

/**
 * Makes sure that no existing retry topic deletes an event before it is due. The client corrects the topics of `retryDelaysMs`, which are
 * its own, but not those that an `onFailure` policy names.
 * @throws {ConfigError} if a topic would still delete them.
 */
export async function requireSafeRetryTopics(
  delays: readonly RetryTopic[],
  { onFailure, dedup }: ConsumeOptions,
  transport: ProtocolTransport,
  log: Log,
): Promise<void> {
  for (const { topic, afterMs } of delays) {
    const settings = await readSettings(transport, topic, ['cleanup.policy', 'retention.ms']);
    const config = correctionsFor(settings, afterMs, leastRetentionMs(afterMs, dedup?.retentionMs));
    const needed = listed(Object.entries(config));
    if (needed === '') continue;
    const isOwn = onFailure === undefined;
    if (isOwn && (await Admin.at(transport).setTopicConfigs(topic, config)) === protocolErrorCodes.NONE) {
      log(`Set ${needed} on retry topic "${topic}", so that it keeps its events until they are due.`, { topic });
      continue;
    }
    const present = listed(Object.keys(config).map((name) => [name, settings.get(name)!.value]));
    throw new ConfigError(
      `Retry topic "${topic}" has ${present}, so Kafka may delete events during their delay of ${afterMs} ms. Set ${needed} on it.`,
      [isOwn ? 'retryDelaysMs' : 'onFailure'],
    );
  }
}
