import { messagesFor } from '../failure/addressee.ts';
import { treatmentOf } from '../failure/matched-copies.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { Observer } from '../observe/observer.ts';
import type { ResolvedOptions } from '../options.ts';

export type MessageFilter = (messages: ConsumerMessage[]) => ConsumerMessage[];

/** Returns the function that drops the messages which are not for this consumer: others' replays, and copies that a pattern has matched. */
export function messageFilterOf(options: ResolvedOptions, observer: Observer): MessageFilter {
  const { groupId, patterns } = options;
  if (patterns.length === 0) return (messages) => messagesFor(groupId, messages);
  const reported = new Set<string>();
  const isWanted = (message: ConsumerMessage): boolean => {
    if (treatmentOf(message, options) !== 'ignore') return true;
    const { topic } = message;
    if (!reported.has(topic))
      observer.info(
        `Topic "${topic}" matches a pattern, but its dead letters and retries are no new events, and are passed over. To read them, name it in topics.`,
        { topic },
      );
    reported.add(topic);
    return false;
  };
  return (messages) => messagesFor(groupId, messages).filter(isWanted);
}
