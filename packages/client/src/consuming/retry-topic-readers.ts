import type { Consumer } from '@sendonce/consumer';
import { ConfigError } from '@sendonce/foundation';
import type { ConsumeOptions } from './options.ts';
import { subscriptionOf } from './retry-topics.ts';

interface Reader {
  readonly groupId: string;
  readonly topics: string;
  consumer?: Consumer;
}

/**
 * Keeps one client from starting two consumers of a group that use retry topics but subscribe to different topics. The group's retry topics
 * are assigned to any of its members, so one handler would get the other's messages.
 */
export class RetryTopicReaders {
  readonly #readers = new Set<Reader>();

  /**
   * Starts a consumer with `start`, and remembers its topics.
   * @throws {ConfigError} without calling `start`, if another consumer reads the same retry topics for other topics.
   */
  async admit<Started extends { readonly consumer: Consumer }>(
    options: ConsumeOptions,
    start: () => Promise<Started>,
  ): Promise<Started> {
    if (options.retryDelaysMs === undefined) return start();
    const topics = [...new Set(subscriptionOf(options).map(String))].sort().join(', ');
    const reader: Reader = { groupId: options.groupId, topics };
    for (const other of this.#readers) {
      if (other.consumer?.health().state.startsWith('clos')) this.#readers.delete(other);
      else if (other.groupId === reader.groupId && other.topics !== topics) throw conflict(reader, other);
    }
    this.#readers.add(reader);
    try {
      const started = await start();
      reader.consumer = started.consumer;
      return started;
    } catch (error) {
      this.#readers.delete(reader);
      throw error;
    }
  }
}

function conflict({ groupId, topics }: Reader, other: Reader): ConfigError {
  return new ConfigError(
    `Group "${groupId}" already consumes ${other.topics} with retryDelaysMs, so a second handler for ${topics} would share its retry topics and get its messages. Pass all topics to one consume, and switch on message.sourceTopic.`,
    ['groupId', 'retryDelaysMs'],
  );
}
