import { ConfigError } from '@sendonce/foundation';
import type { TopicMetadata } from '@sendonce/kafka-protocol/transport';
import {
  deadLetterPrefix,
  failedGroupOf,
  originOf,
  positionIn,
  type ReplayRoute,
} from '../../../failure/dead-letter-record.ts';
import { existingTopics } from '../../../failure/missing-topics.ts';
import type { ConsumerMessage } from '../../../model/message.ts';
import { type KafkaAccess, TopicReader } from '../topic-reader.ts';
import type { Resolutions } from './resolutions.ts';

/** The result of a replay. */
export interface ReturnedCounts {
  /** Messages that were replayed. */
  readonly returned: number;
  /** Messages left in the dead-letter topic by `select`. */
  readonly left: number;
  /** Messages left because their headers name no origin, or that topic no longer exists. */
  readonly withoutOrigin: number;
}

export interface Selection {
  readonly action: 'list' | 'replay' | 'discard';
  readonly topic: string;
  readonly select: (message: ConsumerMessage) => boolean | Promise<boolean>;
  /** Selects among the dead letters of unknown state, instead of the open ones. */
  readonly takesUnknown?: boolean | undefined;
  readonly to?: string | undefined;
  readonly forGroup?: string | undefined;
  /** Called with the selected dead letters, and awaited before they are replayed or discarded. */
  readonly onSelected?: ((letters: readonly ConsumerMessage[]) => Promise<void>) | undefined;
}

/** What a run does with one dead letter. `count` names the counter that it adds to, which is `returned` if it is selected. */
export interface Choice {
  readonly letter: ConsumerMessage;
  readonly count: keyof ReturnedCounts;
  /** Where the dead letter is replayed to. Absent unless it is to be replayed. */
  readonly route?: ReplayRoute;
}

export const noCounts: ReturnedCounts = { returned: 0, left: 0, withoutOrigin: 0 };
export const isSelected = ({ count }: Choice): boolean => count === 'returned';
/** Also matches names that a user has chosen, such as `billing.retry-10s`, so that a replay to such a topic is not refused. */
export const isRetryTopicOf = (group: string | null, topic: string): boolean => topic.startsWith(`${group}.retry-`);

/** Names a dead letter that has an origin, as the filter `--origin` takes it. */
export function originNameOf(letter: ConsumerMessage): string {
  const { topic, partition } = originOf(letter)!;
  const offset = positionIn(letter, deadLetterPrefix, () => undefined)?.offset;
  return offset === undefined ? `${topic}:${partition}` : `${topic}:${partition}:${offset}`;
}

export function countsWith(before: ReturnedCounts, choices: readonly Choice[]): ReturnedCounts {
  const counts = { ...before };
  for (const { count } of choices) counts[count]++;
  return counts;
}

/** With `takesUnknown`, narrows a selection to the dead letters of unknown state. */
export function narrowedByState(selection: Selection, resolutions: Resolutions | null): Selection {
  if (!selection.takesUnknown) return selection;
  return { ...selection, select: (letter) => resolutions?.isUnknown(letter) === true && selection.select(letter) };
}

/** Decides which dead letters a run or a dry run takes, and where they go. */
export class Selector {
  readonly #access: KafkaAccess;
  readonly #selection: Selection;
  readonly #reader: TopicReader;
  readonly #topics = new Map<string, TopicMetadata | undefined>();
  #isDeadLetterTopic: boolean | undefined;

  constructor(access: KafkaAccess, selection: Selection) {
    this.#access = access;
    this.#selection = selection;
    this.#reader = new TopicReader(access, selection.topic);
  }

  /** @throws {ConfigError} if the topic `to` does not exist, or if it is given for a dead letter without a group and `forGroup` is not. */
  async choose(letters: readonly ConsumerMessage[]): Promise<Choice[]> {
    this.#topics.clear();
    const choices: Choice[] = [];
    for (const letter of letters)
      choices.push((await this.#selection.select(letter)) ? await this.#take(letter) : { letter, count: 'left' });
    const selected = choices.filter(isSelected).map(({ letter }) => letter);
    if (selected.length > 0) await this.#selection.onSelected?.(selected);
    return choices;
  }

  async #take(letter: ConsumerMessage): Promise<Choice> {
    const { action, to, forGroup } = this.#selection;
    const origin = originOf(letter);
    if (action === 'list' || (action === 'discard' && (origin !== null || (await this.#hasDeadLetters()))))
      return { letter, count: 'returned' };
    if (origin === null) return { letter, count: 'withoutOrigin' };
    const target = await this.#metadataOf(to ?? origin.topic);
    if (target === undefined && to !== undefined) throw new ConfigError(`Topic "${to}" does not exist.`, ['to']);
    if (target === undefined) return { letter, count: 'withoutOrigin' };
    const originTopicId = (await this.#metadataOf(origin.topic))?.topicId;
    const route = { origin, originTopicId, target, group: forGroup ?? failedGroupOf(letter) };
    if (route.group === null && target.topic !== origin.topic) {
      const advice = `Name the reader of "${target.topic}" with --for-group or forGroup.`;
      throw new ConfigError(`A dead letter names no group. ${advice}`, ['to']);
    }
    return { letter, count: 'returned', route };
  }

  async #metadataOf(topic: string): Promise<TopicMetadata | undefined> {
    if (!this.#topics.has(topic))
      this.#topics.set(
        topic,
        (await this.#reader.retried(() => existingTopics(this.#access.transport, [topic]))).get(topic),
      );
    return this.#topics.get(topic);
  }

  /**
   * Whether any message in the topic has headers that name its original position. If none has, the topic is not a dead-letter topic and was
   * probably named by mistake, so nothing in it is discarded.
   */
  async #hasDeadLetters(): Promise<boolean> {
    const search = async (): Promise<boolean> => {
      for await (const page of this.#reader.pages(await this.#reader.ranges()))
        if (page.some((message) => originOf(message) !== null)) return true;
      return false;
    };
    this.#isDeadLetterTopic ??= await search();
    return this.#isDeadLetterTopic;
  }
}
