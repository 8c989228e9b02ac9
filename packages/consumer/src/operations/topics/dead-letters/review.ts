import { ConfigError } from '@sendonce/foundation';
import type { ReplayRoute } from '../../../failure/dead-letter-record.ts';
import { existingTopics } from '../../../failure/missing-topics.ts';
import type { DeadLetterTopic } from './dead-letter-topic.ts';
import { type CheckOptions, LaterEvents } from './later-events.ts';
import type { Resolutions } from './resolutions.ts';
import { settingOf } from './resolutions-topic.ts';
import { type Replacements, type Risk, risksOfCompaction, risksOfOrder, risksOfRepeat, risksOfRoute } from './risks.ts';
import { type Choice, isRetryTopicOf } from './selector.ts';
import { type TargetGroup, TargetGroups } from './target-groups.ts';
import { isUnread } from './unread-replays.ts';

// A replay cannot be taken back, so a run reviews all that it has selected before it replays the first. The replay is refused only if it
// would evidently go to a wrong topic or destroy data. Other risks are only reported, since a script that replays to a stopped group, or
// behind later events of the same key, may mean to do so.

export interface ReviewOptions extends CheckOptions {
  /** Whether to replay even if the review finds that the replay would be lost or would destroy data. */
  readonly force: boolean;
  readonly forGroup?: string | undefined;
  /** Called and awaited once for each combination of group and destination topic, at its first dead letter. */
  readonly onRoute?: ((route: ReplayRoute) => Promise<void>) | undefined;
}

/** How many risks a refusal lists. More would not fit in one line of the log. */
const risksNamed = 5;

/** Collects the dead letters that a run would replay, and finds the risks of replaying them. */
export class Review {
  readonly groups: TargetGroups;
  readonly #options: ReviewOptions;
  readonly #topic: DeadLetterTopic;
  readonly #resolutions: Resolutions;
  readonly #laterEvents: LaterEvents;
  readonly #routes = new Map<string, ReplayRoute>();
  /** For each destination topic, the number of dead letters with a key whose original topic is a different one. */
  readonly #redirected = new Map<string, Replacements>();
  /** For each group that has not read its replays, the number of those that the run would repeat. */
  readonly #repeated = new Map<string, number>();

  constructor(options: ReviewOptions, topic: DeadLetterTopic, resolutions: Resolutions) {
    this.#options = options;
    this.#topic = topic;
    this.#resolutions = resolutions;
    this.#laterEvents = new LaterEvents(options, topic, resolutions);
    this.groups = new TargetGroups(options, topic.letters);
  }

  /** With `forGroup`, reopens the dead letters that were replayed only for other groups, which have not read them. See unread-replays.ts. */
  async reopenUnread(): Promise<void> {
    const { forGroup, transport, runtime } = this.#options;
    if (forGroup === undefined) return;
    const others = this.#resolutions.destinations.filter(({ group }) => group !== null && group !== forGroup);
    if (others.length === 0) return;
    const groups = new Map<string, TargetGroup>();
    for (const groupId of new Set(others.map(({ group }) => group!))) {
      const group = await this.groups.describe(groupId);
      if (typeof group === 'object') groups.set(groupId, group);
    }
    const names = [...new Set(others.map(({ topic }) => topic))];
    const topics = await this.#topic.letters.retried(() => existingTopics(transport, names));
    const evidence = { groups, topicIdOf: (topic: string) => topics.get(topic)?.topicId, nowMs: runtime.wallClockMs() };
    this.#resolutions.reopen((each) => each.to?.group !== forGroup && isUnread(each, evidence));
  }

  /** Adds the dead letters that would be replayed to the review, and ignores the other choices. */
  async add(choices: readonly Choice[]): Promise<void> {
    for (const { letter, route } of choices) {
      if (route === undefined) continue;
      const { topic } = route.target;
      const isRedirected = topic !== route.origin.topic;
      this.#laterEvents.add(letter, route);
      for (const { group } of this.#resolutions.destinationsOf(letter))
        this.#repeated.set(group!, (this.#repeated.get(group!) ?? 0) + 1);
      if (isRedirected && letter.key !== null) this.#countRedirected(route);
      const name = JSON.stringify([topic, route.group, isRedirected]);
      if (this.#routes.has(name)) continue;
      this.#routes.set(name, route);
      await this.#options.onRoute?.(route);
    }
  }

  /**
   * Ends the review, and reports each risk of a replay that may go ahead.
   * @throws {ConfigError} if the replay is refused.
   */
  async settle(report: (risk: string) => void): Promise<void> {
    const risks = [...(await this.#risksOfRoutes()), ...(await this.#risksOfKeys())];
    const texts = [...new Set(risks.toSorted((a, b) => Number(b.isHarm) - Number(a.isHarm)).map(({ text }) => text))];
    if (this.#options.force || !risks.some(({ isHarm }) => isHarm)) {
      for (const text of texts) report(text);
      return;
    }
    const more = texts.length > risksNamed ? [`There are ${texts.length - risksNamed} more risks.`] : [];
    const override = 'To replay anyway, add --force, or set force: true in code.';
    throw new ConfigError(['Nothing was replayed.', ...texts.slice(0, risksNamed), ...more, override].join(' '), [
      'force',
    ]);
  }

  #countRedirected({ group, target: { topic } }: ReplayRoute): void {
    const counts = this.#redirected.get(topic) ?? { replacing: 0, possiblyReplacing: 0 };
    this.#redirected.set(topic, counts);
    // A retry topic holds no current values. At worst, the replay replaces a retry of the same key that is still waiting there.
    counts[isRetryTopicOf(group, topic) ? 'possiblyReplacing' : 'replacing']++;
  }

  async #risksOfRoutes(): Promise<Risk[]> {
    const risks = [...this.#repeated].flatMap(([group, count]) => risksOfRepeat(group, count));
    // A route is checked for whether its group will read the replay. A replay that names no group needs no such check, since it is for
    // every group, including those that read the topic only later.
    for (const route of this.#routes.values()) {
      const { group } = route;
      if (group !== null) risks.push(...risksOfRoute(group, route, await this.groups.describe(group)));
    }
    return risks;
  }

  async #risksOfKeys(): Promise<Risk[]> {
    const effects = await this.#laterEvents.effects();
    const risks = [...effects].flatMap(([topic, each]) => risksOfOrder(topic, each));
    const targets = new Set(Array.from(this.#routes.values(), ({ target }) => target.topic));
    for (const [topic, counts] of [...effects, ...this.#redirected]) {
      if (!targets.has(topic) || counts.replacing + counts.possiblyReplacing === 0) continue;
      risks.push(
        ...risksOfCompaction(topic, await settingOf(this.#options.transport, topic, 'cleanup.policy'), counts),
      );
    }
    return risks;
  }
}
