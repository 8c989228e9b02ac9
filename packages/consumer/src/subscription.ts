import type { ClusterView } from './cluster/cluster-view.ts';
import { matchingTopics } from './cluster/matching-topics.ts';
import type { Coordinator } from './group/coordinator.ts';
import type { SubscribedTopics } from './group/group-member.ts';
import type { Observer } from './observe/observer.ts';
import type { ResolvedOptions } from './options.ts';
import { committedOffsets } from './partition/start-offsets.ts';

interface Dependencies
  extends Pick<ResolvedOptions, 'groupId' | 'transport' | 'topics' | 'patterns' | 'delays' | 'from' | 'onFailure'> {
  readonly cluster: ClusterView;
  readonly coordinator: Coordinator;
  readonly observer: Observer;
}

/** The topics that the consumer reads: those that it names, its retry topics, and those that currently match its patterns. */
export class Subscription implements SubscribedTopics {
  readonly #deps: Dependencies;
  /** The topics with the group's own dead letters or retries, which are not subscribed to even if a pattern matches them. */
  readonly #excluded = new Set<string>();
  #matched: ReadonlySet<string> = new Set();
  /**
   * The matched topics to which the option `from` applies, or `null` until the first update. Other matches are new to the group, and are
   * read from their beginning.
   */
  #initial: ReadonlySet<string> | null = null;
  #updating: Promise<void> | null = null;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    if (deps.onFailure.deadLetterTopic !== undefined) this.#excluded.add(deps.onFailure.deadLetterTopic);
  }

  get topics(): readonly string[] {
    return [...this.#deps.topics, ...this.#matched];
  }

  get mainTopics(): readonly string[] {
    return this.topics.filter((topic) => !this.#deps.delays.some((delay) => delay.topic === topic));
  }

  /** Whether the topic is a retry topic to which the failure policy no longer writes, so that it may be deleted. */
  isFormerRetryTopic(topic: string): boolean {
    const { delays, onFailure } = this.#deps;
    return delays.slice(onFailure.delays?.length).some((delay) => delay.topic === topic);
  }

  get hasPatterns(): boolean {
    return this.#deps.patterns.length > 0;
  }

  /** Whether the patterns have been matched at least once. */
  get isKnown(): boolean {
    return !this.hasPatterns || this.#initial !== null;
  }

  /** Matches the patterns against the cluster's topics. Concurrent callers share one request. */
  async update(): Promise<void> {
    if (!this.hasPatterns) return;
    this.#updating ??= this.#update().finally(() => {
      this.#updating = null;
    });
    await this.#updating;
  }

  /** Unsubscribes from a matched topic that turned out to hold this group's dead letters or retries. */
  exclude(topic: string): void {
    if (this.#excluded.has(topic)) return;
    this.#excluded.add(topic);
    this.#match([...this.#matched]);
    this.#deps.observer.warn(
      `Topic "${topic}" matches a pattern, but holds dead letters of this group, or retries for which this member has no delay, so it is not read. That is normal during a deploy that adds retry topics. Otherwise declare the topic in onFailure, or narrow the pattern. To read it all the same, name it in topics.`,
      'SENDONCE_DEAD_LETTERS_MATCHED',
      { topic },
    );
  }

  async #update(): Promise<void> {
    const { transport, patterns } = this.#deps;
    const found = await matchingTopics(transport, patterns);
    const wasEmpty = this.isKnown && this.#matched.size === 0;
    this.#initial ??= new Set(await this.#initialOf(found));
    this.#match(found);
    if (wasEmpty || this.mainTopics.length > 0) return;
    const what = `No topic matches ${patterns.join(' or ')} yet. Check the pattern, and this user's Describe ACLs.`;
    this.#deps.observer.warn(what, 'SENDONCE_NO_MATCHING_TOPIC');
  }

  /**
   * Returns the matched topics to which `from` applies. If the group already has commits, a topic without any was created after the group
   * started, perhaps while no member was running, so it is left out. This must be decided before the consumer joins: the members of a new
   * group commit one topic after another, so a later check would mistake the topics that have no commit yet for new ones.
   */
  async #initialOf(found: readonly string[]): Promise<readonly string[]> {
    const { coordinator, from, groupId } = this.#deps;
    if (from === 'earliest') return found;
    const commits = await committedOffsets({ coordinator, groupId }, 'all');
    const committed = new Set(Array.from(commits.values(), ({ topic }) => topic));
    return committed.size === 0 ? found : found.filter((topic) => committed.has(topic));
  }

  #match(found: readonly string[]): void {
    const matched = found.filter((topic) => !this.#deps.topics.includes(topic) && !this.#excluded.has(topic));
    this.#matched = new Set(matched);
    const created = matched.filter((topic) => !this.#initial?.has(topic));
    this.#deps.cluster.subscribe(this.topics, created);
  }
}
