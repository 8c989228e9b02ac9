import { ConfigError } from '@sendonce/kafka-protocol/common';
import type { ReplayRoute } from '../../failure/dead-letter-record.ts';
import { isForbidden } from '../forbidden.ts';
import { membersOf, topicsOfGroup } from '../topic-groups.ts';
import type { KafkaAccess } from '../topic-reader.ts';
import type { DeadLetterTopic } from './dead-letter-topic.ts';
import { LaterEvents } from './later-events.ts';
import type { Resolutions } from './resolutions.ts';
import { settingOf } from './resolutions-topic.ts';
import { type Risk, risksOfCompaction, risksOfOrder, risksOfRoute, type TargetGroup } from './risks.ts';
import type { Choice } from './selector.ts';

// A dead letter can be replayed only once, so a run reviews all that it has selected before it replays the first. The replay is refused
// only if it would evidently be lost or destroy data. Other risks are only reported, since a script that replays to a stopped group, or
// behind later events of the same key, may mean to do so.

export interface ReviewOptions extends KafkaAccess {
  /** Whether to replay even if the review finds that the replay would be lost or would destroy data. */
  readonly force: boolean;
  /** Called and awaited once for each combination of group and destination topic, at its first dead letter. */
  readonly onRoute?: ((route: ReplayRoute) => Promise<void>) | undefined;
}

/** How many risks a refusal lists. More would not fit in one line of the log. */
const risksNamed = 5;

/** Collects the dead letters that a run would replay, and finds the risks of replaying them. */
export class Review {
  readonly #options: ReviewOptions;
  readonly #topic: DeadLetterTopic;
  readonly #laterEvents: LaterEvents;
  readonly #routes = new Map<string, ReplayRoute>();
  /** For each destination topic, the number of dead letters with a key whose original topic is a different one. */
  readonly #redirected = new Map<string, number>();

  constructor(options: ReviewOptions, topic: DeadLetterTopic, resolutions: Resolutions) {
    this.#options = options;
    this.#topic = topic;
    this.#laterEvents = new LaterEvents(options, topic, resolutions);
  }

  /** Adds the dead letters that would be replayed to the review, and ignores the other choices. */
  async add(choices: readonly Choice[]): Promise<void> {
    for (const { letter, route } of choices) {
      if (route === undefined) continue;
      const { topic } = route.target;
      const isRedirected = topic !== route.origin.topic;
      this.#laterEvents.add(letter, route);
      if (isRedirected && letter.key !== null) this.#redirected.set(topic, (this.#redirected.get(topic) ?? 0) + 1);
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

  async #risksOfRoutes(): Promise<Risk[]> {
    const risks: Risk[] = [];
    // A route is checked for whether its group will read the replay. A replay that names no group needs no such check, since it is for
    // every group, including those that read the topic only later.
    for (const route of this.#routes.values()) {
      const { group, target } = route;
      if (group !== null) risks.push(...risksOfRoute(group, route, await this.#targetGroup(group, target.topic)));
    }
    return risks;
  }

  async #targetGroup(group: string, topic: string): Promise<TargetGroup | null> {
    const access = this.#options;
    const { letters } = this.#topic;
    try {
      const members = await letters.retried(() => membersOf(access, group));
      const hasOffsets = (await letters.retried(() => topicsOfGroup(access, group))).has(topic);
      return { members, hasOffsets };
    } catch (error) {
      if (isForbidden(error)) return null;
      throw error;
    }
  }

  async #risksOfKeys(): Promise<Risk[]> {
    const effects = await this.#laterEvents.effects();
    const risks = [...effects].flatMap(([topic, each]) => risksOfOrder(topic, each));
    for (const topic of new Set(Array.from(this.#routes.values(), ({ target }) => target.topic))) {
      const count = (effects.get(topic)?.replacing ?? 0) + (this.#redirected.get(topic) ?? 0);
      if (count === 0) continue;
      risks.push(...risksOfCompaction(topic, await settingOf(this.#options.transport, topic, 'cleanup.policy'), count));
    }
    return risks;
  }
}
