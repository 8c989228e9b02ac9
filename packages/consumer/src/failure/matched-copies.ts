import { type FailurePolicy, retryForever } from '../model/failure-policy.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { matchesAny } from '../model/patterns.ts';
import { deadLetterPrefix, positionIn, retryPrefix } from './dead-letter-record.ts';
import { destinationIn } from './earlier-positions.ts';

// A pattern such as /^orders/ also matches `orders.dlq` and `orders-billing.retry-1`. Their records are copies of events, and a consumer
// that took them for new ones would repeat their effects. A topic's name proves nothing, so a copy is recognised by the headers of its
// move. A handler may copy those to a new event, so they count only in the topic for which they were written.
//
// Most copies are passed over. But this group's own retries still have to be handled, by a member that has their delay, so committing past
// them would lose them. The consumer leaves such a topic instead.

interface Options {
  readonly groupId: string;
  readonly topics: readonly string[];
  readonly patterns: readonly RegExp[];
  readonly onFailure: FailurePolicy;
}

/** What a consumer does with a record: handle it, commit past it, or unsubscribe from its topic without a commit. */
export type Treatment = 'handle' | 'ignore' | 'leave';

const retryName = /retry|delay/i;
const deadLetterName = /dl[qt]|dead|park|fail|err|poison/i;

/** Whether a topic's name suggests retries or dead letters, which a consumer with patterns may not handle. */
export const mayHoldCopies = (topic: string): boolean => retryName.test(topic) || deadLetterName.test(topic);

/** Whether a pattern asks for the copies, as /\.dlq$/ does: it spells out the last word of their topic's name, and misses their origin. */
function isAskedFor(patterns: readonly RegExp[], topic: string, origin: string): boolean {
  const word = /([a-z]+)[^a-z]*$/i.exec(topic)?.[1]?.toLowerCase() ?? topic;
  return patterns.some(
    (pattern) =>
      matchesAny([pattern], topic) && !matchesAny([pattern], origin) && pattern.source.toLowerCase().includes(word),
  );
}

/**
 * Decides what a consumer with patterns does with a record. A topic that it names is always read.
 *
 * Any producer can forge the headers. That must not stop a whole topic, so a topic is left only if something else suggests that it holds
 * copies: its name, or a policy that does not say where its dead letters go.
 *
 * @limit Dead letters: If you add a retry topic of your own whose name has neither `retry` nor `delay` in it, and your pattern matches it,
 * the old instances take its retries for new events during the deploy. Any producer can forge the headers of a retry, so those alone prove
 * nothing. Put one of those words in its name.
 */
export function treatmentOf(message: ConsumerMessage, { groupId, topics, patterns, onFailure }: Options): Treatment {
  const { topic, headers } = message;
  if (headers.length === 0 || topics.includes(topic)) return 'handle';
  const to = destinationIn(message);
  // A mirror puts a prefix before a topic's name.
  if (to !== null && topic !== to && !topic.endsWith(`.${to}`)) return 'handle';
  // A retry of a dead letter has both kinds of headers, and its last move was to the retry topic.
  for (const prefix of [retryPrefix, deadLetterPrefix]) {
    const origin = positionIn(message, prefix, () => undefined)?.topic;
    // A record that was copied back to its original topic with all its headers is an ordinary one.
    if (origin === undefined || origin === topic) continue;
    const isOwn = headers.get(`${prefix}group`)?.toString() === groupId;
    const isRetry = prefix === retryPrefix;
    // Under a policy that wraps another, the group's dead letters would otherwise fail and be dead-lettered again, for ever.
    if (isOwn && !isRetry && onFailure !== retryForever && onFailure.deadLetterTopic === undefined) return 'leave';
    if (isAskedFor(patterns, topic, origin)) return 'handle';
    if (isRetry && (isOwn || to === null) && !retryName.test(topic)) return 'handle';
    // Without its destination, a dead letter looks like the repaired event that a tool has forwarded with all its headers.
    if (!isRetry && to === null && !deadLetterName.test(topic)) return 'handle';
    if (isRetry && isOwn) return 'leave';
    // A consumer that does not read a dead letter's origin may be a monitor, and sees the event only here.
    return isRetry || topics.includes(origin) || matchesAny(patterns, origin) ? 'ignore' : 'handle';
  }
  return 'handle';
}
